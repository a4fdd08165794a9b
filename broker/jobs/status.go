package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
)

// Status is what an application needs to know about one job. All front ends return it as JSON.
type Status struct {
	ID    string `json:"id"`
	Queue string `json:"queue"`
	Type  string `json:"type,omitempty"`
	State State  `json:"state"`
	// Finished is set if the job has ended, so that it will not run again by itself.
	Finished bool `json:"finished"`
	// Attempt is the number of the attempt that is running, or else of the last one, or 0.
	Attempt int `json:"attempt"`

	Progress   string `json:"progress,omitempty"`
	Error      string `json:"error,omitempty"`       // the first line of the last error
	StackTrace string `json:"stack_trace,omitempty"` // its other lines
	ErrorCut   bool   `json:"error_cut,omitempty"`
	Result     string `json:"result,omitempty"`
	ResultCut  bool   `json:"result_cut,omitempty"`

	Reason     string `json:"reason,omitempty"`      // why it is dead, or was dropped
	WentTo     string `json:"went_to,omitempty"`     // the queue to which it was moved or dead-lettered
	ReplacedBy string `json:"replaced_by,omitempty"` // an ID of the job that has replaced it

	// Records is set if the queue keeps job records. Without them, nothing is known about a job
	// that has left the broker.
	Records bool   `json:"records"`
	Note    string `json:"note,omitempty"` // says why something is not known
}

// StatusError says why a request for a Status has failed. AMQP returns it as JSON.
type StatusError struct {
	Code StatusCode `json:"error"`
	Text string     `json:"reason"`
}

func (e *StatusError) Error() string { return e.Text }

// StatusCode identifies the kind of a StatusError for programs.
type StatusCode string

// These are the kinds of errors. A request can be repeated after the last two.
const (
	StatusInvalid     StatusCode = "bad_request"
	StatusRefused     StatusCode = "not_authorised" // as the rest of the HTTP API spells it
	StatusNoQueue     StatusCode = "queue_not_found"
	StatusNoJob       StatusCode = "job_not_found"
	StatusBusy        StatusCode = "too_many_requests"
	StatusUnavailable StatusCode = "unavailable"
)

const (
	// StatusWaitMax is the longest time for which a request can wait for its job's end.
	StatusWaitMax = time.Minute
	// lookupTimeout limits one lookup, including its read barrier.
	lookupTimeout = 10 * time.Second
)

const noteNoRecords = "This queue keeps no job records, so the broker cannot wait for a job, or say how one has ended. " +
	"Run triagemq job keep to turn them on."

// errRestoring reports that a snapshot is replacing the state.
var errRestoring = &StatusError{StatusUnavailable, "this node is loading a snapshot; try again, or use another node"}

// RefusalOf translates a refusal of the state machine.
func RefusalOf(code fsm.Code, text string) *StatusError {
	switch code {
	case fsm.AccessRefused:
		return &StatusError{StatusRefused, text}
	case fsm.NotFound:
		return &StatusError{StatusNoQueue, text}
	}
	return &StatusError{StatusInvalid, text}
}

// query names the job that a request asks for.
type query struct {
	Scope
	queue, id string
}

// RunStatus does the background work for Status until ctx ends. Requests that are still waiting
// then fail.
func (f *Finder) RunStatus(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { repeat(ctx, f.locator.maintain) })
	wg.Go(func() { repeat(ctx, f.maintainTables) })
	f.watchRecords(ctx)
	wg.Wait()
}

func repeat(ctx context.Context, maintain func(context.Context, time.Time)) {
	ticker := time.NewTicker(indexInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			maintain(ctx, now)
		}
	}
}

// StatusBytes returns the memory that the indexes for Status use.
func (f *Finder) StatusBytes() int {
	total := f.locator.sizeBytes()
	for _, t := range f.tables.inUse(time.Now()) {
		total += int(t.sizeBytes.Load())
	}
	return total
}

