package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Node is the part of a broker.Node that a Finder uses.
type Node interface {
	View(f func(s *fsm.State))
	ClusterMillis() int64
	WalkMessages(
		ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool,
	) (next fsm.MessagePosition, ok bool)
	SweepMessages(
		ctx context.Context, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(m *fsm.MessageView) bool,
	) (atEnd, ok bool)
	ReadStream(serial uint64, from stream.Position) (*segment.Reader, error)
	ReadBarrier(ctx context.Context) error
	CutOff() (bool, <-chan struct{})
}

// Finder searches the jobs of one node's replica. It is safe for concurrent use.
type Finder struct {
	node    Node
	index   *index
	locator *locator
	tables  *eventTables
	waiters *waiterTable
}

// NewFinder returns a Finder with an empty index. It starts nothing.
func NewFinder(node Node) *Finder {
	return &Finder{node: node, index: newIndex(), locator: newLocator(node), tables: newEventTables(), waiters: newWaiterTable()}
}

// Scope limits a search to the queues of a virtual host that a principal may read.
type Scope = fsm.Principal

// Result is what a search has found.
type Result struct {
	Jobs []*Job
	// Bulk has the latest purges and deletions of queues, newest first. Their jobs have no records.
	Bulk []Event
	Gaps []Gap // empty if the search has covered everything
	// SinceMillis is the time of the oldest event that is kept, or 0.
	SinceMillis int64
}

// These constants limit the size of a Result. Many jobs can have the same correlation ID.
const (
	JobsMax   = 100
	eventsMax = 2000
	// duplicatesMax limits the events of dropped duplicates, so that they cannot displace the
	// events of the original job.
	duplicatesMax = 10
	bulkMax       = 5
	// bulkSpansMax limits what is read to find purges, because the user may not see any of them.
	bulkSpansMax = 16
	otherIDsMax  = 8
	hopsMax      = 20 // queues through which a job without a lasting ID is followed
)

// search is the state of one search.
type search struct {
	*Finder
	Scope
	ctx       context.Context
	queue     string // the only queue to search, or "" for all
	nowMillis int64
	records   fsm.JobRecordsView
	series    uint64          // the RecordID.Stream of the records
	readable  map[string]bool // caches mayRead
	gaps      gapSet
	texts     textBudget
}

func (f *Finder) newSearch(ctx context.Context, scope Scope) *search {
	s := &search{Finder: f, Scope: scope, ctx: ctx, nowMillis: f.node.ClusterMillis(), readable: map[string]bool{}}
	s.loadRecords()
	return s
}

func (s *search) loadRecords() {
	s.node.View(func(state *fsm.State) {
		s.records, _ = state.JobRecords(s.VHost)
		s.series = state.JobRecordSeries(s.VHost)
	})
}

// Find returns the jobs that have an ID, in the order in which they entered their queues. id must
// not be empty. When ctx ends, Find returns what it has found, with a gap.
func (f *Finder) Find(ctx context.Context, scope Scope, id string) Result {
	return f.FindInQueue(ctx, scope, "", id)
}

// FindInQueue is like Find, but searches only one queue and its records, unless queue is empty.
func (f *Finder) FindInQueue(ctx context.Context, scope Scope, queue, id string) Result {
	s, t := f.newSearch(ctx, scope), newTargetWithTrace(id)
	s.queue = queue
	var events []Event
	var live []*Job
	s.withPercentOfTime(50, func() { events = s.follow(t) })
	s.withPercentOfTime(90, func() { live = s.findLive(t) })
	// A job may have finished during the walk.
	read := s.records.Stream
	s.loadRecords()
	if read.Serial != s.records.Stream.Serial {
		read.Next, events = 0, nil
	}
	events = append(events, s.findEvents(t, read.Next)...)
	events = append(events, s.findReportsByOtherIDs(t, events)...)
	result := Result{Bulk: s.findBulk(), SinceMillis: s.records.SinceMillis()}
	jobs, strays := assemble(events, live)
	for i := range strays {
		jobs = append(jobs, jobOfStrayReport(&strays[i]))
	}
	for _, j := range jobs {
		j.explainAbsence(result.Bulk)
	}
	if len(jobs) > JobsMax {
		s.gaps.add(GapTooMany, "")
	}
	s.addRecordGaps()
	result.Jobs, result.Gaps = jobs[max(len(jobs)-JobsMax, 0):], s.describeGaps()
	return result
}

// withPercentOfTime runs a step of the search with a part of the time that is left.
func (s *search) withPercentOfTime(percent time.Duration, step func()) {
	whole := s.ctx
	if deadline, limited := whole.Deadline(); limited {
		var cancel context.CancelFunc
		s.ctx, cancel = context.WithTimeout(whole, time.Until(deadline)*percent/100)
		defer cancel()
	}
	step()
	s.ctx = whole
}

// follow returns the events of a target, which it extends along the queues that its jobs have
// passed.
func (s *search) follow(t *target) (events []Event) {
	for range hopsMax {
		events = s.findEvents(t, 0)
		if s.ctx.Err() != nil || !t.extend(events) {
			return events
		}
	}
	s.gaps.add(GapTooMany, "")
	return events
}

