package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// tokenChecker checks the fencing tokens of a run with a promotion. Each site is one cluster here,
// because the old site serves nobody once it has rejoined.
//
// Within a cluster, a consumer's token must be above its previous one, and above all tokens that
// any client had received when the consumer started. Clients that run at the same time may receive
// their tokens in any order. Every token of the promoted cluster must be above all that clients
// received from the old one until the promotion was complete.
type tokenChecker struct {
	findings
	header  *history.Header
	highest map[string]int64 // by site
	floors  table[int64]     // by process; the next token must be higher
	// inherited is the highest token of the old cluster at the end of the promotion.
	inherited int64
	lowest    history.Event // the delivery with the promoted cluster's lowest token
	checked   int
}

func newTokenChecker(w *history.Workload, h *history.Header) *tokenChecker {
	return &tokenChecker{findings: newFindings("tokens", w.Name), header: h, highest: map[string]int64{}}
}

// Observe implements Checker.
func (c *tokenChecker) Observe(e *history.Event) {
	switch {
	case e.F == "promote" && e.Type == history.OK:
		c.inherited = c.highest[history.East]
	case e.Workload != c.workload:
	case e.F == "consume":
		*c.floors.at(uint64(e.Process)) = c.highest[c.header.SiteOf(e.Node)]
	case e.F == "deliver":
		c.observeDelivery(e)
	}
}

func (c *tokenChecker) observeDelivery(e *history.Event) {
	c.checked++
	site, token := c.header.SiteOf(e.Node), e.Value.Token
	floor := c.floors.at(uint64(e.Process))
	if token <= *floor {
		c.addAnomaly(Anomaly{Kind: Unfenced, ID: e.Value.ID, Index: e.Index},
			"has the fencing token %d on %s, but that cluster had already issued %d", token, e.Node, *floor)
	}
	*floor = max(*floor, token)
	c.highest[site] = max(c.highest[site], token)
	if site == history.West && (c.lowest.Index == 0 || token < c.lowest.Value.Token) {
		c.lowest = *e
	}
}

// Finish implements Checker.
func (c *tokenChecker) Finish() Result {
	first := c.lowest.Value.Token
	switch {
	case c.inherited == 0 || c.lowest.Index == 0:
		c.markUnknown("both clusters must issue tokens, and the promotion must complete")
	case first <= c.inherited:
		c.addAnomaly(Anomaly{Kind: Unfenced, ID: c.lowest.Value.ID, Index: c.lowest.Index},
			"has the fencing token %d in the promoted cluster, but the old one had already issued %d",
			first, c.inherited)
	}
	return c.result("%d fencing tokens checked; the promotion went from %d to %d", c.checked, c.inherited, first)
}
