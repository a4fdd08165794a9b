package monitoring

import (
	"context"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// scene runs the clients that cause the incidents. Beside each kind of incident, there is an object
// with the same settings whose name contains "healthy".
type scene struct {
	t       *testing.T
	node    *harness.Node
	conn    *amqp.Connection
	sqs     *harness.SQSClient
	clients sync.WaitGroup
}

// startScene starts the clients, which run until the test ends.
func startScene(t *testing.T, n *harness.Node) {
	conn, err := amqp.Dial(n.URL())
	check(t, err)
	s := &scene{t: t, node: n, conn: conn, sqs: harness.NewSQSClient(n.SQS)}
	t.Cleanup(func() {
		_ = conn.Close()
		s.clients.Wait()
		s.sqs.Close()
	})
	call(t, n, "PUT", "/api/policies/%2F/impatient", `{"pattern":"","definition":{"late-after":2000}}`)
	s.startRates()
	s.startStreams()
	s.startQueues()
	s.startKeys()
	s.startSQS("undeleted", "1", false)
	s.startSQS("healthy-sqs", "600", true)
	call(t, n, "PUT", "/api/schedules/%2F/misdirected", `{"cron":"@every 8760h","routing_key":"nowhere"}`)
	call(t, n, "PUT", "/api/schedules/%2F/healthy-schedule", `{"cron":"@every 8760h","routing_key":"healthy-queue"}`)
}

// These are the intervals at which the clients work.
const (
	fast = 100 * time.Millisecond
	slow = 500 * time.Millisecond
)

func (s *scene) startQueues() {
	s.declare(nil, "abandoned", "stuck", "starved", "healthy-queue")
	s.declare(amqp.Table{
		"x-message-ttl": 3_600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "healthy-queue",
	}, "healthy-delay")
	for _, queue := range []string{"abandoned", "stuck", "stuck", "starved", "healthy-queue", "healthy-delay"} {
		s.publish(queue, "")
	}
	s.consume("healthy-queue", nil, acknowledge)

	// The first delivery uses up the prefetch limit that both consumers share.
	ch := s.channel()
	check(s.t, ch.Qos(1, 0, true))
	deliveries, err := ch.Consume("stuck", "", false, false, false, false, nil)
	check(s.t, err)
	<-deliveries
	_, err = ch.Consume("starved", "", false, false, false, false, nil)
	check(s.t, err)
}

func (s *scene) startKeys() {
	queues := []string{"hung-key", "failing-key", "healthy-keys"}
	s.declare(amqp.Table{
		"x-key-from": "header:account", "x-key-ordered": true,
		"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000, "x-delayed-retry-max": 3_600_000,
	}, queues...)
	for _, queue := range queues {
		for _, account := range []string{"acct-17", "acct-17", "acct-18"} {
			s.publish(queue, account)
		}
	}
	isBad := func(d amqp.Delivery) bool { return d.Headers["account"] == "acct-17" }
	s.consume("hung-key", nil, func(d amqp.Delivery) error {
		if isBad(d) {
			return nil
		}
		return d.Ack(false)
	})
	s.consume("failing-key", nil, func(d amqp.Delivery) error {
		if isBad(d) {
			return d.Nack(false, true)
		}
		return d.Ack(false)
	})
	s.consume("healthy-keys", nil, acknowledge)
}

func (s *scene) startRates() {
	for queue, rate := range map[string]string{"throttled": "1/s", "healthy-rate": "1000/s"} {
		s.declare(amqp.Table{"x-rate": rate}, queue)
		s.keepPublishing(queue)
		s.consume(queue, nil, acknowledge)
	}
}

func (s *scene) startStreams() {
	reader := func(name string) amqp.Table {
		return amqp.Table{"x-stream-consumer-name": name, "x-stream-offset": "first"}
	}
	for stream, age := range map[string]string{"events": "7D", "expiring": "30m"} {
		s.declare(amqp.Table{"x-queue-type": "stream", "x-max-age": age}, stream)
		s.keepPublishing(stream)
		s.consume(stream, reader("healthy-reader"), acknowledge)
	}
	s.consume("expiring", reader("hung"), func(amqp.Delivery) error { return nil })
	pace := time.Tick(slow)
	s.consume("events", reader("slow"), func(d amqp.Delivery) error {
		<-pace
		return d.Ack(false)
	})
}

// startSQS creates a queue with two messages, and a worker that keeps receiving from it.
func (s *scene) startSQS(name, visibilitySeconds string, deletes bool) {
	type fields = map[string]any
	var queue struct{ QueueURL string }
	create := fields{"QueueName": name, "Attributes": fields{"VisibilityTimeout": visibilitySeconds}}
	check(s.t, s.sqs.Call(s.t.Context(), "CreateQueue", create, &queue))
	message := fields{"QueueUrl": queue.QueueURL, "MessageBody": "x"}
	for range 2 {
		check(s.t, s.sqs.Call(s.t.Context(), "SendMessage", message, nil))
	}
	s.repeat(slow, func(ctx context.Context) error {
		var received struct {
			Messages []struct{ ReceiptHandle string }
		}
		err := s.sqs.Call(ctx, "ReceiveMessage", fields{"QueueUrl": queue.QueueURL}, &received)
		if err != nil || !deletes || len(received.Messages) == 0 {
			return err
		}
		receipt := received.Messages[0].ReceiptHandle
		return s.sqs.Call(ctx, "DeleteMessage", fields{"QueueUrl": queue.QueueURL, "ReceiptHandle": receipt}, nil)
	})
}

func (s *scene) channel() *amqp.Channel {
	ch, err := s.conn.Channel()
	check(s.t, err)
	return ch
}

func (s *scene) declare(arguments amqp.Table, queues ...string) {
	for _, queue := range queues {
		check(s.t, harness.Declare(s.node, queue, arguments))
	}
}

// publish sends one message, and waits for its confirm.
func (s *scene) publish(queue, account string) {
	ch := s.channel()
	defer ch.Close()
	check(s.t, ch.Confirm(false))
	message := amqp.Publishing{Headers: amqp.Table{"account": account}}
	confirm, err := ch.PublishWithDeferredConfirm("", queue, false, false, message)
	check(s.t, err)
	if !confirm.Wait() {
		s.t.Fatalf("the message for %s was not confirmed", queue)
	}
}

func (s *scene) keepPublishing(queue string) {
	ch := s.channel()
	s.repeat(fast, func(ctx context.Context) error {
		return ch.PublishWithContext(ctx, "", queue, false, false, amqp.Publishing{Body: []byte("x")})
	})
}

func (s *scene) consume(queue string, arguments amqp.Table, handle func(d amqp.Delivery) error) {
	const prefetch = 4
	ch := s.channel()
	check(s.t, ch.Qos(prefetch, 0, false))
	deliveries, err := ch.Consume(queue, "", false, false, false, false, arguments)
	check(s.t, err)
	s.clients.Go(func() {
		for d := range deliveries {
			if !s.continuesAfter(handle(d)) {
				return
			}
		}
	})
}

func acknowledge(d amqp.Delivery) error { return d.Ack(false) }

func (s *scene) repeat(interval time.Duration, step func(ctx context.Context) error) {
	s.clients.Go(func() {
		for range time.Tick(interval) {
			if !s.continuesAfter(step(s.t.Context())) {
				return
			}
		}
	})
}

// continuesAfter reports whether a client should go on. Errors at the end of the test are expected.
func (s *scene) continuesAfter(err error) bool {
	if s.t.Context().Err() != nil {
		return false
	}
	if err != nil {
		s.t.Errorf("a client of the scene failed: %v", err)
	}
	return err == nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