// Status describes the job with an ID in a queue. The answer includes everything that was confirmed
// before the call. If wait is positive and the queue keeps records, Status returns when the job has
// ended or that time has passed. The error is that of ctx, or a *StatusError.
func (f *Finder) Status(ctx context.Context, scope Scope, queue, id string, wait time.Duration) (Status, error) {
	switch {
	case queue == "" || id == "":
		return Status{}, &StatusError{StatusInvalid, "the request needs the job's queue and its ID"}
	case strings.ContainsAny(queue, "\r\n"):
		return Status{}, &StatusError{StatusInvalid, "the name of a queue cannot have a line break"}
	case wait < 0 || wait > StatusWaitMax:
		return Status{}, &StatusError{StatusInvalid, fmt.Sprintf("the wait must be from 0 to %d seconds", StatusWaitMax/time.Second)}
	}
	q := &query{Scope: scope, queue: queue, id: string(job.CutName([]byte(id)))}
	status, seen, err := f.lookUp(ctx, q)
	if err == nil && wait > 0 && status.Records && !status.Finished {
		status, err = f.awaitEnd(ctx, q, status, seen.records.Stream.Next, wait)
	}
	if ctx.Err() != nil {
		return Status{}, ctx.Err()
	}
	return status, err
}

// lookUp returns a job's status after a read barrier. The error is a *StatusError.
func (f *Finder) lookUp(ctx context.Context, q *query) (Status, sighting, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if err := f.node.ReadBarrier(ctx); err != nil {
		return Status{}, sighting{}, &StatusError{StatusUnavailable, "this node cannot reach the leader; try again, or use another node"}
	}
	seen, err := f.locator.locate(ctx, q)
	if err != nil {
		return Status{}, seen, asStatusError(err)
	}
	status, err := f.describe(ctx, q, &seen)
	return status, seen, err
}

func asStatusError(err error) *StatusError {
	if known, ok := errors.AsType[*StatusError](err); ok {
		return known
	}
	return &StatusError{StatusUnavailable, "the lookup timed out; try again"}
}

// describe completes a sighting with the job's records.
func (f *Finder) describe(ctx context.Context, q *query, seen *sighting) (Status, error) {
	s := f.searchAt(ctx, q, seen)
	j := s.join(q.id, seen.job)
	if err := s.checkRead(seen); err != nil {
		return Status{}, err
	}
	status := Status{ID: q.id, Queue: q.queue, State: Unknown, Records: seen.recorded}
	if !seen.recorded {
		status.Note = noteNoRecords
	}
	switch {
	case j != nil:
		status.fill(j)
		seen.end = j.End
	case seen.recorded:
		return Status{}, &StatusError{StatusNoJob, s.explainMissing(q)}
	}
	return status, nil
}

// searchAt returns a search of the records as they were at a sighting.
func (f *Finder) searchAt(ctx context.Context, q *query, seen *sighting) *search {
	return &search{
		Finder: f, Scope: q.Scope, ctx: ctx, queue: q.queue, nowMillis: f.node.ClusterMillis(),
		records: seen.records, series: seen.series, readable: map[string]bool{q.queue: true},
	}
}

// checkRead returns an error if the search may have missed events of the job.
func (s *search) checkRead(seen *sighting) error {
	var isReplaced bool
	s.node.View(func(state *fsm.State) { isReplaced = seen.state.Value() != state })
	_, isDamaged := s.gaps[GapDamaged]
	switch {
	case s.ctx.Err() != nil:
		return asStatusError(s.ctx.Err())
	case isReplaced:
		return errRestoring
	case isDamaged && seen.job == nil:
		return &StatusError{StatusUnavailable, "some job records are corrupt on this node; use another node"}
	}
	return nil
}

func (s *search) explainMissing(q *query) string {
	text := fmt.Sprintf("Queue '%s' has no job with the ID '%s', and no record of one.", q.queue, q.id)
	s.addRecordGaps()
	for _, gap := range s.describeGaps() {
		text += " " + gap.Text
	}
	return text
}

