package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/internal/running"
	"github.com/triagemq/triagemq/fsm/store"
)

// A progress report renews one delivery, and tells its worker whether the job has been canceled
// (see job_cancel.go). Unlike other reports, it says nothing about how the attempt ends.

// RunningJob holds the progress of an unacked message, and says whether it has been canceled.
type RunningJob = running.Job

// TextJobCanceled is the text with which a progress report about a canceled job is refused. Clients
// compare it, so it must never change.
const TextJobCanceled = "the job has been canceled"

var runningJobKind = objectKind{
	record: record.KindRunningJob, level: feature.Level6,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.running.Objects() },
	restore:   func(r *restorer) { r.s.running.Restore(&r.Reader) },
	check:     (*checker).checkRunningJobs,
	dropVHost: func(s *State, v *vhost) { s.running.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	refound:   func(s *State) { s.running.Clear() },
	cost:      limitedOtherwise,
}

func (k *checker) checkRunningJobs() {
	if k.s.running.IsEmpty() {
		return
	}
	unacked := map[uint64]bool{}
	k.s.store.EachHeld(func(_ store.Entry, info store.Info) { unacked[info.Hold.Delivery] = true })
	k.s.running.Check(&k.Checker, unacked)
}

// Running returns the progress and the cancellation of an unacked message.
func (m *MessageView) Running() RunningJob { return m.state.running.Get(m.Hold.Delivery) }

// renewJobs applies a RenewJobs.
func renewJobs(s *State, ses *session, c *command.RenewJobs) (Effect, *refusal) {
	q, r := ses.accessQueue(read, c.Queue)
	if r != nil {
		return Effect{}, r
	}
	found := slices.DeleteFunc(findJobs(s, q, &c.FoundJobs), func(e store.Entry) bool {
		return e == 0 || !s.store.Info(e).Held
	})
	if len(found) == 0 {
		return Effect{}, noRunningJob(q)
	}
	isWanted := func(e store.Entry) bool { return !s.running.Get(s.store.Info(e).Hold.Delivery).Canceled }
	// A new job may have the ID of a canceled one. Refusing the report would also stop the new job.
	skipsCanceled := s.env.Level >= feature.LastingCancellation && slices.ContainsFunc(found, isWanted)
	for _, e := range found {
		if skipsCanceled && !isWanted(e) {
			continue
		}
		if refused := renewJob(s, q, e, c.Progress); refused != nil {
			r = refused
		}
	}
	return Effect{}, r
}

// endRunning removes the record of a delivery that has ended, and returns it. A freed deduplication
// ID is counted again, because State.remove is about to subtract it.
func endRunning(s *State, gen *generation, info *store.Info) RunningJob {
	ended := s.running.End(info.Hold.Delivery)
	if ended.FreedID {
		countRunningID(s, gen, info, 1)
	}
	return ended
}

// restoreRunning restores what is derived from the record of a delivery and from its message.
func restoreRunning(s *State, e store.Entry, info *store.Info) {
	s.running.RestoreMessage(info.Hold.Delivery, e)
	if gen := s.generations[info.Queue]; gen != nil && s.running.Get(info.Hold.Delivery).FreedID {
		countRunningID(s, gen, info, -1)
	}
}

func noRunningJob(q *queue) *refusal {
	return refuse(NotFound, "the job is not running in %s; it may have finished or timed out", queueLabel(q.name, q.vhost))
}

// renewJob applies a progress report about an unacked message.
func renewJob(s *State, q *queue, e store.Entry, text string) *refusal {
	info, now := s.store.Info(e), s.env.NowMillis
	rc, _ := s.store.Receipt(e)
	var leaseMillis int64
	if rc.UntilMillis != 0 {
		leaseMillis = rc.UntilMillis - rc.ReceivedMillis
	}
	previousMillis := max(info.Hold.SinceMillis, s.running.Get(info.Hold.Delivery).RenewedMillis)
	q.markRenewing(now, previousMillis)
	renewed := s.running.Renew(q.vhost.name, info.Hold.Delivery, text, leaseMillis)
	if c := q.consumerWith(info.Hold.Consumer); c != nil {
		c.reportedMillis = renewed.RenewedMillis
		s.env.MarkDirty(c)
	}
	if rc.UntilMillis != 0 {
		lastMillis := kernel.AddMillis(rc.ReceivedMillis, command.LeaseMillisMax)
		rc.UntilMillis = max(rc.UntilMillis, min(kernel.AddMillis(now, renewed.LeaseMillis), lastMillis))
		s.generations[info.Queue].messages.SetReceipt(e, rc)
	}
	if renewed.Canceled {
		return refuse(Conflict, TextJobCanceled)
	}
	return nil
}

// unackedScannedPerWork is the number of unacked messages that findJobs passes in one step of work.
const unackedScannedPerWork = 2

// findJobs returns the message at each place, or 0 if it has left the queue. Unacked messages have
// no index, so this may pass all of them.
func findJobs(s *State, q *queue, c *command.FoundJobs) []store.Entry {
	var sought []store.Sought
	c.EachPlace(func(p command.Place) {
		sought = append(sought, store.Sought{ID: store.ID{Index: p.Index, Ordinal: p.Ordinal}, Near: store.Entry(p.Near)})
	})
	if len(sought) == 0 {
		return nil
	}
	found := make([]store.Entry, len(sought))
	for _, gen := range q.generations {
		s.env.Work += workLease*len(sought) + gen.messages.Held()/unackedScannedPerWork
		for i, e := range gen.messages.Find(sought) {
			if e != 0 && !isPurged(s, gen, e) {
				found[i] = e
			}
		}
	}
	return found
}

// isPurged reports whether a purge has discarded a message, and has yet to remove it. A purge
// spares only the messages that a channel has.
func isPurged(s *State, gen *generation, e store.Entry) bool {
	return gen.draining && s.store.Info(e).Hold.Channel == 0
}
