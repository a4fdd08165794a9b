package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// digestChecker checks that nodes have the same state at the same log index.
type digestChecker struct {
	findings
	first    map[int64]digest // first reported digest, by log index
	compared int
	// forked is set from a promotion until the old site has rejoined. There are two logs meanwhile.
	forked bool
}

type digest struct{ node, hash string }

func newDigestChecker() *digestChecker {
	return &digestChecker{findings: newFindings("digests", ""), first: map[int64]digest{}}
}

// Observe implements Checker.
func (d *digestChecker) Observe(e *history.Event) {
	if e.F == "promote" || e.F == "settled" {
		d.forked = e.F == "promote"
	}
	if d.forked || e.F != "digest" || e.Value.Digest == "" {
		return
	}
	first, ok := d.first[e.Value.Count]
	if !ok {
		d.first[e.Value.Count] = digest{e.Node, e.Value.Digest}
		return
	}
	if first.node != e.Node {
		d.compared++
	}
	if first.hash != e.Value.Digest {
		d.addAnomaly(Anomaly{Kind: Diverged, Index: e.Index}, "at log index %d, %s has the digest %s, but %s has %s", e.Value.Count, e.Node, e.Value.Digest, first.node, first.hash)
	}
}

// Finish implements Checker.
func (d *digestChecker) Finish() Result {
	if d.compared == 0 {
		d.markUnknown("no two nodes reported a digest for the same log index")
	}
	return d.result("%d state digests compared between nodes", d.compared)
}
