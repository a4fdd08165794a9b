package library

import (
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// portableValue has each kind of value that all languages must carry unchanged.
const portableValue = `{"text":"é€😀\n\"<","largest":9007199254740991,"list":[-1,0.5,true,null],"empty":{}}`

const hourMillis = 3_600_000

// envelope also checks that a job is stored before any worker has created its queue.
func envelope(s *scene) {
	d, args := s.start(), `{"value":`+portableValue+`}`
	id := d.enqueue(newJob(s.queue, "echo", args))
	got := s.get(s.channel())
	expectEqual(s.T, "type", got.Type, "echo")
	expectEqual(s.T, "message_id", got.MessageId, id)
	expectEqual(s.T, "content_type", got.ContentType, "application/json")
	expectEqual(s.T, "delivery_mode", got.DeliveryMode, amqp.Persistent)
	s.expectJSON("the body", string(got.Body), args)
	s.declare(amqp.Table{"x-queue-type": "quorum"}) // All libraries must create the same queue.

	if d.enqueue(newJob(s.queue, "hold", `{}`)) == id {
		s.Errorf("two jobs have the ID %s", id)
	}
	s.expectJSON("the body without arguments", string(s.get(s.channel()).Body), `{}`)
}

func invalidJobs(s *scene) {
	s.declare(nil)
	d := s.start()
	for _, r := range []Request{
		{Op: "enqueue", Queue: s.queue, Type: "echo", NaN: true},
		newJob(s.queue, "echo", `{"value":9007199254740992}`),
		newJob(s.queue, "echo", `{"value":[{"nested":-9007199254740993}]}`),
		newEcho(s.queue, 0, Options{DebounceID: "d"}),
		newEcho(s.queue, 0, Options{DebounceForMillis: 1}),
		newEcho(s.queue, 0, Options{DebounceID: "d", DebounceForMillis: 1, UniqueKey: "u"}),
		newEcho(s.queue, 0, Options{IdempotencyKey: strings.Repeat("k", 256)}),
	} {
		d.expectOutcome(d.send(r), NotSent)
	}
	d.enqueue(newEcho(s.queue, 1, Options{}))
	s.expectValues(1)
}

func fullQueue(s *scene) {
	s.declare(amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	d := s.start()
	d.enqueue(newEcho(s.queue, 1, Options{}))
	refusal := d.expectOutcome(d.send(newEcho(s.queue, 2, Options{})), Refused)
	if !strings.Contains(refusal.Error, s.queue) {
		s.Errorf("the error %q lacks the broker's reason, which names the queue", refusal.Error)
	}
	s.expectValues(1)
}

func plainOptions(s *scene) {
	options := Options{ID: "chosen", Priority: 200, ExpiryMillis: hourMillis, Headers: map[string]string{"tenant": "acme"}}
	expectEqual(s.T, "the ID", s.start().enqueue(newEcho(s.queue, 1, options)), "chosen")
	got := s.get(s.channel())
	expectEqual(s.T, "message_id", got.MessageId, "chosen")
	expectEqual(s.T, "priority", got.Priority, 200)
	expectEqual(s.T, "expiration", got.Expiration, "3600000")
	expectEqual(s.T, "the header tenant", got.Headers["tenant"], "acme")
}

func runLater(s *scene) {
	d := s.start()
	for _, options := range []Options{{RunInMillis: hourMillis}, {RunAt: time.Now().Add(time.Hour).Format(time.RFC3339)}} {
		s.awaitState(d.enqueue(newEcho(s.queue, 1, options)), "scheduled")
	}
	soon := d.enqueue(newEcho(s.queue, 2, Options{RunInMillis: 100}))
	expectEqual(s.T, "the job that is due", s.get(s.channel()).MessageId, soon)
}

func idempotencyKey(s *scene) {
	first := s.start().enqueue(newEcho(s.queue, 1, Options{IdempotencyKey: "order-1"}))
	s.expectValues(1)
	d := s.start()
	expectEqual(s.T, "the ID from a repeated call", d.enqueue(newEcho(s.queue, 1, Options{IdempotencyKey: "order-1"})), first)
	d.enqueue(newEcho(s.queue, 2, Options{IdempotencyKey: "order-2"}))
	s.expectValues(2)
}

func uniqueKey(s *scene) {
	d := s.start()
	d.enqueue(newEcho(s.queue, 1, Options{UniqueKey: "a"}))
	d.enqueue(newEcho(s.queue, 2, Options{UniqueKey: "a"}))
	d.enqueue(newEcho(s.queue, 3, Options{UniqueKey: "b"}))
	s.expectValues(1, 3)
	d.enqueue(newEcho(s.queue, 4, Options{UniqueKey: "a"}))
	s.expectValues(4)
}

func debounce(s *scene) {
	d, options := s.start(), Options{DebounceID: "page", DebounceForMillis: hourMillis}
	first := d.enqueue(newEcho(s.queue, 1, options))
	second := d.enqueue(newEcho(s.queue, 2, options))
	s.awaitState(first, "replaced")
	s.awaitState(second, "scheduled")
	limited := d.enqueue(newEcho(s.queue, 3, Options{DebounceID: "other", DebounceForMillis: hourMillis, DebounceMaxMillis: 100}))
	expectEqual(s.T, "the job that is due", s.get(s.channel()).MessageId, limited)
}

func batch(s *scene) {
	d, ch := s.start(), s.channel()
	member := d.enqueue(newEcho(s.queue, 1, Options{Batch: s.queue}))
	completion := d.enqueue(newEcho(s.queue, 2, Options{AfterBatch: s.queue, BatchTimeoutMillis: 100}))
	expectEqual(s.T, "the first job", s.get(ch).MessageId, member)
	got := s.get(ch)
	expectEqual(s.T, "the second job", got.MessageId, completion)
	expectEqual(s.T, "its header x-batch-outcome", got.Headers["x-batch-outcome"], "timed-out")
}

// wrongPassword checks that a library reports a refused login instead of trying forever.
func wrongPassword(s *scene) {
	d := s.language.start(s.T, "amqp://guest:wrong-secret@"+s.node.AMQP)
	enqueued := d.expectOutcome(d.send(newEcho(s.queue, 1, Options{})), Refused)
	stopped := d.answer(d.work(s.queue, "echo"))
	for _, text := range []string{enqueued.Error, stopped.Error} {
		if !strings.Contains(text, "ACCESS_REFUSED") || strings.Contains(text, "wrong-secret") {
			s.Errorf("the error is %q, want the broker's reason without the password", text)
		}
	}
}

func deletedQueue(s *scene) {
	d, ch := s.start(), s.channel()
	d.enqueue(newEcho(s.queue, 1, Options{}))
	must(ch.QueueDelete(s.queue, false, false, false))(s.T)
	d.enqueue(newEcho(s.queue, 2, Options{}))
	s.expectValues(2)

	d.work(s.queue, "echo")
	s.awaitQueue(0, 1)
	must(ch.QueueDelete(s.queue, false, false, false))(s.T)
	s.awaitQueue(0, 1)
	d.expectStart(d.enqueue(newEcho(s.queue, 3, Options{})), 1)
}
