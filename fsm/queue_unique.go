package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// A job with a unique key holds that key in its queue while it waits, runs or retries. A publish
// with a key that is held is confirmed and dropped. The key ends when the job leaves the queue or
// is canceled. A job that an operator moves takes its key along, unless the destination has it.

var uniqueJobKind = objectKind{
	record: record.KindUniqueJob, level: feature.JobKeys,
	encodedBytes: func(s *State) int { return s.unique.EncodedBytes() },

	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.unique.Objects() },
	restore:   func(r *restorer) { r.s.unique.Restore(&r.Reader) },
	dropVHost: func(s *State, v *vhost) { s.unique.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	cost:      limitedOtherwise,
	check: func(k *checker) {
		if lost := lostUniqueJobs(k.s); len(lost) > 0 {
			k.Failf("the unique jobs %v are in no queue", lost)
		}
	},
	refound: func(s *State) {
		for _, id := range lostUniqueJobs(s) { // A salvage may have lost them.
			s.unique.Forget(id)
		}
	},
	limits: func(s *State) []fixedLimit {
		limit := kernel.SharedLimit{VHost: s.limits.uniqueJobs}
		return []fixedLimit{{"unique_jobs", limit, func(v *vhost) int { return s.unique.CountIn(v.name) }}}
	},
}

func lostUniqueJobs(s *State) []store.ID {
	if s.unique.IsEmpty() {
		return nil
	}
	isUnacked := map[store.ID]bool{}
	s.store.EachHeld(func(_ store.Entry, info store.Info) { isUnacked[info.ID] = true })
	return s.unique.Missing(func(j jobkey.Job) bool {
		_, e := findQueued(s, j.Generation, j.ID)
		return e != 0 || isUnacked[j.ID]
	})
}

// uniqueKey is the key of a job that is on its way into its queues.
type uniqueKey struct {
	hash  dedupID
	jobID string
}

func newUniqueKey(key, properties []byte) *uniqueKey {
	return &uniqueKey{hash: hashID(key), jobID: string(jobIDOf(properties))}
}

func (key *uniqueKey) in(q *queue) jobkey.Key { return jobkey.Key{Queue: q.serial, Hash: key.hash} }

// holderOf returns the job that holds a key in a queue. The jobs of a purge and of a canceled
// inner batch hold none, although they are removed only later.
func holderOf(s *State, q *queue, key *uniqueKey) (holder jobkey.Job, isHeld bool) {
	holder, ok := s.unique.Get(key.in(q))
	if b := s.batches.WithSerial(holder.Batch); b != nil && holder.ID.Index <= b.QueuedUpToIndex {
		return holder, false
	}
	return holder, ok && holder.Generation == q.newest().serial
}

// dropHeldKeys removes the queues in which a job holds the key of an arrival. An offline recovery
// removes none, because the cluster may have finished that job.
func dropHeldKeys(s *State, a *arrival) {
	if a.unique == nil || s.diverged {
		return
	}
	a.queues = slices.DeleteFunc(slices.Clone(a.queues), func(q *queue) bool {
		_, isHeld := holderOf(s, q, a.unique)
		if isHeld {
			a.heldIn = append(a.heldIn, q)
		}
		return isHeld
	})
}

func checkRoomForUniqueKeys(s *State, v *vhost, n int) *refusal {
	if n == 0 || s.unique.CountIn(v.name)+n <= s.limits.uniqueJobs {
		return nil
	}
	return refuse(ResourceError, "too many unique jobs: vhost '%s' can have %d at a time", v.name, s.limits.uniqueJobs)
}

// holdKey gives the key of an arrival to its copy in a queue, unless another job holds it there.
// member is the copy's link.
func holdKey(s *State, q *queue, key *uniqueKey, id store.ID, member link) {
	holder, isHeld := holderOf(s, q, key)
	if isHeld {
		return
	}
	s.unique.Forget(holder.ID)
	next := jobkey.Job{Generation: q.newest().serial, ID: id, JobID: key.jobID, Batch: member.batch()}
	s.unique.Add(q.vhost.name, key.in(q), next)
}

// takeUniqueKey takes the key of a message that is about to be moved. It returns nil if there is
// none.
func takeUniqueKey(s *State, e store.Entry) *uniqueKey {
	id := s.store.Info(e).ID
	key, holder, ok := s.unique.Of(id)
	if !ok {
		return nil
	}
	s.unique.Forget(id)
	return &uniqueKey{hash: key.Hash, jobID: holder.JobID}
}

// dropUniqueDuplicates counts and records the copies that dropHeldKeys has removed.
func dropUniqueDuplicates(s *State, plan *publishPlan) {
	s.removals[dropDuplicate] += uint64(len(plan.heldIn))
	recordDuplicate(s, plan.heldIn, duplicate{content: &plan.content, reason: job.ReasonUniqueKey, key: plan.keys.unique})
}

// countForeignHolders returns the number of queues that drop a member of the named batch because a
// job outside that batch holds its key.
func countForeignHolders(s *State, plan *publishPlan, name []byte) (count int) {
	for _, q := range plan.heldIn {
		holder, _ := holderOf(s, q, plan.unique)
		if b := s.batches.Named(q.vhost.name, name); b == nil || b.Serial != holder.Batch {
			count++
		}
	}
	return count
}
