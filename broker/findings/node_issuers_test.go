package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
)

func TestIssuerFindings(t *testing.T) {
	type issuers = []oauth.Status
	a, b := oauth.Status{Issuer: "a", HasKeys: true}, oauth.Status{Issuer: "b", HasKeys: true}
	failing := func(d time.Duration, hasKeys bool) issuers {
		since := testTime.Add(-d).UnixMilli()
		return issuers{{Issuer: "a", HasKeys: hasKeys, Error: "timeout", FailingSinceMillis: since}}
	}
	for name, c := range map[string]struct {
		nodes []issuers
		want  []string
	}{
		"healthy":        {nodes: []issuers{{a, b}, {b, a}}},
		"a short outage": {nodes: []issuers{failing(59*time.Second, true)}},
		"a long outage": {
			[]issuers{{a}, failing(time.Minute, true)}, []string{"issuer_unreachable warning", "n2", "timeout"},
		},
		"no keys":         {[]issuers{failing(0, false)}, []string{"issuer_unreachable critical"}},
		"a node has none": {[]issuers{{a}, nil}, []string{"issuers_differ warning", "none on n2"}},
		"other settings":  {[]issuers{{a}, {{Issuer: "a", Settings: "2"}}}, []string{"issuers_differ warning"}},
	} {
		facts := nodeFacts{details: []broker.NodeDetails{{Name: "stopped"}}}
		for i, list := range c.nodes {
			node := broker.NodeDetails{Name: fmt.Sprint("n", i+1), Running: true, Issuers: list}
			facts.details = append(facts.details, node)
		}
		t.Run(name, func(t *testing.T) { expectOne(t, examineNodesAt(testTime, facts, workSummary{}), c.want...) })
	}
}