// findEvents returns the events of a target, from an offset on.
func (s *search) findEvents(t *target, from uint64) []Event {
	return s.collect(s.spansWith(t.keys(s.index.hasher), from), func(e *job.Event) bool {
		return t.matches(&e.Identity, e.Place())
	})
}

// findReportsByOtherIDs finds the reports that name the found jobs by another of their IDs.
func (s *search) findReportsByOtherIDs(t *target, found []Event) []Event {
	var ids []string
	var keys []key
	oldest := s.records.Stream.Next
	for i := range found {
		oldest = min(oldest, found[i].Record.Offset)
		for _, id := range found[i].ids() {
			if id != "" && !slices.Contains(t.ids, id) && len(ids) < otherIDsMax && !slices.Contains(ids, id) {
				ids, keys = append(ids, id), append(keys, s.index.ofID([]byte(id)))
			}
		}
	}
	if len(ids) == 0 {
		return nil
	}
	reports := s.collect(s.spansWith(keys, oldest), func(e *job.Event) bool {
		return e.Kind == job.KindReport && e.PlaceIndex == 0 && slices.Contains(ids, string(e.MessageID))
	})
	for i := range reports {
		reports[i].Flags |= byOtherID
	}
	return reports
}

// spansWith returns the spans from an offset on that may have one of the keys.
func (s *search) spansWith(keys []key, from uint64) []span {
	return s.index.spans(&s.records.Stream, from, func(b *block) bool { return slices.ContainsFunc(keys, b.filter.mayHave) })
}

// collect copies the visible events that match. Beyond eventsMax, it keeps the newest.
func (s *search) collect(spans []span, match func(*job.Event) bool) (events []Event) {
	duplicatesLeft := duplicatesMax
	s.texts = textBudget{} // The caller may have dropped the events of an earlier call.
	for _, one := range spans {
		found, ok := s.read(one, match)
		found, duplicatesLeft = withNewestDuplicates(found, duplicatesLeft)
		room := eventsMax - len(events)
		events = append(events, found[max(len(found)-room, 0):]...)
		if len(found) > room {
			s.gaps.add(GapTooMany, "")
		}
		if !ok || len(found) > room {
			break
		}
	}
	return events
}

// withNewestDuplicates keeps only the newest events of dropped duplicates, up to limit, and all
// other events. It also returns the unused part of limit.
func withNewestDuplicates(events []Event, limit int) (kept []Event, left int) {
	for _, e := range slices.Backward(events) {
		switch {
		case e.Outcome != job.Duplicate:
			kept = append(kept, e)
		case limit > 0:
			kept = append(kept, e)
			limit--
		}
	}
	slices.Reverse(kept)
	return kept, limit
}

func (s *search) findBulk() (bulk []Event) {
	spans := s.index.spans(&s.records.Stream, 0, func(b *block) bool { return b.hasBulk })
	gaps := s.gaps // These events are only hints, so missing one is no gap.
	s.gaps = nil
	for _, one := range spans[:min(len(spans), bulkSpansMax)] {
		found, ok := s.read(one, func(e *job.Event) bool { return e.Kind == job.KindBulk })
		slices.Reverse(found)
		bulk = append(bulk, found...)
		if !ok || len(bulk) >= bulkMax {
			break
		}
	}
	s.gaps = gaps
	return bulk[:min(len(bulk), bulkMax)]
}

// read copies the visible events of a span that match. ok is false if the search must stop.
func (s *search) read(one span, match func(*job.Event) bool) (events []Event, ok bool) {
	serial, uncut := s.records.Stream.Serial, 0
	err := s.scan(s.ctx, serial, one, func(r *stream.Record, e *job.Event) bool {
		if match(e) && s.isVisible(r, e) {
			events = s.texts.add(events, &uncut, copyEvent(s.series, r, e))
		}
		return true
	})
	switch {
	case err == nil:
		return events, true
	case errors.Is(err, segment.ErrGone): // The records have just been deleted.
		return events, false
	case s.ctx.Err() != nil:
		s.gaps.add(GapRecordsUnfinished, "")
		return events, false
	}
	s.gaps.add(GapDamaged, "")
	return events, true
}

// isVisible reports whether the user may see an event. One that has outlived its time stays in its
// segment until the whole segment goes, but is no longer shown.
func (s *search) isVisible(r *stream.Record, e *job.Event) bool {
	keepMillis := min(int64(e.KeepSeconds)*1000, s.records.AgeMillis)
	isInScope := s.queue == "" || string(e.Queue) == s.queue
	return isInScope && s.nowMillis-r.TimeMillis < keepMillis && s.mayRead(e.Queue)
}

// mayRead checks the user's permission for a queue, which may have been deleted.
func (s *search) mayRead(queue []byte) bool {
	allowed, known := s.readable[string(queue)]
	if !known {
		s.node.View(func(state *fsm.State) {
			allowed = state.VHostSerial(s.VHost) != 0 && state.ReadRefused(s.Scope, string(queue)) == ""
		})
		s.readable[string(queue)] = allowed
	}
	return allowed
}
