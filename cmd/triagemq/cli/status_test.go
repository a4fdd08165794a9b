package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestStatusOfAnIdleCluster(t *testing.T) {
	b, _ := brokerWith(t, "q")
	expectOutput(t, runSized(t, b.HTTP, 0, "status").stdout, "1 of 1 voters reachable", "Queues 1", "acked/s No problems found.")
	expectOutput(t, runSized(t, b.HTTP, 0, "status", "--json").stdout, `"cluster": {`, `"job_totals": {`, `"queues": []`)
	expectOutput(t, mustRun(t, b, 0, "node", "list"), "n1 running")
	expectOutput(t, mustRun(t, b, 0, "ping", "--user", "nobody"), b.HTTP+" is ready.")
}

func TestPing(t *testing.T) {
	var requests atomic.Int32
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) <= 2 {
			http.Error(w, `{"reason":"no leader"}`, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"status":"ready"}`)
	}))
	defer starting.Close()
	got := runSized(t, starting.URL, 0, "ping")
	if expectOutput(t, got.stderr, "is not ready: no leader"); got.code != exit.Unhealthy {
		t.Errorf("ping of a node that is not ready = %+v, want exit.Unhealthy", got)
	}
	if got := runSized(t, starting.URL, 0, "ping", "--wait", "1h"); got.code != exit.OK {
		t.Errorf("ping --wait = %+v, want success", got)
	}
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer other.Close()
	requests.Store(0)
	if got := runSized(t, starting.URL+","+other.URL, 0, "ping"); got.code != exit.Failed {
		t.Errorf("ping of a node that is not ready and of another server = %+v, want exit.Failed", got)
	}
}

func TestStatusWithAStandbyIsIndentedEvenly(t *testing.T) {
	url := serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"asked":"n1","leader":"n1","quorum":{},"active_site":"east",`+
			`"nodes":[{"id":"n1","site":"east","role":"voter"},{"id":"s1","site":"west","role":"standby"}]}`)
	})
	printed := runSized(t, url, 0, "status").stdout
	for _, want := range []string{"Cluster       0 of", "Active site   east", "Clients       0 conn"} {
		if !strings.Contains(printed, want) {
			t.Errorf("the status lacks %q:\n%s", want, printed)
		}
	}
}
