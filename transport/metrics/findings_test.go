package metrics

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
)

// scrapeFindings returns the series about findings that a node in the given state reports.
func scrapeFindings(found []*findings.Finding, own broker.NodeDetails, vhosts ...string) []string {
	e := &Exporter{findings: func() []*findings.Finding { return slices.Clone(found) }}
	counts := registryOf(func(s *scrape) { e.collectFindingCounts(s, &own) })
	w := httptest.NewRecorder()
	e.serve(w, httptest.NewRequest("GET", "/", nil), e.withFindings(counts, &own, vhosts))
	return slices.DeleteFunc(strings.Split(w.Body.String(), "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	})
}

func TestFindingSeries(t *testing.T) {
	queue := findings.Object{Kind: findings.KindQueue, VHost: "v", Name: "q\xff"}
	deadSince := func(seconds int64) *findings.Finding {
		return &findings.Finding{
			Code: findings.DeadLetters, Severity: findings.Warning, Object: queue, Part: "rejected",
			Since: time.Unix(seconds, 0),
		}
	}
	found := []*findings.Finding{
		{Code: "no_quorum", Severity: findings.Critical, Object: findings.Object{Kind: findings.KindCluster}},
		deadSince(9), deadSince(7),
	}
	const (
		dead   = `{code="dead_letters",kind="queue",name="\"q\\xff\"",part="rejected",severity="warning",vhost="v"}`
		quorum = `triagemq_finding{code="no_quorum",kind="cluster",name="",part="",severity="critical",vhost=""} 1`
	)
	leader := broker.NodeDetails{Leader: true, Ready: true}
	standby := broker.NodeDetails{Role: broker.RoleStandby, LeaderContactMillis: new(int64(50))}
	for _, c := range []struct {
		name, prefix string
		series       []string
		want         int
	}{
		{"count", `triagemq_findings{code="dead_letters",severity="warning"} 2`, scrapeFindings(found, leader), 1},
		{"equal labels", "triagemq_finding" + dead + " 1", scrapeFindings(found, leader), 1},
		{"earliest start", "triagemq_finding_start_timestamp_seconds" + dead + " 7", scrapeFindings(found, leader), 1},
		{"no findings", `triagemq_findings{code="",severity="critical"} 0`, scrapeFindings(nil, leader), 1},
		{"one virtual host", "triagemq_finding{", scrapeFindings(found, leader, "v"), 1},
		{"follower", "triagemq_", scrapeFindings(found, broker.NodeDetails{Ready: true}), 0},
		{"standby", "triagemq_", scrapeFindings(found, standby), 0},
		{"standby without a leader", quorum, scrapeFindings(found, broker.NodeDetails{Role: broker.RoleStandby}), 1},
		{"cluster without a leader", quorum, scrapeFindings(found, broker.NodeDetails{}), 1},
		{"work without a leader", "triagemq_finding" + dead, scrapeFindings(found, broker.NodeDetails{}), 0},
	} {
		got := strings.Count("\n"+strings.Join(c.series, "\n"), "\n"+c.prefix)
		if got != c.want {
			t.Errorf("%s: %d series begin with %s, want %d: %q", c.name, got, c.prefix, c.want, c.series)
		}
	}
}

func TestFindingSeriesAreLimited(t *testing.T) {
	var found []*findings.Finding
	for i := range findingsMax + 3 {
		found = append(found, &findings.Finding{Code: findings.Paused, Object: findings.Object{Name: fmt.Sprint(i)}})
	}
	series := scrapeFindings(found, broker.NodeDetails{Leader: true})
	const count = `triagemq_findings{code="paused",severity="info"} 10003`
	for _, want := range []string{count, "triagemq_findings_left_out 3"} {
		if !slices.Contains(series, want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
}
