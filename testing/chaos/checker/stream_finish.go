package checker

import (
	"cmp"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Finish implements Checker.
func (c *streamChecker) Finish() Result {
	overtaken := 0
	for _, s := range c.starts {
		c.checkStart(s)
	}
	for _, g := range c.gaps {
		if c.retentionExplains(g) {
			overtaken++
			continue
		}
		id, _ := c.messageAt(g.below - 1)
		c.addAnomaly(Anomaly{Kind: Gap, ID: id, Index: uint64(g.index)}, "at offset %d of %s %s, and retention cannot have removed it", g.below-1, g.stream.Name, g.text)
	}
	for _, name := range slices.SortedFunc(maps.Keys(c.names), func(a, b consumerName) int {
		return cmp.Or(cmp.Compare(a.stream, b.stream), cmp.Compare(a.name, b.name))
	}) {
		c.checkTakeovers(name, c.names[name])
	}
	c.checkOrder()
	c.checkOutcomes(c.checkFinalReads())
	if c.resumes == 0 {
		c.markUnknown("no named consumer resumed from a stored offset")
	}
	return c.result("%d messages in the sequence, %d reads, %d jumps explained by retention, %d resumptions of named consumers, %d snapshots installed",
		c.length, c.reads, overtaken, c.resumes, c.installs)
}

// checkStart checks a session that asked for the last or the next message. The end of the stream
// was after every message that was confirmed before the request, and before every message that was
// published after the response.
func (c *streamChecker) checkStart(s *readSession) {
	end := s.first
	if s.start == history.StartLast {
		end++
	}
	if id, m := c.messageAt(end); m != nil && m.confirmedAt != 0 && m.confirmedAt < s.invoked {
		c.addAnomaly(Anomaly{Kind: Stale, ID: id, Index: uint64(s.firstRead)}, "was confirmed at offset %d before a reader of %s asked for %q, but that reader started at offset %d", end, s.stream.Name, s.start, s.first)
	}
	if _, m := c.messageAt(end - 1); s.first > 0 && m != nil && m.invoked > s.opened {
		c.gaps = append(c.gaps, gap{s.stream, s.first, s.firstRead, "was left out by a reader that asked for " + s.start})
	}
}

// retentionExplains reports whether the stream may have been so large, at the time of the gap, that
// its size limit removed the messages below the gap. At that time, the stream had only messages
// whose publishes had been invoked.
func (c *streamChecker) retentionExplains(g gap) bool {
	if g.stream.MaxBytes == 0 {
		return false
	}
	for offset, sizeBytes := g.below, int64(0); sizeBytes < g.stream.KeepBytes; offset++ {
		_, m := c.messageAt(offset)
		if m == nil {
			// Without the final reads, the history says nothing about this part of the stream.
			return offset < c.length || len(c.complete) < len(c.streams)*len(c.nodes)
		}
		if m.invoked > g.index {
			return false
		}
		sizeBytes += m.bodyBytes + recordOverheadMax
	}
	return true
}

// checkOrder checks that no message follows one that was published after its confirm.
func (c *streamChecker) checkOrder() {
	var latest uint64 // the message that was published last, of those before offset
	for offset := range c.length {
		switch id, m := c.messageAt(offset); {
		case m == nil:
		case m.confirmedAt != 0 && m.confirmedAt < c.messages.at(latest).invoked:
			c.addAnomaly(Anomaly{Kind: Reordered, ID: id}, "is at offset %d, behind message %d, which was published after its confirm", offset, latest)
		case m.invoked > c.messages.at(latest).invoked:
			latest = id
		}
	}
}

// checkFinalReads checks that each stream ends at the same offset on every node, and is within its
// size limit. It reports whether all final reads are complete.
func (c *streamChecker) checkFinalReads() (complete bool) {
	complete = true
	for _, stream := range c.streams {
		for _, node := range c.nodes {
			s := c.complete[[2]string{stream.Name, node}]
			if s == nil {
				complete = false
				c.markUnknown("the final read of %s on %s did not finish", stream.Name, node)
				continue
			}
			if s.next < c.length {
				id, _ := c.messageAt(s.next)
				c.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was read at offset %d, but %s ends before it on %s", s.next, stream.Name, node)
			}
			if sizeBytes := c.bodyBytes(s.first, s.next); stream.MaxBytes > 0 && sizeBytes > stream.MaxBytes {
				c.addAnomaly(Anomaly{Kind: Oversized, Index: uint64(s.firstRead)}, "%s has %d bytes of messages on %s, but its limit is %d", stream.Name, sizeBytes, node, stream.MaxBytes)
			}
		}
	}
	return complete
}

func (c *streamChecker) bodyBytes(from, to uint64) (total int64) {
	for offset := from; offset < to; offset++ {
		if _, m := c.messageAt(offset); m != nil {
			total += m.bodyBytes
		}
	}
	return total
}

// checkOutcomes compares the sequence with the outcomes of the publishes and with the queue. A
// message is known to be missing only if the sequence is complete.
func (c *streamChecker) checkOutcomes(complete bool) {
	for id, m := range c.messages.all() {
		switch {
		case m.invoked == 0:
		case m.read && m.outcome == refused:
			c.addAnomaly(Anomaly{Kind: Aborted, ID: id}, "was refused or rolled back, but is at offset %d", m.offset)
		case m.read && !m.delivered && c.drain.empty():
			c.addAnomaly(Anomaly{Kind: Torn, ID: id}, "is at offset %d, but never reached the queue", m.offset)
		case !complete:
		case !m.read && m.outcome&confirmed != 0:
			c.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was confirmed but is in no stream")
		case !m.read && m.delivered:
			c.addAnomaly(Anomaly{Kind: Torn, ID: id}, "reached the queue but is in no stream")
		case m.transaction != 0 && m.read != c.messages.at(m.transaction).read:
			c.addAnomaly(Anomaly{Kind: Torn, ID: id}, "was in one transaction with message %d, but only one of them is in the streams", m.transaction)
		}
	}
}
