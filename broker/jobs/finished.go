package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Filter selects finished jobs. A field with the zero value matches every job.
type Filter struct {
	Queue, Type string
	Failed      bool
}

// mayMatch reports whether an event can belong to a job that the filter selects. A report by ID
// does not have the job's type.
func (f *Filter) mayMatch(e *job.Event) bool {
	hasType := f.Type == "" || string(e.Type) == f.Type || e.Kind == job.KindReport
	return hasType && (f.Queue == "" || string(e.Queue) == f.Queue)
}

// finishedSpanEvents is the number of events that Finished joins at a time. A job has only those of
// its attempts that are in the same span as its end.
const finishedSpanEvents = 1024

// Finished returns up to limit jobs that have left their queues, newest first. When ctx ends, it
// returns what it has found, with a gap.
func (f *Finder) Finished(ctx context.Context, scope Scope, filter Filter, limit int) Result {
	s := f.newSearch(ctx, scope)
	var found []*Job
	var strays []Event // They may belong to older jobs.
	first := s.records.Stream.First()
	for next, more := s.records.Stream.Next, true; more && next > first && len(found) < limit; {
		one := span{next - min(next-first, finishedSpanEvents), next}
		var events []Event
		events, more = s.read(one, filter.mayMatch)
		var jobs []*Job
		jobs, strays = assemble(append(events, strays[:min(len(strays), eventsMax)]...), nil)
		jobs = slices.DeleteFunc(jobs, func(j *Job) bool { return j.End == nil || filter.Failed && !j.Failed })
		slices.SortFunc(jobs, func(a, b *Job) int { return cmp.Compare(b.End.Record.Offset, a.End.Record.Offset) })
		found, next = append(found, jobs...), one.first
	}
	s.addRecordGaps()
	return Result{Jobs: found[:min(len(found), limit)], Gaps: s.describeGaps(), SinceMillis: s.records.SinceMillis()}
}

// EventPage is a part of the events, oldest first.
type EventPage struct {
	Events []Event
	Next   RecordID // the position at which to continue
	More   bool     // false at the end of the records
	Missed bool     // events at the requested position have been deleted
}

// Events returns up to limit events from a position on, or fewer if their texts are long. It starts
// at the oldest event if from is the zero value, or if its event has been deleted.
func (f *Finder) Events(ctx context.Context, scope Scope, from RecordID, limit int) (page EventPage, err error) {
	s := f.newSearch(ctx, scope)
	v := &s.records.Stream
	start := v.First()
	if from.Stream == s.series {
		start = max(from.Offset, start)
	}
	if start > v.Next {
		return page, ErrNoRecord
	}
	page.Next = RecordID{s.series, start}
	page.Missed = from != RecordID{} && from != page.Next
	if start >= v.Next {
		return page, nil
	}
	textBytes, isFull := 0, false
	err = f.scan(ctx, v.Serial, span{start, v.Next}, func(r *stream.Record, e *job.Event) bool {
		if s.isVisible(r, e) {
			page.Events = append(page.Events, copyEvent(s.series, r, e))
			textBytes += len(e.Text)
		}
		page.Next.Offset = r.Next()
		isFull = len(page.Events) >= limit || textBytes >= longTextsBytesMax
		return !isFull
	})
	switch {
	case err == nil && !isFull: // A recovery may have lost the last offsets.
		page.Next.Offset = v.Next
	case page.Next.Offset > start || errors.Is(err, segment.ErrGone):
		err = nil // The next call reports an error that remains.
	}
	page.More = page.Next.Offset < v.Next
	return page, err
}

// ErrNoRecord reports that a record does not exist, or that the user may not see it.
var ErrNoRecord = errors.New("there is no such record of a job; it may be too old")

// Message returns the event with which a job ended, and a copy of the job's message if that was
// kept.
func (f *Finder) Message(ctx context.Context, scope Scope, id RecordID) (end Event, c store.Content, err error) {
	s := f.newSearch(ctx, scope)
	if id.Stream == 0 || id.Stream != s.series || id.Offset >= s.records.Stream.Next {
		return end, c, ErrNoRecord
	}
	err = f.scan(ctx, s.records.Stream.Serial, span{id.Offset, id.Offset + 1}, func(r *stream.Record, e *job.Event) bool {
		if e.Kind == job.KindEnd && s.isVisible(r, e) {
			end = copyEvent(id.Stream, r, e)
			c.Exchange, c.RoutingKey = slices.Clone(e.Exchange), slices.Clone(e.RoutingKey)
			c.Properties, c.Body = slices.Clone(e.Properties), slices.Clone(e.Body)
		}
		return false
	})
	if errors.Is(err, segment.ErrGone) || err == nil && end.Kind == 0 {
		err = ErrNoRecord
	}
	return end, c, err
}
