package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// keyOrderChecker checks that an ordered key dispatches its messages one at a time, in order of
// arrival, across all consumers and including redeliveries.
//
// A message leaves the workload's queue only through an ack. The key may therefore go on to another
// message only after a client has sent the ack for the previous delivery, and may never come back.
//
// A message has certainly arrived before another if it was confirmed before the other was
// published, or if it was confirmed at all and the same producer sent the other later. An
// indeterminate publish may arrive at any time.
type keyOrderChecker struct {
	findings
	log dispatchLog
}

// keySequence summarizes the deliveries of one key so far.
type keySequence struct {
	last      *dispatch
	newest    *dispatch      // the delivery whose message was published last
	highestID map[int]uint64 // by producer
}

func newKeyOrderChecker(w *history.Workload) *keyOrderChecker {
	return &keyOrderChecker{findings: newFindings("key-order", w.Name), log: newDispatchLog()}
}

// Observe implements Checker.
func (k *keyOrderChecker) Observe(e *history.Event) {
	if e.Workload == k.workload {
		k.log.observe(e)
	}
}

// Finish implements Checker.
func (k *keyOrderChecker) Finish() Result {
	keys, compared, repeated := map[string]*keySequence{}, 0, 0
	var delivered table[bool]
	for _, d := range k.log.inOrder(&k.findings) {
		s := keys[d.key]
		switch {
		case s == nil:
			s = &keySequence{newest: d, highestID: map[int]uint64{}}
			keys[d.key] = s
		case s.last.id == d.id:
			repeated++
		default:
			compared++
			k.checkSuccessor(s, d, *delivered.at(d.id))
		}
		if d.invoked > s.newest.invoked {
			s.newest = d
		}
		s.last, s.highestID[d.producer], *delivered.at(d.id) = d, max(s.highestID[d.producer], d.id), true
	}
	if compared == 0 {
		k.markUnknown("there were no deliveries to compare")
	}
	return k.result("%d deliveries of %d keys checked for order, and %d redeliveries", compared, len(keys), repeated)
}

// checkSuccessor checks a delivery that follows the delivery of another message of its key.
func (k *keyOrderChecker) checkSuccessor(s *keySequence, d *dispatch, deliveredBefore bool) {
	switch {
	case deliveredBefore:
		k.addAnomaly(d.anomaly(Reordered), "was delivered again after its key %s had gone on to message %d", d.key, s.last.id)
	case d.confirmed != 0 && d.confirmed < s.newest.invoked:
		k.addAnomaly(d.anomaly(Reordered), "was delivered after message %d of its key %s, although it was confirmed before that one was published", s.newest.id, d.key)
	case d.confirmed != 0 && d.id < s.highestID[d.producer]:
		k.addAnomaly(d.anomaly(Reordered), "was delivered after message %d of its key %s, which the same publisher sent later", s.highestID[d.producer], d.key)
	case !s.last.acked || s.last.settled > d.knownBy:
		k.addAnomaly(d.anomaly(Overlapped), "was delivered before message %d of its key %s was acknowledged", s.last.id, d.key)
	}
}