// join returns the job that answers a request, or nil. queued is the job that the locator has
// found, or nil.
func (s *search) join(id string, queued *Job) *Job {
	switch {
	case queued == nil:
		return s.latestRecorded(id)
	case queued.Deliveries == len(queued.Attempts): // No attempt has ended yet.
		queued.finish()
		return queued
	case queued.Queue == s.queue:
		jobs, _ := assemble(s.eventsOfOne(id, queued), []*Job{queued})
		return jobs[len(jobs)-1]
	}
	// It has failed and is in another queue, where its message has only the summary of the error.
	queued.finish()
	if j := s.latestRecorded(id); j != nil && j.State == DeadLettered {
		queued.Error, queued.StackTrace, queued.ErrorCut = j.Error, j.StackTrace, j.ErrorCut
	}
	return queued
}

// latestRecorded returns the job with an ID that has the latest event, or nil.
func (s *search) latestRecorded(id string) *Job {
	jobs, _ := assemble(s.eventsOfOne(id, nil), nil)
	if len(jobs) == 0 {
		return nil
	}
	j := jobs[len(jobs)-1]
	if j.State == Unknown {
		j.explainAbsence(s.findBulk())
	}
	return j
}

// eventsOfOne returns the events of one job with an ID. That is queued, or if it is nil, the job
// with the latest event. A dropped duplicate is chosen only if there is no other job. It reads from
// the newest event back to the job's first attempt.
func (s *search) eventsOfOne(id string, queued *Job) (events []Event) {
	var chosen *Subject
	if queued != nil {
		chosen = &queued.Subject
	}
	var duplicate []Event
	isComplete := false
	for one := range s.spansOfJob(id) {
		found, more := s.read(one, func(e *job.Event) bool { return hasStatusID(&e.Identity, id) })
		for _, e := range slices.Backward(found) {
			switch {
			case e.Outcome == job.Duplicate && len(duplicate) == 0:
				duplicate = []Event{e}
			case e.Outcome == job.Duplicate:
			case e.Kind == job.KindReport && len(events) < statusEventsMax:
				events = append(events, e)
			case e.Kind != job.KindReport && (chosen == nil || chosen.Place == e.Place):
				chosen, events = &e.Subject, append(events, e)
				isComplete = e.isFirstOfJob() || len(events) > statusEventsMax
			}
			if isComplete {
				return withoutOtherReports(events, chosen)
			}
		}
		if !more {
			break
		}
	}
	if chosen == nil {
		return duplicate
	}
	return withoutOtherReports(events, chosen)
}

// statusEventsMax limits the events that are kept for one Status. Each may have a long text.
const statusEventsMax = 100

// isFirstOfJob reports whether a job can have no event before this one.
func (e *Event) isFirstOfJob() bool {
	endsAttempt := e.Kind == job.KindAttempt || e.Outcome == job.Acked || e.Outcome == job.AutoAcked
	return e.Attempt == 0 || e.Attempt == 1 && endsAttempt
}

// withoutOtherReports removes the reports that name the message of another job.
func withoutOtherReports(events []Event, chosen *Subject) []Event {
	return slices.DeleteFunc(events, func(e Event) bool { return e.Place.Index != 0 && e.Place != chosen.Place })
}

// fill copies what is known about a job.
func (status *Status) fill(j *Job) {
	status.Type, status.State, status.Attempt, status.Reason = j.Type, j.State, j.AttemptCount, j.Reason
	status.Finished = j.End != nil || j.State == Dead || j.State == Unknown
	status.Result, status.ResultCut = j.Result, j.ResultCut
	status.Error, status.StackTrace, status.ErrorCut = j.Error, j.StackTrace, j.ErrorCut
	if len(j.Attempts) > 0 {
		status.Progress = j.Attempts[len(j.Attempts)-1].Progress
	}
	switch {
	case j.State == Unknown:
		status.Note = noteUnrecordedEnd
	case j.State == Dead && j.Queue != status.Queue:
		status.WentTo = j.Queue
	case j.State == Duplicate && j.Reason == job.ReasonCanceled:
		status.State = Canceled
	case j.State == Replaced:
		status.ReplacedBy = j.End.Text
	case j.State == Moved, j.State == DeadLettered:
		status.WentTo = j.End.To
	}
	if j.State == DeadLettered && (j.Failed || j.End.To == fsm.DeadQueue) {
		status.State = Dead
	}
}

const noteUnrecordedEnd = "The job has left its queue, but its end was not recorded."
