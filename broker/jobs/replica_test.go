package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const dayMillis = 24 * 3600 * 1000

var (
	origin  = command.Origin{Node: "n1", Boot: 1}
	session = command.Ref{Conn: 1}
	channel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	asAdmin = Scope{VHost: "/", User: "admin"}
)

// replica is a real state machine with real segment files, and a Finder for them. It implements
// Node for one goroutine.
type replica struct {
	*Finder
	t         testing.TB
	dir       string
	state     *fsm.State
	segments  *segment.Store
	seq       uint64
	nowMillis int64
	handle    command.Handle // of the last lease
	reads     int            // calls of ReadStream
	inWalk    func()         // called after each message of a walk, or nil
	inRead    func()         // called after a reader has been opened, or nil
}

// newReplica returns a replica whose clock is an hour behind. It keeps jobs for a day, and has the
// queue "q", which dead-letters to "dlq".
func newReplica(t testing.TB) *replica {
	r := &replica{t: t, dir: t.TempDir(), nowMillis: time.Now().Add(-time.Hour).UnixMilli()}
	r.segments = segment.New(segment.Config{
		Dir: r.dir, ReadBytes: 16 << 20, Peers: noPeers{}, Logger: hclog.NewNullLogger(),
		NameOf: func(uint64) (string, string) { return "/", fsm.JobStream }, Fatal: func(err error) { t.Error(err) },
	})
	t.Cleanup(r.segments.Close)
	r.state, r.Finder = fsm.New(fsm.Options{Streams: r.segments, Sink: r}), NewFinder(r)
	r.state.SetLocal(origin)
	r.applyItems(command.AppendFeatureLevel(nil, feature.Level5), command.AppendOriginOpen(nil, origin))
	deadLetters := content.Table{{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "dlq"}}
	r.apply(&command.InitUsers{Name: "admin"}, &command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis}},
		&command.OpenSession{Ref: session, VHost: "/", User: "admin", Name: "mailer"}, &command.OpenChannel{Ref: channel},
		&command.DeclareQueue{Ref: channel, Name: "q", Durable: true, Arguments: deadLetters.Append(nil)},
		&command.DeclareQueue{Ref: channel, Name: "dlq", Durable: true})
	return r
}

type noPeers struct{}

func (noPeers) Nodes() []string { return nil }

func (noPeers) ReadPart(context.Context, string, segment.Part) ([]byte, error) { return nil, nil }

// Emit implements fsm.Sink.
func (r *replica) Emit(e *fsm.Effect) {
	if e.Kind == fsm.Leased {
		r.handle = e.Lease.Handle
	}
	if e.Code != fsm.OK {
		r.t.Errorf("%v was refused: %s", e.Command, e.Text)
	}
}

func (r *replica) View(f func(s *fsm.State)) { f(r.state) }

func (r *replica) ClusterMillis() int64 { return time.Now().UnixMilli() }

func (r *replica) WalkMessages(
	ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool,
) (fsm.MessagePosition, bool) {
	exists, more := true, true
	for exists && more && !from.AtEnd() && ctx.Err() == nil {
		from, exists = r.state.WalkMessages(queue, from, 1, func(m *fsm.MessageView) bool {
			more = f(m)
			return more
		})
		if r.inWalk != nil {
			r.inWalk()
		}
	}
	return from, exists
}

func (r *replica) SweepMessages(
	ctx context.Context, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(m *fsm.MessageView) bool,
) (atEnd, exists bool) {
	exists, more := true, true
	for exists && more && !atEnd && ctx.Err() == nil {
		atEnd, exists = r.state.SweepMessages(queue, &sweep, 1, func(m *fsm.MessageView) bool {
			more = f(m)
			return more
		})
		if r.inWalk != nil {
			r.inWalk()
		}
	}
	return atEnd, exists
}

func (r *replica) ReadStream(serial uint64, from stream.Position) (*segment.Reader, error) {
	r.reads++
	if r.inRead != nil {
		defer r.inRead()
	}
	return r.segments.Read(serial, from)
}

func (r *replica) applyItems(items ...[]byte) {
	r.state.Apply(r.state.Applied()+1, command.AppendEntry(nil, r.nowMillis, items))
}

