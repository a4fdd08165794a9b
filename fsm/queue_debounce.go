package fsm

import (
	"bytes"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// A new job with x-debounce-id waits for a quiet period, if it or its queue names one. It replaces
// the job with the same ID that is still in that wait. A job that has become ready is never
// replaced, so neither is a running one or a retry.

var debouncedJobKind = objectKind{
	record: record.KindDebouncedJob, level: feature.Level6,
	encodedBytes: func(s *State) int { return s.debounced.EncodedBytes() },

	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.debounced.Objects() },
	restore:   func(r *restorer) { r.s.debounced.Restore(&r.Reader) },
	dropVHost: func(s *State, v *vhost) { s.debounced.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	cost:      limitedOtherwise,
	check: func(k *checker) {
		if lost := lostDebouncedJobs(k.s); len(lost) > 0 {
			k.Failf("the debounced jobs %v are not waiting", lost)
		}
	},
	refound: func(s *State) {
		for _, id := range lostDebouncedJobs(s) { // A salvage may have lost them.
			s.debounced.Forget(id)
		}
	},
	limits: func(s *State) []fixedLimit {
		limit := kernel.SharedLimit{VHost: jobkey.PerVHostMax}
		return []fixedLimit{{"debounced_jobs", limit, func(v *vhost) int { return s.debounced.CountIn(v.name) }}}
	},
}

func lostDebouncedJobs(s *State) []store.ID {
	return s.debounced.Missing(func(j jobkey.Job) bool {
		_, e := findQueued(s, j.Generation, j.ID)
		return e != 0 && linkOf(s, e)&linkDebounced != 0 && s.store.Info(e).Delayed
	})
}

// workDebounce is the cost of finding a job's predecessor and replacing it.
const workDebounce = 80

// checkDebounceID refuses an invalid x-debounce-id, if one of the message's queues would use it.
func checkDebounceID(level uint32, queues []*queue, headers []byte) *refusal {
	if !slices.ContainsFunc(queues, func(q *queue) bool { return q.args.Debounce.On() }) {
		return nil
	}
	if _, fault := nameHeader(headers, content.HeaderDebounceID); fault != "" {
		return refuseJobHeader(level, fault)
	}
	return nil
}

// debounceKey returns the series of an arrival in a queue. ok is true only if the arrival is
// debounced. A job is debounced only if it is new, or comes out of the delayed exchange to which it
// was sent.
func debounceKey(s *State, q *queue, a *arrival) (key jobkey.Key, ok bool) {
	isDue := (a.cause == causeTimer || a.cause == causeEarlyRelease) && a.flags&fromDeadLetter == 0
	if !a.debounceIn(q).On() || !a.published && !isDue || a.links.link&linkCompletes != 0 {
		return key, false
	}
	ok = a.hasSeriesIn(s, q)
	return jobkey.Key{Queue: q.serial, Hash: a.series.hash}, ok
}

// hasSeriesIn reports whether an arrival has an x-debounce-id that the queue's virtual host does
// not ignore. It fills in a.series.
func (a *arrival) hasSeriesIn(s *State, q *queue) bool {
	// This runs for every dead letter and moved message, so a fast search comes before parsing.
	if !a.series.isRead && bytes.Contains(a.content.Properties, []byte(content.HeaderDebounceID)) {
		id, _ := nameHeader(headersOf(a.content.Properties), content.HeaderDebounceID)
		a.series = arrivalSeries{exists: len(id) > 0, hash: hashID(id)}
	}
	a.series.isRead = true
	return a.series.exists && !q.vhost.hasPlainHeaders(s.env.Level)
}

// debounceIn returns the settings with which an arrival is debounced in a queue.
func (a *arrival) debounceIn(q *queue) *arguments.Debounce {
	if a.ownDebounce.On() {
		return &a.ownDebounce
	}
	return &q.args.Debounce
}

// arrivalSeries caches an arrival's x-debounce-id, so that the headers are read only once.
type arrivalSeries struct {
	isRead, exists bool
	hash           dedupID
}

// predecessor is the job that the debounce table holds for a series.
type predecessor struct {
	jobkey.Job
	generation  *generation
	entry       store.Entry // 0 if there is none
	replaceable bool
}

func findPredecessor(s *State, key jobkey.Key) (p predecessor) {
	var ok bool
	if p.Job, ok = s.debounced.Get(key); !ok {
		return p
	}
	if p.generation, p.entry = findQueued(s, p.Generation, p.ID); p.entry == 0 {
		return p // A salvage has lost it.
	}
	// The job may already be due, purged or expired, although only a later log entry will act on
	// that. In the cluster that a diverged state follows, it may have run already.
	delay := s.store.Info(p.entry).Delay
	isWaiting := delay.DueMillis > s.env.NowMillis && delay.Postponed == 0
	p.replaceable = isWaiting && !p.generation.draining && !s.diverged
	return p
}

// replacedUsage returns the usage of the jobs that an arrival would replace. A full queue that
// refuses the arrival keeps its job.
func replacedUsage(s *State, a *arrival) (usage Usage) {
	var finder keyFinder
	for _, q := range a.queues {
		key, ok := debounceKey(s, q, a)
		if !ok || q.rejectsPublish(len(a.content.Body)) || s.rejectsKeyOnRoute(q, &a.content, &finder) {
			continue
		}
		if p := findPredecessor(s, key); p.replaceable {
			usage.Add(s.store.UsageOf(s.store.Info(p.entry).Message))
		}
	}
	return usage
}

// debounceArrival replaces the predecessor of the copy that the caller is about to push to a queue.
// member is the copy's link to its batch, or 0. It returns the flag to add to that link, and how
// long the copy waits.
func debounceArrival(s *State, q *queue, a *arrival, key jobkey.Key, member link) (flag link, waitMillis int64) {
	s.env.Work += workDebounce + len(a.content.Properties)/propertyBytesPerWork
	next := jobkey.Job{Generation: q.newest().serial, FirstMillis: s.env.NowMillis}
	switch p := findPredecessor(s, key); {
	case p.replaceable:
		next.FirstMillis = p.FirstMillis
		replaced := departure{reason: dropReplaced, successor: jobIDOf(a.content.Properties)}
		replaced.superseded = s.env.Level >= feature.ExactBatchCounts && member == linkOf(s, p.entry)&^linkDebounced
		s.remove(p.generation, p.entry, replaced)
		s.dropIfEmpty(p.generation)
	case p.entry != 0:
		endDebounce(s, p.generation, p.entry)
	default:
		s.debounced.Forget(p.ID)
	}
	settings := a.debounceIn(q)
	waitMillis = settings.QuietMillis
	if settings.MaxMillis != 0 {
		waitMillis = min(waitMillis, settings.MaxMillis-(s.env.NowMillis-next.FirstMillis))
	}
	next.ID = arrivingID(s, a)
	if waitMillis > 0 && s.debounced.Add(q.vhost.name, key, next) {
		flag = linkDebounced
	}
	return flag, waitMillis
}

// endDebounce keeps a job from being replaced.
func endDebounce(s *State, gen *generation, e store.Entry) {
	s.debounced.Forget(s.store.Info(e).ID)
	gen.messages.SetLink(e, store.Link(linkOf(s, e)&^linkDebounced))
}

// jobIDOf returns the first of a job's IDs, or nil.
func jobIDOf(properties []byte) []byte {
	var identity job.Identity
	identity.Scan(properties)
	for _, id := range identity.IDs() {
		if len(id) > 0 {
			return id
		}
	}
	return nil
}
