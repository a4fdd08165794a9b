package amqp

import (
	"fmt"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// TestDeliveryCount checks that redeliveries from quorum queues carry x-delivery-count as a 64-bit
// integer. Other queues send it only to clients that announce a TriageMQ capability, because a
// client that expects string headers would fail on every redelivery.
func TestDeliveryCount(t *testing.T) {
	s := serve(t, ForNode(newNode(t)), testConfig())
	declaring := openChannel(t, connect(t, s))
	for queue, arguments := range map[string]amqp091.Table{"plain": nil, "classic": {"x-queue-type": "classic"}, "quorum": {"x-queue-type": "quorum"}} {
		if _, err := declaring.QueueDeclare(queue, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
		for name, properties := range map[string]content.Table{
			"a client of RabbitMQ's": {{Name: "capabilities", Value: content.Table{{Name: "basic.nack", Value: true}, {Name: "triagemq.nack_reason", Value: false}}}},
			"ours":                   {{Name: "capabilities", Value: content.Table{{Name: "triagemq.commit_refused", Value: true}}}},
		} {
			counted := queue == "quorum" || name == "ours"
			p := &peer{t: t, conn: dial(t, s), in: wire.NewReader()}
			p.open(properties)
			b := (&wire.ChannelOpen{}).AppendFrame(nil, 1)
			b = (&wire.BasicPublish{RoutingKey: []byte(queue)}).AppendFrame(b, 1)
			b = wire.AppendContent(b, 1, 131072, nil, []byte("body"))
			for range 2 {
				b = (&wire.BasicGet{Queue: queue}).AppendFrame(b, 1)
				b = (&wire.BasicRecover{Requeue: true}).AppendFrame(b, 1)
			}
			p.send((&wire.BasicConsume{Queue: queue, NoAck: true}).AppendFrame(b, 1))
			for delivery, method := range []wire.MethodID{wire.IDBasicGetOk, wire.IDBasicGetOk, wire.IDBasicDeliver} {
				p.await(method)
				var want any
				if counted && delivery > 0 {
					want = int64(delivery)
				}
				headers := p.headers()
				for _, header := range []string{"x-delivery-count", "x-acquired-count"} {
					if got, _ := headers.Get(header); got != want {
						t.Errorf("queue %s, client %q, delivery %d: header %s = %T %v, want %T %v", queue, name, delivery+1, header, got, got, want, want)
					}
				}
			}
			// Close the connection, or its consumer would take the next client's message.
			p.send((&wire.ConnectionClose{ReplyCode: 200}).AppendFrame(nil, 0))
			p.await(wire.IDConnectionCloseOk)
		}
	}
}

func TestAttemptHeaders(t *testing.T) {
	ch := openChannel(t, connect(t, serve(t, ForNode(newNode(t)), testConfig())))
	for queue, c := range map[string]struct {
		arguments amqp091.Table
		headers   amqp091.Table
		want      []string // x-job-attempt and x-job-retries-left of each delivery
	}{
		"plain":      {nil, nil, []string{"", "2"}},
		"quorum":     {amqp091.Table{"x-queue-type": "quorum"}, nil, []string{"", "2/19"}},
		"limited":    {amqp091.Table{"x-delivery-limit": 2}, nil, []string{"", "2/1", "3/0"}},
		"no retries": {amqp091.Table{"x-delivery-limit": 0}, nil, []string{"1/0"}},
		"back-off":   {amqp091.Table{"x-delayed-retry-type": "failed", "x-delayed-retry-min": 1}, nil, []string{"", "2"}},
		"copied":     {nil, amqp091.Table{"x-job-attempt": "3", "x-job-retries-left": "0"}, []string{"1", "2"}},
		// The next copy must not look like the broker's, or a program's own count never grows.
		"copied with a limit": {
			amqp091.Table{"x-delivery-limit": 1}, amqp091.Table{"x-job-attempt": "3", "x-job-retries-left": "0"}, []string{"1", "2/0"},
		},
		"only the retries copied": {nil, amqp091.Table{"x-job-retries-left": "0"}, []string{"", "2"}},
		"own integer":             {amqp091.Table{"x-delivery-limit": 1}, amqp091.Table{"x-job-attempt": 7}, []string{"int32 7", "int32 7/0"}},
		"own integer in a copy":   {nil, amqp091.Table{"x-job-attempt": 7, "x-job-retries-left": "0"}, []string{"int32 7", "int32 7"}},
		"own text":                {nil, amqp091.Table{"x-job-attempt": "2 of 5"}, []string{"2 of 5", "2 of 5"}},
		"own digits":              {nil, amqp091.Table{"x-job-attempt": "7"}, []string{"7", "8", "9"}},
	} {
		if _, err := ch.QueueDeclare(queue, true, false, false, false, c.arguments); err != nil {
			t.Fatal(err)
		}
		deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := ch.Publish("", queue, false, false, amqp091.Publishing{Headers: c.headers}); err != nil {
			t.Fatal(err)
		}
		for i, want := range c.want {
			d := receive(t, deliveries, "delivery")
			got, isText := d.Headers["x-job-attempt"].(string)
			if value := d.Headers["x-job-attempt"]; value != nil && !isText {
				got = fmt.Sprintf("%T %v", value, value)
			}
			if left, ok := d.Headers["x-job-retries-left"].(string); ok {
				got += "/" + left
			}
			if got != want {
				t.Errorf("delivery %d from %s has the attempt %q, want %q", i+1, queue, got, want)
			}
			if err := d.Nack(false, i+1 < len(c.want)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// headers reads a content header frame and returns the message's headers.
func (p *peer) headers() content.Table {
	p.t.Helper()
	f, err := p.next()
	if err != nil {
		p.t.Fatal(err)
	}
	header, err := wire.DecodeContentHeader(f.Payload)
	if err != nil {
		p.t.Fatal(err)
	}
	properties, err := content.DecodeProperties(header.Properties)
	if err != nil {
		p.t.Fatal(err)
	}
	return properties.Headers
}

// TestFencingTokens delivers one message to several consumers in turn. Only those that ask for a
// token get one, and the tokens increase.
func TestFencingTokens(t *testing.T) {
	s := serve(t, ForNode(newNode(t)), testConfig())
	conn := connect(t, s)
	publisher := openChannel(t, conn)
	q, err := publisher.QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := publisher.Publish("", q.Name, false, false, amqp091.Publishing{}); err != nil {
		t.Fatal(err)
	}
	take := func(arguments amqp091.Table) any {
		ch := openChannel(t, conn)
		deliveries, err := ch.Consume(q.Name, "", false, false, false, false, arguments)
		if err != nil {
			t.Fatal(err)
		}
		token := receive(t, deliveries, "delivery").Headers[fencingToken]
		if err := ch.Close(); err != nil {
			t.Fatal(err)
		}
		return token
	}
	first, _ := take(amqp091.Table{fencingToken: true}).(int64)
	second, _ := take(amqp091.Table{fencingToken: true}).(int64)
	if first == 0 || second <= first {
		t.Errorf("fencing tokens = %d and %d, want them to increase", first, second)
	}
	if token := take(nil); token != nil {
		t.Errorf("a consumer that did not ask for a token got %v", token)
	}
}
