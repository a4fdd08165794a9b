package jobs

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
)

// sourcesPerLock is the number of queues that are described under one acquisition of the state's
// lock.
const sourcesPerLock = 250

// findLive returns the jobs that are in a queue or a delayed exchange now.
func (s *search) findLive(t *target) (found []*Job) {
	visit := func(m *fsm.MessageView) bool {
		id := m.Identity()
		if t.matches(&id, m.ID) {
			found = slices.DeleteFunc(found, func(j *Job) bool { return j.Place == m.ID && j.Queue == m.Queue })
			found = append(found, liveJob(m, &id))
		}
		return len(found) <= JobsMax
	}
	for _, source := range s.sources() {
		atEnd, exists := s.node.SweepMessages(s.ctx, source.ObjectName, fsm.MessageSweep{}, visit)
		if len(found) > JobsMax {
			s.gaps.add(GapTooMany, "")
			break
		}
		if exists && !atEnd {
			s.gaps.add(GapQueuesUnfinished, source.Name)
		}
	}
	return found
}

// sources returns the queues and delayed exchanges to walk, and notes the gaps among the others.
// The shortest come first, so that one backlog cannot use up the time for all.
func (s *search) sources() (sources []fsm.JobSource) {
	var serials []uint64
	s.node.View(func(state *fsm.State) { serials = state.TargetSerials() })
	for chunk := range slices.Chunk(serials, sourcesPerLock) {
		s.node.View(func(state *fsm.State) {
			for _, serial := range chunk {
				source, ok := state.JobSource(s.Scope, serial)
				if ok && (s.queue == "" || source.Name == s.queue) && s.needsWalk(&source) {
					sources = append(sources, source)
				}
			}
		})
	}
	slices.SortFunc(sources, func(a, b fsm.JobSource) int { return cmp.Compare(a.Jobs, b.Jobs) })
	return sources
}

func (s *search) needsWalk(source *fsm.JobSource) bool {
	switch {
	case !source.Readable:
		s.gaps.add(GapUnreadable, source.Name)
	case source.Unrecorded:
		s.gaps.add(GapNotKept, source.Name)
	}
	return source.Readable && source.Jobs > 0
}

// liveJob copies what a queued message says about its job. It runs under the state's lock.
func liveJob(m *fsm.MessageView, id *job.Identity) *Job {
	j := &Job{
		Subject: subjectOf(m.Queue, m.ID, id), State: State(browse.JobStateOf(m)),
		BodyBytes: len(m.Body), Deliveries: int(m.Acquired), uncounted: int(m.Acquired) - int(m.Failures), CanRunNow: m.CanHurry(),
	}
	key, _ := m.Key()
	j.EnqueuedMillis, j.Key = m.SinceMillis, string(job.CutName(key))
	switch j.State {
	case Ready:
		j.Wait = m.Wait()
	case Scheduled, Retrying:
		j.BoundFor = m.BoundFor(namedQueuesMax)
		j.DueMillis = cmp.Or(m.Delay.DueMillis, m.ExpiresMillis) // A delay queue waits for the expiry.
	case Dead:
		j.Failed, j.Reason, j.DiedIn = true, m.DeathReason(), m.Home()
	}
	if m.Queue == fsm.DeletedQueue {
		j.State, j.CanRunNow, j.Deletion = Trashed, false, m.LastMove()
	}
	if b, _ := m.Batch(); b != nil {
		j.Batch = b.Name
	}
	if b := m.AwaitedBatch(); b != nil {
		j.AwaitedBatch = new(*b)
	}
	j.Debounced = m.IsDebounced()
	j.Error = browse.FailureOf(m)
	j.remembered = rememberedFailures(m)
	j.addStackTrace(m)
	if m.Held {
		j.Deliveries++
		current := Attempt{Delivery: j.Deliveries, StartedMillis: m.Hold.SinceMillis, Running: true}
		current.User, current.Worker = m.Worker()
		current.Text, current.Failed = m.PendingReport()
		running := m.Running()
		current.Progress, current.ProgressMillis = running.Progress, running.ProgressMillis
		j.CanceledBy = running.CanceledBy
		j.Attempts = []Attempt{current}
	}
	return j
}

// rememberedFailures returns the failed attempts that the replica has in memory. The replica
// numbers them by delivery, which is too high after a snooze, so this function corrects that.
func rememberedFailures(m *fsm.MessageView) (attempts []Attempt) {
	history := m.Attempts()
	for i, f := range history.Failures {
		number, later := f.Attempt, len(history.Failures)-1-i
		switch {
		case later < int(m.Failures): // It failed in this queue.
			number = min(number, int(m.Failures)-later)
		case history.Complete:
			number = min(number, i+1)
		}
		attempts = append(attempts, Attempt{Number: number, Delivery: f.Attempt, EndedMillis: f.AtMillis, Failed: true, Text: f.Reason})
	}
	return attempts
}
