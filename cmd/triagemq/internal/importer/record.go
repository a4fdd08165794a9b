package importer

import "slices"

// importRecord is the state of one queue's import that must survive a kill. AMQP gives messages no
// identity, so the record lists one fingerprint (a hash of the route, properties and body) for each
// message.
type importRecord struct {
	// Copied lists messages that are in the target and certainly not acknowledged at the source.
	// The source will deliver them again.
	Copied []fingerprint `json:"copied"`
	// Ack is the last acknowledgement that was about to be sent to the source.
	Ack pendingAck `json:"ack"`
	// Returns is the highest delivery count that a message at the source is expected to have once
	// the import's channel has closed. It is written before messages are received.
	Returns int `json:"returns"`
	// Stream is the only field that is set for a stream.
	Stream *streamRecord `json:"stream,omitempty"`
}

// pendingAck is the acknowledgement of one batch. The source applied all of it or none.
type pendingAck struct {
	Messages []fingerprint `json:"messages"`
	// Kept lists the messages that were unacked at the time and were meant to stay at the source.
	Kept []fingerprint `json:"kept"`
	// Depth is the number of ready messages that the source has if the acknowledgement was lost
	// and nobody else used the queue.
	Depth int `json:"depth"`
	// Confirmed is true if the source responded. Only a crash of the source can then lose the
	// acknowledgement.
	Confirmed bool `json:"confirmed"`
}

// ackOutcome is the conclusion about whether the source applied a pendingAck.
type ackOutcome int

const (
	ackUndecided ackOutcome = iota // there is no evidence yet
	ackApplied
	ackLost
	ackUnknowable // the messages are copied again, because a duplicate is better than a loss
)

// resolve decides whether the source applied the acknowledgement, by comparing the acknowledged
// batch with taken, the first messages received after an interruption. The depth is the number of
// ready messages that the source had before taken was received.
//
// Equal fingerprints do not prove that the acknowledgement was lost. A queue may hold thousands of
// identical jobs, all marked as redelivered, and skipping those that follow an acknowledged batch
// would lose them.
func (a *pendingAck) resolve(taken []sourceMessage, depth int) ackOutcome {
	taken = slices.DeleteFunc(slices.Clone(taken), func(m sourceMessage) bool { return !m.Redelivered })
	taken = taken[:min(len(taken), len(a.Messages))]
	if len(taken) == 0 {
		return ackUndecided
	}
	all, unmatched := countFingerprints(a.Messages), countFingerprints(a.Messages)
	distinctive, identified := false, true
	for _, m := range taken {
		if !unmatched.take(m.fingerprint) {
			return ackApplied
		}
		unique := all[m.fingerprint] == 1
		distinctive = distinctive || unique && len(a.Messages) > 1
		identified = identified && unique && m.MessageId != ""
	}
	switch {
	case a.Confirmed && depth == a.Depth && (distinctive || identified):
		return ackLost
	case a.Confirmed, depth == a.Depth-len(a.Messages):
		return ackApplied
	case depth == a.Depth, depth > a.Depth && distinctive, identified:
		return ackLost
	}
	return ackUnknowable
}

// fingerprintCounts is a multiset of fingerprints.
type fingerprintCounts map[fingerprint]int

func countFingerprints(list []fingerprint) fingerprintCounts {
	c := fingerprintCounts{}
	c.add(list)
	return c
}

func (c fingerprintCounts) add(list []fingerprint) {
	for _, f := range list {
		c[f]++
	}
}

// take removes one occurrence of f, and reports whether there was one.
func (c fingerprintCounts) take(f fingerprint) bool {
	n := c[f]
	if c[f]--; n <= 1 {
		delete(c, f)
	}
	return n > 0
}

func (c fingerprintCounts) list() (list []fingerprint) {
	for f, n := range c {
		for range n {
			list = append(list, f)
		}
	}
	return list
}
