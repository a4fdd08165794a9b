package cli

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/triagemq/triagemq/broker/zonedata"
)

func TestNodeShowsItsZoneData(t *testing.T) {
	b, _ := brokerWith(t)
	want := zonedata.System().Status()
	expectOutput(t, mustRun(t, b, 0, "node", "list"), "ZONE DATA", fmt.Sprintf("%s (%s)", want.Release, want.Source))
	members := run(t, nil, "cluster", "members", "--json", "--url", b.HTTP)
	expectOutput(t, members.stdout, fmt.Sprintf(`"release": %q`, want.Release))

	response, err := http.Get(b.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer http.DefaultClient.CloseIdleConnections()
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	expectOutput(t, string(metrics),
		fmt.Sprintf("triagemq_zone_data_info{release=%q,source=%q} 1", want.Release, want.Source))
}
