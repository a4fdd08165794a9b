package jobs

import (
	"context"
	"fmt"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// scan calls visit for the events in a span, until it returns false. Its arguments are valid only
// during the call. The error is that of ctx or segment.ErrGone, or wraps segment.ErrDamaged.
func (f *Finder) scan(ctx context.Context, serial uint64, s span, visit func(*stream.Record, *job.Event) bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	reader := cursor.At(f.node.ReadStream, serial, stream.Position{Offset: s.first}, cursor.Options{})
	defer reader.Release()
	reader.StopAt(s.next)
	var event job.Event
	for {
		e, err := reader.Next(ctx)
		if e == nil {
			return err
		}
		if e.Gap != cursor.NoGap {
			continue
		}
		if err := event.Decode(e.Body); err != nil {
			return fmt.Errorf("%w: %w", segment.ErrDamaged, err)
		}
		if !visit(&e.Record, &event) {
			return nil
		}
	}
}

// Event is a copy of a job.Event, without its message. Times are Unix milliseconds.
type Event struct {
	Record   RecordID
	AtMillis int64
	Kind     job.Kind
	Outcome  job.Outcome
	Flags    job.Flags

	Subject
	Attempt   int
	RunMillis int64
	Count     int // the jobs of a job.KindBulk event, or else the size of the body

	User, Worker, Text, Reason, To string
	NextPlace                      store.ID // of the message in the queue To, or zero
}

// IsFailure reports whether the event is a failed attempt, or the end to which a failure has led.
func (e *Event) IsFailure() bool {
	return e.Flags.Has(job.Failed) || e.Reason == "rejected" || e.Reason == "delivery_limit"
}

// Subject describes a job in one queue. A job that is dead-lettered or moved is another subject
// in its next queue.
type Subject struct {
	Queue string
	Place store.ID

	MessageID, CorrelationID, TaskID, SQSID string
	Type, Key                               string
	Trace                                   job.TraceID
	EnqueuedMillis                          int64 // approximate; see fsm.MessageView.SinceMillis
}

func subjectOf(queue string, place store.ID, id *job.Identity) Subject {
	return Subject{
		Queue: queue, Place: place, MessageID: string(id.MessageID), CorrelationID: string(id.CorrelationID),
		TaskID: string(id.TaskID), SQSID: string(id.SQSID), Type: string(id.Type), Trace: id.Trace(),
	}
}

func (s *Subject) ids() []string { return []string{s.MessageID, s.CorrelationID, s.TaskID, s.SQSID} }

func copyEvent(series uint64, r *stream.Record, e *job.Event) Event {
	subject := subjectOf(string(e.Queue), e.Place(), &e.Identity)
	subject.Key, subject.EnqueuedMillis = string(e.Key), r.TimeMillis-int64(e.AgeMillis)
	return Event{
		Record: RecordID{series, r.Offset}, AtMillis: r.TimeMillis, Kind: e.Kind, Outcome: e.Outcome, Flags: e.Flags,
		Subject: subject, Attempt: int(e.Attempt), RunMillis: int64(e.RunMillis), Count: int(e.Count),
		User: string(e.User), Worker: string(e.Worker), Text: string(e.Text), Reason: string(e.Reason), To: string(e.To),
		NextPlace: e.NextPlace(),
	}
}

// RecordID identifies an event on every node. It is never reused. Stream comes from
// fsm.State.JobRecordSeries.
type RecordID struct{ Stream, Offset uint64 }

// String returns the form that ParseRecordID reads.
func (id RecordID) String() string { return fmt.Sprintf("%d.%d", id.Stream, id.Offset) }

// ParseRecordID parses the result of RecordID.String.
func ParseRecordID(text string) (id RecordID, ok bool) {
	_, err := fmt.Sscanf(text, "%d.%d", &id.Stream, &id.Offset)
	return id, err == nil && id.String() == text
}
