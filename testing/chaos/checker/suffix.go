package checker

import (
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// suffixChecker checks that a promotion loses only a suffix of the old cluster's log. Only the
// promoted cluster delivers from the first queue, so these deliveries show what it has.
//
// The history does not show the order of the log, but some of it is certain. A confirmed message m
// precedes a message n in the old log in each of these cases:
//   - n was invoked after m was confirmed.
//   - n is a later message of the same producer. Either both used one channel, or the confirm of m
//     arrived before the channel of n was opened.
//
// If the promoted cluster has n, it must therefore have m. It must also have what was confirmed
// before the standbys were last seen to catch up, or else an empty cluster would pass, and all that
// it has confirmed itself. A message without a confirm may be missing in any case.
type suffixChecker struct {
	findings
	header   *history.Header
	drain    drainState
	messages table[forkedMessage]
	// syncing is the invocation of the latest "sync", and synced that of the latest successful one.
	syncing, synced uint64
}

type forkedMessage struct {
	invoked, confirmed uint64 // indexes of events; 0 if there is none
	producer           int
	old                bool // it was published in the old site
	present            bool // the promoted cluster has it
}

func newSuffixChecker(w *history.Workload, h *history.Header) *suffixChecker {
	return &suffixChecker{findings: newFindings("suffix", w.Name), header: h, drain: newDrainState(w)}
}

// Observe implements Checker.
func (c *suffixChecker) Observe(e *history.Event) {
	switch {
	case e.F == "sync" && e.Type == history.Invoke:
		c.syncing = e.Index
	case e.F == "sync" && e.Type == history.OK:
		c.synced = c.syncing
	case e.Workload != c.workload:
	case e.F == "left":
		c.drain.observe(e)
	case e.F == "publish" && e.Type == history.Invoke:
		old := c.header.SiteOf(e.Node) == history.East
		*c.messages.at(e.Value.ID) = forkedMessage{invoked: e.Index, producer: e.Value.Producer, old: old}
	case e.F == "publish" && e.Type == history.OK:
		c.messages.at(e.Value.ID).confirmed = e.Index
	case e.F == "deliver" && c.drain.queueIndex(e.Value.Queue) == 0:
		m := c.messages.at(e.Value.ID)
		m.present = true
		if m.invoked == 0 {
			c.addAnomaly(Anomaly{Kind: Phantom, ID: e.Value.ID, Index: e.Index}, "was delivered, but never published")
		}
	}
}

// Finish implements Checker.
func (c *suffixChecker) Finish() Result {
	c.requireDrained(&c.drain)
	last, lastByProducer := c.lastSurvivors()
	var kept, missing, fresh int
	for id, m := range c.messages.all() {
		switch {
		case m.confirmed == 0:
		case m.present && m.old:
			kept++
		case m.present:
			fresh++
		case c.drain.empty(): // Otherwise, the message may not have been delivered yet.
			missing++
			c.checkMissing(id, m, last, lastByProducer[m.producer])
		}
	}
	if c.synced == 0 {
		c.markUnknown("the standbys were never seen to catch up")
	}
	if kept == 0 || fresh == 0 {
		c.markUnknown("the promoted cluster must have confirmed messages from both sites")
	}
	return c.result("the promoted cluster has %d confirmed messages of the old one and %d of its own; %d are missing",
		kept, fresh, missing)
}

// lastSurvivors returns the ID of the old site's message that was invoked last among those that the
// promoted cluster has, and the same for each producer.
func (c *suffixChecker) lastSurvivors() (last uint64, byProducer map[int]uint64) {
	byProducer = map[int]uint64{}
	var lastInvoked uint64
	for id, m := range c.messages.all() {
		if !m.old || !m.present {
			continue
		}
		byProducer[m.producer] = id
		if m.invoked > lastInvoked {
			last, lastInvoked = id, m.invoked
		}
	}
	return last, byProducer
}

// checkMissing checks whether a confirmed message may be missing from the promoted cluster.
func (c *suffixChecker) checkMissing(id uint64, m *forkedMessage, last, lastOfProducer uint64) {
	lost := Anomaly{Kind: Lost, ID: id, Index: m.confirmed}
	switch {
	case !m.old:
		c.addAnomaly(lost, "was confirmed by the promoted cluster, and never delivered")
	case m.confirmed < c.synced:
		c.addAnomaly(lost, "is missing, although the standbys caught up after its confirm")
	case id < lastOfProducer:
		c.addAnomaly(lost, "is missing, although the promoted cluster has its producer's later message %d",
			lastOfProducer)
	case last != 0 && m.confirmed < c.messages.at(last).invoked:
		c.addAnomaly(lost, "is missing, although the promoted cluster has message %d, which was published after its confirm",
			last)
	}
}
