package fsm

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A Receive with an AttemptID is recorded only in the receipts of its messages, each of which says
// how many there were. A lease that ends or changes drops its mark, so the attempt is intact
// exactly if all of them are found. Attempts therefore need no limit and no deadline of their own.

// attemptMillis is the time for which a Receive can be repeated.
const attemptMillis = 5 * 60 * 1000

// attemptOf returns the number that stands for an AttemptID in receipts, or 0 if the ID is empty.
func attemptOf(id string) uint64 {
	if id == "" {
		return 0
	}
	sum := store.KeyOf([]byte(id))
	return max(binary.BigEndian.Uint64(sum[:]), 1)
}

// findAttempt returns the messages that are still marked with an attempt, in the order in which
// they were received, and whether the attempt can be repeated.
func (s *State) findAttempt(q *queue, attempt uint64) (entries []store.Entry, intact bool) {
	if attempt == 0 {
		return nil, false
	}
	for _, gen := range q.generations {
		if !gen.draining {
			entries = gen.messages.AppendAttempt(entries, attempt)
		}
	}
	slices.SortFunc(entries, func(a, b store.Entry) int {
		x, _ := s.store.Receipt(a)
		y, _ := s.store.Receipt(b)
		return cmp.Compare(x.Delivery, y.Delivery)
	})
	for _, e := range entries {
		rc, _ := s.store.Receipt(e)
		if int(rc.AttemptSize) != len(entries) || rc.UntilMillis <= s.env.NowMillis || s.env.NowMillis-rc.ReceivedMillis >= attemptMillis {
			return entries, false
		}
		// The worker may never have seen the first response, so a repetition would start the job.
		if s.running.Get(s.store.Info(e).Hold.Delivery).Canceled {
			return entries, false
		}
	}
	return entries, len(entries) > 0
}

// setAttempt marks leased messages with an attempt, or removes their marks if attempt is 0.
func (s *State) setAttempt(q *queue, entries []store.Entry, attempt uint64) {
	for _, e := range entries {
		rc, _ := s.store.Receipt(e)
		if rc.Attempt, rc.AttemptSize = attempt, 0; attempt != 0 {
			rc.AttemptSize = uint8(len(entries))
		}
		s.generationOf(q, e).messages.SetReceipt(e, rc)
	}
}

// repeatAttempt answers a Receive with the messages of an intact attempt, and restarts their
// leases. If they exceed the byte limit, it changes nothing and returns their size.
func (s *State) repeatAttempt(ses *session, q *queue, c *command.Receive, entries []store.Entry) (neededBytes uint32) {
	sizeBytes := 0
	for _, e := range entries {
		info := s.store.Info(e)
		sizeBytes += s.contentBytes(&info)
	}
	if c.BytesMax != 0 && sizeBytes > int(c.BytesMax) {
		return countOf(sizeBytes)
	}
	for _, e := range entries {
		info := s.store.Info(e)
		rc, _ := s.store.Receipt(e)
		rc.UntilMillis = min(s.leaseDeadline(c.VisibilityMillis), kernel.AddMillis(rc.ReceivedMillis, command.LeaseMillisMax))
		s.generations[info.Queue].messages.SetReceipt(e, rc)
		s.emitLease(ses, q, e, &info, &rc, c)
	}
	return 0
}
