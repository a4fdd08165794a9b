package amqp

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

func (*fakeBroker) JobFinder() *jobs.Finder { return nil }

func (*fakeBroker) DescribeJobQueue(context.Context, broker.Principal, string, content.Table) (fsm.JobQueue, error) {
	return fsm.JobQueue{}, broker.ErrNotAccepting
}

func (*fakeBroker) SaveJobSchedules(context.Context, broker.Principal, string, *broker.JobSchedules) (broker.ScheduleChanges, error) {
	return broker.ScheduleChanges{}, broker.ErrNotAccepting
}

// asker is a channel that asks questions of a real node, whose queue "q" keeps job records.
type asker struct {
	*amqp091.Channel
	t       *testing.T
	node    *broker.Node
	server  *Server
	answers <-chan amqp091.Delivery
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newAsker(t *testing.T) *asker {
	a := &asker{t: t, node: newNode(t)}
	_, err := a.node.Operate(t.Context(), func(ref command.Ref) command.Command {
		return &command.KeepJobs{Ref: ref, VHost: "/", JobKeeping: command.JobKeeping{ForMillis: 3600_000}}
	})
	must(t, err)
	a.server = serve(t, ForNode(a.node), testConfig())
	a.Channel = openChannel(t, connect(t, a.server))
	must(t, a.Confirm(false))
	_, err = a.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	a.answers, err = a.Consume(directReplyTo, "answers", true, false, false, false, nil)
	must(t, err)
	return a
}

// send publishes a message, and reports whether it was acked.
func (a *asker) send(exchange, key string, m amqp091.Publishing) bool {
	a.t.Helper()
	confirm, err := a.PublishWithDeferredConfirm(exchange, key, false, false, m)
	must(a.t, err)
	ctx, cancel := context.WithTimeout(a.t.Context(), waitMax)
	defer cancel()
	acked, err := confirm.WaitContext(ctx)
	must(a.t, err)
	return acked
}

func (a *asker) ask(queue, correlationID string, headers amqp091.Table) {
	a.t.Helper()
	m := amqp091.Publishing{ReplyTo: directReplyTo, CorrelationId: correlationID, Headers: headers, Body: []byte("ignored")}
	if !a.send(statusExchange, queue, m) {
		a.t.Fatal("the question was nacked")
	}
}

func (a *asker) wantAnswer(correlationID, answerType, part string) {
	a.t.Helper()
	got := receive(a.t, a.answers, "an answer")
	if got.CorrelationId != correlationID || got.Type != answerType || !json.Valid(got.Body) || !strings.Contains(string(got.Body), part) {
		a.t.Fatalf("answer = %s %s %s, want %s %s with %s", got.CorrelationId, got.Type, got.Body, correlationID, answerType, part)
	}
}

func (a *asker) awaitWaiting(count int) {
	a.t.Helper()
	deadline := time.Now().Add(waitMax)
	for poll := time.Tick(time.Millisecond); a.node.JobFinder().Waiting() != count; <-poll {
		if time.Now().After(deadline) {
			a.t.Fatalf("%d requests are waiting, want %d", a.node.JobFinder().Waiting(), count)
		}
	}
}

func TestWaitingQuestionDoesNotBlockItsChannel(t *testing.T) {
	a := newAsker(t)
	a.send("", "q", amqp091.Publishing{MessageId: "7"})
	a.ask("q", "waits", amqp091.Table{headerJobID: "7", headerJobWait: 60_000})
	a.ask("q", "expires", amqp091.Table{headerJobID: 7, headerJobWait: "1"})
	a.wantAnswer("expires", statusExchange, `{"id":"7","queue":"q","state":"ready","finished":false,"attempt":0,"records":true}`)
	a.awaitWaiting(1)
	d, _, err := a.Get("q", false)
	must(t, err)
	a.send(command.ReportExchange, strconv.FormatUint(d.DeliveryTag, 10), amqp091.Publishing{Body: []byte("done")})
	must(t, d.Ack(false))
	a.wantAnswer("waits", statusExchange, `"state":"succeeded","finished":true,"attempt":1,"result":"done"`)
}

func TestRefusedQuestionLeavesItsChannelOpen(t *testing.T) {
	a := newAsker(t)
	for _, wait := range []any{"soon", -1, 60_001, int64(1) << 62} {
		a.ask("q", "c", amqp091.Table{headerJobID: "a", headerJobWait: wait})
		a.wantAnswer("c", typeRefusal, `{"error":"bad_request","reason":"x-job-wait must be`)
	}
	a.ask("q", "c", nil)
	a.wantAnswer("c", typeRefusal, `"bad_request"`)
	a.ask("typo", "c", amqp091.Table{headerJobID: "a"})
	a.wantAnswer("c", typeRefusal, `"queue_not_found"`)
	a.ask("q", "", amqp091.Table{headerJobID: "a"})
	a.wantAnswer("", typeRefusal, `"job_not_found"`)

	a.server.questions.Add(questionsMax)
	a.ask("q", "c", amqp091.Table{headerJobID: "a"})
	a.wantAnswer("c", typeRefusal, `"too_many_requests"`)
	if left := a.server.questions.Add(-questionsMax); left != 0 {
		t.Errorf("%d questions are still counted", left)
	}
}

func TestQuestionNeedsAConsumerForItsAnswer(t *testing.T) {
	a := newAsker(t)
	returns := a.NotifyReturn(make(chan amqp091.Return, 1))
	wantReturned := func(replyTo string) {
		t.Helper()
		if a.send(nodesExchange, "", amqp091.Publishing{ReplyTo: replyTo}) {
			t.Fatal("the question was acked")
		}
		if got := receive(t, returns, "a return").ReplyText; !strings.Contains(got, "consume from amq.rabbitmq.reply-to") {
			t.Errorf("reason = %q", got)
		}
	}
	wantReturned("q")
	a.send("", "q", amqp091.Publishing{MessageId: "a"})
	a.ask("q", "c", amqp091.Table{headerJobID: "a", headerJobWait: 60_000})
	a.awaitWaiting(1)
	must(t, a.Cancel("answers", false))
	a.awaitWaiting(0)
	wantReturned(directReplyTo)
	must(t, a.ExchangeDeclarePassive(statusExchange, "direct", false, false, false, false, nil))
}

func TestNodesAreListedWhilePublishersAreBlocked(t *testing.T) {
	frames := (&wire.BasicConsume{Queue: directReplyTo, NoAck: true, NoWait: true}).AppendFrame(nil, 1)
	frames = (&wire.BasicPublish{Exchange: []byte(nodesExchange)}).AppendFrame(frames, 1)
	properties := content.Properties{Has: content.HasReplyTo, ReplyTo: directReplyTo}
	p, session, _ := openFake(t, testConfig(), capableClient)
	session.mu.Lock()
	session.publishGate = make(chan struct{})
	session.mu.Unlock()
	p.send(wire.AppendContent(frames, 1, 131072, properties.Append(nil), nil))
	p.frames(wire.IDBasicDeliver)
	for _, want := range []string{nodesExchange, `{"nodes":["10.0.0.1:5672","` + strings.Repeat("x", 255) + `","10.0.0.2:5672"],"job_headers":true}`} {
		f, err := p.next()
		if err != nil || !strings.Contains(string(f.Payload), want) {
			t.Fatalf("frame = %q, %v, want %s", f.Payload, err, want)
		}
	}
}

func TestAnswerHasLongTexts(t *testing.T) {
	a := newAsker(t)
	run := func(id, text string, failed bool) {
		a.send("", "q", amqp091.Publishing{MessageId: id})
		d, _, err := a.Get("q", false)
		must(t, err)
		report := amqp091.Publishing{Body: []byte(text), Headers: amqp091.Table{headerJobFailed: failed}}
		a.send(command.ReportExchange, strconv.FormatUint(d.DeliveryTag, 10), report)
		must(t, d.Ack(false))
		a.ask("q", id, amqp091.Table{headerJobID: id, headerJobWait: 60_000})
	}
	whole := strings.Repeat("x", 16<<10)
	run("whole", whole, false)
	a.wantAnswer("whole", statusExchange, `"result":"`+whole+`","records"`)
	run("cut", whole+"y", false)
	a.wantAnswer("cut", statusExchange, `…","result_cut":true`)
	run("failed", "no such user\n"+whole, true)
	a.wantAnswer("failed", statusExchange, `"state":"failed","finished":true,"attempt":1,"error":"no such user","stack_trace":"xxx`)
}
