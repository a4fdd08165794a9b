package metrics

import (
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker"
)

func TestSiteSeries(t *testing.T) {
	const contact = "triagemq_standby_last_contact_seconds"
	standby := broker.NodeDetails{Role: broker.RoleStandby, UptimeMillis: 9000}
	following := standby
	following.LeaderContactMillis = new(int64(500))
	for _, c := range []struct {
		name, prefix string
		own          broker.NodeDetails
		want         []string
	}{
		{"a node that is not a member yet", "triagemq_", broker.NodeDetails{}, nil},
		{"a standby that has heard from a leader", contact, following, []string{contact + " 0.5"}},
		{"a standby that has heard from none", contact, standby, []string{contact + " 9"}},
	} {
		w := httptest.NewRecorder()
		new(Exporter).serve(w, httptest.NewRequest("GET", "/", nil), registryOf(func(s *scrape) { collectSites(s, &c.own) }))
		if got := seriesOf(w, c.prefix); !slices.Equal(got, c.want) {
			t.Errorf("%s: the series are %q, want %q", c.name, got, c.want)
		}
	}
}