// apply applies the commands as one entry, 10 ms after the last one.
func (r *replica) apply(commands ...command.Command) {
	var b []byte
	for _, c := range commands {
		b = c.Append(b)
	}
	r.seq++
	r.nowMillis += 10
	r.applyItems(command.AppendBatch(nil, origin, r.seq, b))
}

// each applies each command in an entry of its own.
func (r *replica) each(commands ...command.Command) {
	for _, c := range commands {
		r.apply(c)
	}
}

func publish(p content.Properties) *command.Publish {
	return &command.Publish{Ref: channel, RoutingKey: []byte("q"), Properties: p.Append(nil), Body: []byte("body")}
}

func publishID(id string) *command.Publish {
	return publish(content.Properties{Has: content.HasMessageID | content.HasType, MessageID: id, Type: "email"})
}

func publishTask(id string) *command.Publish {
	headers := content.Table{{Name: "task", Value: "mail.send"}, {Name: "id", Value: id}}
	return publish(content.Properties{Has: content.HasHeaders | content.HasMessageID, Headers: headers, MessageID: "message-" + id})
}

// publishOrder publishes a job with the correlation ID "order".
func publishOrder(id string) *command.Publish {
	return publish(content.Properties{Has: content.HasMessageID | content.HasCorrelationID, MessageID: id, CorrelationID: "order"})
}

var keepBodies = &command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis, Bodies: true}}

var (
	purge  = &command.PurgeQueue{Ref: channel, Name: "q"}
	get    = &command.Get{Ref: channel, Queue: "q"}
	ack    = &command.Ack{Ref: channel, Multiple: true}
	reject = &command.NackBecause{Ref: channel, Multiple: true, Reason: "no such user"}
)

func retry(reason string, pauseMillis uint32) command.Command {
	return &command.NackBecause{Ref: channel, Multiple: true, Requeue: true, Reason: reason, PauseMillis: pauseMillis}
}

func reportByID(id, text string, failed bool) command.Command {
	return &command.Report{Ref: channel, Reported: command.Reported{JobID: id, Queue: "q", Text: text, Failed: failed}}
}

// loseLease receives the next job of "q", and lets its lease run out.
func (r *replica) loseLease() {
	r.apply(&command.Receive{Ref: session, Queue: "q", Messages: 1, VisibilityMillis: 1000})
	r.nowMillis += 2000
	r.applyItems(command.AppendTick(nil))
}

// reportOnLease reports a failure with the handle of the last lease.
func (r *replica) reportOnLease(text string) {
	r.apply(&command.ReportRequest{Ref: session, Handle: r.handle, Reported: command.Reported{Queue: "q", Text: text, Failed: true}})
}

func jobID(number int) string { return fmt.Sprintf("3f2b8c1e-7d4a-4e6f-9a0b-%012d", number) }

// runMany acknowledges the jobs with the numbers from first up to but not including next.
func (r *replica) runMany(first, next int) {
	for ; first < next; first += 1000 {
		var commands []command.Command
		for i := first; i < min(first+1000, next); i++ {
			commands = append(commands, publishID(jobID(i)), get, ack)
		}
		r.apply(commands...)
	}
}

func (r *replica) find(id string) Result { return r.Find(r.t.Context(), asAdmin, id) }

// wantJobs compares jobs with summaries of the form "queue state attempts error/result".
func wantJobs(t testing.TB, result Result, want ...string) {
	t.Helper()
	var got []string
	for _, j := range result.Jobs {
		if j.State == Failed && j.Result != "" {
			t.Errorf("a failed job has the result %q", j.Result)
		}
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %d %s", j.Queue, j.State, len(j.Attempts), j.Error+j.Result)))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("jobs = %q, want %q", got, want)
	}
}

func wantGaps(t testing.TB, result Result, want ...GapCode) {
	t.Helper()
	var got []GapCode
	for _, gap := range result.Gaps {
		got = append(got, gap.Code)
	}
	if !slices.Equal(got, want) {
		t.Errorf("gaps = %v, want %v", result.Gaps, want)
	}
}
