package amqp

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/wire"
)

// TestMemoryShort checks that a node that is low on memory refuses new queues, exchanges and
// bindings with a channel error, but still accepts a consumer.
func TestMemoryShort(t *testing.T) {
	p, session, s := openFake(t, testConfig(), nil)
	s.broker.(*fakeBroker).lowMemory.Store(true)
	channel := uint16(1)
	for _, m := range []interface {
		AppendFrame(dst []byte, channel uint16) []byte
	}{
		&wire.QueueDeclare{Queue: "q"}, &wire.QueueDeclare{}, &wire.QueueDeclare{Queue: "q", NoWait: true},
		&wire.ExchangeDeclare{Exchange: "x", Type: "topic"}, &wire.QueueBind{Queue: "q", Exchange: "x"}, &wire.ExchangeBind{Source: "x", Destination: "y"},
	} {
		p.send(m.AppendFrame(nil, channel))
		end := session.await(t, command.KindCloseChannel)
		session.effects(fsm.Effect{Kind: fsm.Replied, Ref: end.ref, Command: command.KindCloseChannel})
		var closed wire.ChannelClose
		if _, arguments := p.await(wire.IDChannelClose); closed.Decode(arguments) != nil {
			t.Fatal("channel.close does not decode")
		}
		if closed.ReplyCode != 406 || !bytes.Contains([]byte(closed.ReplyText), []byte("short of memory")) {
			t.Errorf("%T was refused with %d %q, want code 406 and a text about memory", m, closed.ReplyCode, closed.ReplyText)
		}
		channel++
		p.send((&wire.ChannelOpen{}).AppendFrame(nil, channel))
		p.await(wire.IDChannelOpenOk)
	}
	p.send((&wire.BasicConsume{Queue: "q"}).AppendFrame(nil, channel))
	session.await(t, command.KindConsume)
}

// startAlone starts a node at the newest feature level. Its memory use is usedBytes, if that is
// given, and its limit is 1 GiB.
func startAlone(t *testing.T, usedBytes *atomic.Int64) *broker.Node {
	t.Helper()
	cfg := broker.Default()
	cfg.HashIterations = 1
	if usedBytes != nil {
		cfg.ReadMemory = func() memory.Usage { return memory.Usage{LimitBytes: 1 << 30, OwnBytes: usedBytes.Load()} }
	}
	n, err := alone.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n.Node
}

// expectRefusal checks that err contains reason, or that it is nil if reason is empty.
func expectRefusal(t *testing.T, what string, err error, reason string) {
	t.Helper()
	switch {
	case reason == "" && err != nil:
		t.Errorf("%s failed: %v", what, err)
	case reason != "" && !strings.Contains(fmt.Sprint(err), reason):
		t.Errorf("%s returned %v, want an error with %q", what, err, reason)
	}
}

func TestDrainingWhileMemoryIsShort(t *testing.T) {
	var usedBytes atomic.Int64
	n := startAlone(t, &usedBytes)
	conn := connect(t, serve(t, ForNode(n), testConfig()))
	declare := func(name string, arguments amqp091.Table) error {
		_, err := openChannel(t, conn).QueueDeclare(name, true, false, false, false, arguments)
		return err
	}
	consume := func(ch *amqp091.Channel, queue string, arguments amqp091.Table) error {
		_, err := ch.Consume(queue, "", false, false, false, false, arguments)
		return err
	}
	read := func(name string) error {
		ch := openChannel(t, conn)
		return cmp.Or(ch.Qos(1, 0, false), consume(ch, "events", amqp091.Table{"x-stream-consumer-name": name}))
	}
	expiring := amqp091.Table{"x-expires": 3_600_000}
	expectRefusal(t, "declaring a queue", declare("q", expiring), "")
	expectRefusal(t, "declaring a stream", declare("events", amqp091.Table{"x-queue-type": "stream"}), "")
	expectRefusal(t, "binding", openChannel(t, conn).QueueBind("q", "k", "amq.direct", false, nil), "")
	expectRefusal(t, "reading the stream", read("old"), "")
	usedBytes.Store(1 << 30)
	for poll := time.Tick(10 * time.Millisecond); !n.MemoryShort(); {
		<-poll
	}

	const short = "short of memory"
	expectRefusal(t, "redeclaring the queue", declare("q", expiring), "")
	expectRefusal(t, "a new queue", declare("new", nil), short)
	expectRefusal(t, "binding again", openChannel(t, conn).QueueBind("q", "k", "amq.direct", false, nil), "")
	expectRefusal(t, "a new binding", openChannel(t, conn).QueueBind("q", "new", "amq.direct", false, nil), short)
	expectRefusal(t, "an existing consumer name", read("old"), "")
	expectRefusal(t, "a new consumer name", read("new"), short)
	large := amqp091.Table{"note": strings.Repeat("x", 5000)}
	expectRefusal(t, "a consumer with large arguments", consume(openChannel(t, conn), "q", large), short)

	ch := openChannel(t, conn)
	for range 62 { // Two consumers read the stream.
		expectRefusal(t, "consuming", consume(ch, "q", nil), "")
	}
	expectRefusal(t, "the 65th consumer", consume(ch, "q", nil), short)

	var err error
	for i := 0; i <= 256 && err == nil; i++ {
		_, err = conn.Channel()
	}
	expectRefusal(t, "the 257th channel", err, short)
}
