package amqp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// readingClient returns a client with the consumer "named" on the stream "s" of ten messages. It
// has received the offsets 0 to 2 under the tags 1 to 3, which is its prefetch limit.
func readingClient(t *testing.T, capabilities ...string) (*streamFixture, *streamClient) {
	f := newStreamFixture(t, testConfig())
	c := f.connect(capabilities...)
	c.fill("s", "stream", 10)
	c.do("basic.qos PrefetchCount=3")
	c.consume("s", "named")
	c.expect(0, 1, 2)
	return f, c
}

func TestStreamDeliveryHasItsOffset(t *testing.T) {
	c := newStreamFixture(t, testConfig()).connect()
	c.fill("s", "stream", 1)
	c.do("basic.qos PrefetchCount=10")
	c.consume("s", "c")
	c.expect(0)
	c.post("publish s live Headers=x-stream-offset:forged,mine:kept")
	want := content.Table{{Name: "mine", Value: "kept"}, {Name: stream.ArgOffset, Value: int64(1)}}
	if m := c.take(); m.body != "live" || !content.Equal(m.headers, want) {
		t.Errorf("got %+v, want the body live and the headers %v", m, want)
	}
}

func TestStandbyResumesAfterTheLastAck(t *testing.T) {
	for name, end := range map[string]func(c *streamClient){
		"cancel":        func(c *streamClient) { c.do("basic.ack DeliveryTag=1", "basic.cancel ConsumerTag=named") },
		"channel close": func(c *streamClient) { c.do("basic.ack DeliveryTag=1", "channel.close") },
		"unknown tag":   func(c *streamClient) { c.post("basic.ack DeliveryTag=1", "basic.ack DeliveryTag=99") },
		"channel error": func(c *streamClient) { c.post("basic.ack DeliveryTag=1", "queue.purge Queue=missing") },
		"connection close": func(c *streamClient) {
			c.send(c.encode(c.encode(nil, "1 basic.ack DeliveryTag=1"), "0 connection.close"))
		},
		"lost socket": func(c *streamClient) { c.post("basic.ack DeliveryTag=1"); c.conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			f, first := readingClient(t)
			second := f.connect()
			second.do("basic.qos PrefetchCount=2")
			second.consume("s", "named")
			second.expectNoMore()
			first.post("basic.ack DeliveryTag=3")
			first.expect(3)
			end(first)
			second.expect(1, 2)
		})
	}
}

func TestAckAfterCancelIsStored(t *testing.T) {
	f, c := readingClient(t)
	c.do("basic.cancel ConsumerTag=named")
	c.sync("basic.ack DeliveryTag=1", "basic.nack DeliveryTag=2 Requeue", "basic.ack DeliveryTag=3")
	if got := f.stored("s"); got != 1 {
		t.Errorf("the stored offset is %d, want 1", got)
	}
	c.expectNoMore()
}

// TestCommitAfterATakeoverIsRefused has a canceled consumer finish a message that its successor has
// received too. An ack out of order moves no offset, but must be refused all the same.
func TestCommitAfterATakeoverIsRefused(t *testing.T) {
	for _, ack := range []string{"basic.ack DeliveryTag=1", "basic.ack DeliveryTag=2"} {
		t.Run(ack, func(t *testing.T) {
			f, first := readingClient(t)
			second := f.connect()
			second.do("basic.qos PrefetchCount=2")
			second.consume("s", "named")
			first.do("tx.select")
			first.do("basic.cancel ConsumerTag=named")
			second.expect(0, 1)
			if got := fields(first.call(ack, "publish s x", "tx.commit")); !strings.Contains(got, "ReplyCode=406") || !strings.Contains(got, "has taken over") {
				t.Errorf("got%s, want channel.close with code 406 and the cause", got)
			}
			if got := f.stored("s"); got != 0 {
				t.Errorf("the stored offset is %d, want 0", got)
			}
		})
	}
}

func TestSkippedMessagesAdvanceTheOffset(t *testing.T) {
	f := newStreamFixture(t, testConfig())
	c := f.connect()
	c.fill("s", "stream", 3)
	c.sync("publish s a Headers=x-stream-filter-value:red", "publish s b Headers=x-stream-filter-value:blue")
	c.do("basic.qos PrefetchCount=10")
	c.consume("s", "named", content.Field{Name: stream.ArgFilter, Value: "red"})
	c.expect(3)
	f.awaitStored("s", 3)
	c.post("basic.ack DeliveryTag=1")
	f.awaitStored("s", 5)
}

func TestStartByTimeIsStoredAsAnOffset(t *testing.T) {
	f := newStreamFixture(t, testConfig())
	c := f.connect()
	c.fill("s", "stream", 3)
	// The cluster's clock can be slightly behind the wall clock, so the times come from the stream.
	newest := func() (offset uint64, seconds int64) {
		f.node.View(func(s *fsm.State) {
			tail := s.Streams()[0].Tail
			offset, seconds = tail.Next-1, tail.LastMillis/1000
		})
		return offset, seconds
	}
	_, before := newest()
	f.eventually("a message in the next second", func() bool {
		c.do("publish s late", "basic.qos PrefetchCount=1")
		_, seconds := newest()
		return seconds > before
	})
	offset, seconds := newest()
	c.consume("s", "named", content.Field{Name: stream.ArgOffset, Value: content.Timestamp(seconds)})
	c.expect(offset)
	f.awaitStored("s", offset)
}

func TestResetRestartsTheConsumer(t *testing.T) {
	f, c := readingClient(t)
	c.post("basic.ack DeliveryTag=3 Multiple")
	c.expect(3, 4, 5)
	// AMQP has no method for a reset, so the test borrows the session of the idle client.
	session := f.server.liveConnections()[0].session
	reset := &command.ResetOffset{Ref: command.Ref{Conn: session.Conn(), Channel: 1, Incarnation: 1}, Queue: "s", Name: "name", Offset: 1}
	if err := session.Submit(t.Context(), reset.Append(nil)); err != nil {
		t.Fatal(err)
	}
	c.expectNoMore()
	c.sync("basic.nack DeliveryTag=4 Requeue", "basic.ack DeliveryTag=6 Multiple")
	c.expect(1, 2, 3)
	if got := f.stored("s"); got != 1 {
		t.Errorf("the stored offset is %d after acks from before the reset, want 1", got)
	}
	c.post("basic.ack DeliveryTag=7")
	f.awaitStored("s", 2)
}

func TestRefusedCommitStoresNoOffset(t *testing.T) {
	f, c := readingClient(t, "triagemq.commit_refused")
	c.do("tx.select")
	if m := c.call("basic.ack DeliveryTag=2 Multiple", "publish-mandatory nowhere x", "tx.commit"); m.ID() != wire.IDTxCommitRefused || f.stored("s") != 0 {
		t.Fatalf("got %v and the stored offset %d, want tx.commit-refused and 0", m.ID(), f.stored("s"))
	}
	c.expectNoMore()
	if c.do("basic.ack DeliveryTag=2 Multiple", "publish s x", "tx.commit"); f.stored("s") != 2 {
		t.Fatalf("the stored offset is %d at commit-ok, want 2", f.stored("s"))
	}
	c.expect(3, 4)
}

func TestStreamPrefetchCanChange(t *testing.T) {
	_, c := readingClient(t)
	c.do("basic.qos PrefetchCount=4")
	c.expect(3)
	c.do("basic.qos PrefetchCount=2")
	c.sync("basic.ack DeliveryTag=2 Multiple")
	c.expectNoMore()
	c.do("basic.qos PrefetchCount=3 Global")
	c.do("basic.qos PrefetchCount=0")
	c.expect(4)
	c.expectNoMore()
	c.do("basic.qos PrefetchCount=0 Global")
	c.expect(5, 6, 7, 8, 9)
}

func TestRequeueAtTheEndOfAStream(t *testing.T) {
	_, c := readingClient(t)
	c.do("basic.qos PrefetchCount=20")
	c.expect(3, 4, 5, 6, 7, 8, 9)
	c.post("basic.nack-because DeliveryTag=2 Requeue PauseMillis=5")
	c.expect(1)
	c.post("publish s new")
	c.expect(10)
	c.sync("basic.nack-because DeliveryTag=3 Requeue PauseMillis=3600000")
	c.sync("publish s paused")
	c.expectNoMore()
}

func TestRequeuedMessageThatRetentionRemovedIsSkipped(t *testing.T) {
	f := newStreamFixture(t, testConfig())
	c := f.connect()
	arguments := content.Table{{Name: "x-queue-type", Value: "stream"}, {Name: "x-max-length-bytes", Value: int32(1)}}
	c.send((&wire.QueueDeclare{Queue: "s", Durable: true, NoWait: true, Arguments: arguments.Append(nil)}).AppendFrame(nil, 1))
	segment := "publish s " + strings.Repeat("x", 5000)
	c.do(segment, "basic.qos PrefetchCount=1")
	c.consume("s", "named")
	c.expect(0)
	c.sync(segment, segment)
	c.post("basic.reject DeliveryTag=1 Requeue")
	c.expect(2)
	c.post("basic.ack DeliveryTag=2")
	f.awaitStored("s", 3)
}

// The cancel races with a replay that has credit.
func TestNoStreamDeliveryFollowsTheEnd(t *testing.T) {
	c := newStreamFixture(t, testConfig()).connect("consumer_cancel_notify")
	c.fill("s", "stream", 3000)
	c.do("basic.qos PrefetchCount=3000")
	for range 20 {
		c.consume("s", "c")
		c.do("basic.cancel ConsumerTag=c")
		c.inbox = nil
		c.expectNoMore()
	}
	c.consume("s", "c")
	if m := c.call("queue.delete Queue=s NoWait"); m.ID() != wire.IDBasicCancel {
		t.Fatalf("got %v, want basic.cancel", m.ID())
	}
	c.inbox = nil
	c.sync("basic.ack Multiple")
	c.expectNoMore()
}

func TestStalledConsumersDoNotHoldUpLargeMessages(t *testing.T) {
	const count, sizeBytes = 3, 8 << 20
	config := testConfig()
	config.IntakeBytesMax = sizeBytes
	f := newStreamFixture(t, config)
	clients := []*streamClient{f.connect(), f.connect(), f.connect()}
	clients[0].fill("s", "stream", 1)
	bodies := []string{"0"}
	for i := range count {
		body := bytes.Repeat(fmt.Appendf(nil, "body %d.", i), sizeBytes/7)
		clients[0].send(wire.AppendContent((&wire.BasicPublish{RoutingKey: []byte("s")}).AppendFrame(nil, 1), 1, 131072, nil, body))
		clients[0].sync("publish s small")
		bodies = append(bodies, string(body), "small")
	}
	for _, c := range clients {
		c.do("basic.qos PrefetchCount=65535")
		c.consume("s", "c")
	}
	// The first client never reads, and the second one does so only after the third has finished.
	for _, c := range []*streamClient{clients[2], clients[1]} {
		for offset, want := range bodies {
			if m := c.take(); m.body != want {
				t.Fatalf("offset %d has the body %.20q of %d bytes, want %.20q of %d", offset, m.body, len(m.body), want, len(want))
			}
		}
	}
	for _, c := range f.server.liveConnections() {
		if unsent := c.pending().UnsentBytes; unsent > sizeBytes+config.OutputBytesMax {
			t.Errorf("a connection has %d unsent bytes, want at most one message", unsent)
		}
	}
	clients[0].conn.Close()
}

// failingStreams is a node whose streams cannot be read.
type failingStreams struct{ Broker }

func (failingStreams) ReadStream(uint64, stream.Position) (StreamReader, error) {
	return nil, errors.New("input/output error")
}

func TestUnreadableStreamClosesTheConnection(t *testing.T) {
	n := newNode(t)
	c := (&streamFixture{t, n, serve(t, failingStreams{ForNode(n)}, testConfig())}).connect()
	c.fill("s", "stream", 1)
	c.do("basic.qos PrefetchCount=1")
	c.consume("s", "c")
	if got := fields(c.read()); !strings.Contains(got, "ReplyCode=541") || !strings.Contains(got, "cannot read stream 's' in vhost '/': input/output error") {
		t.Errorf("got%s, want connection.close with code 541 and the cause", got)
	}
}

// interruptedSessions makes the first Submit with a CommitOffset wait until the socket is lost.
type interruptedSessions struct {
	Broker
	waiting chan struct{}
}

type interruptedSession struct {
	Session
	waiting chan struct{}
}

func (b interruptedSessions) OpenSession(ctx context.Context, spec broker.SessionSpec, h broker.Handler) (Session, error) {
	s, err := b.Broker.OpenSession(ctx, spec, h)
	return &interruptedSession{s, b.waiting}, err
}

func (s *interruptedSession) Submit(ctx context.Context, commands []byte) error {
	if s.waiting == nil || command.KindOf(commands) != command.KindCommitOffset {
		return s.Session.Submit(ctx, commands)
	}
	notify(s.waiting)
	s.waiting = nil
	<-ctx.Done()
	return ctx.Err()
}

func TestInterruptedCommitIsSubmittedAgain(t *testing.T) {
	n, waiting := newNode(t), make(chan struct{}, 1)
	f := &streamFixture{t, n, serve(t, interruptedSessions{ForNode(n), waiting}, testConfig())}
	c := f.connect()
	c.fill("s", "stream", 1)
	c.do("basic.qos PrefetchCount=1")
	c.consume("s", "named")
	c.expect(0)
	c.post("basic.ack DeliveryTag=1")
	receive(t, waiting, "the commit")
	f.server.liveConnections()[0].abort()
	f.awaitStored("s", 1)
}

// NServiceBus 8 and 9 declare this stream at every start, to find out whether streams are enabled.
func TestNServiceBusStreamProbe(t *testing.T) {
	c := newStreamFixture(t, testConfig()).connect()
	for range 2 {
		c.do("queue.declare Queue=nsb.v2.verify-stream-flag-enabled Durable Arguments=x-queue-type:stream")
	}
}

// BenchmarkStreamReplay measures a replay of 100-byte messages to a client that only counts frames.
func BenchmarkStreamReplay(b *testing.B) {
	const count, prefetch, ackEvery = 100_000, 5000, 500
	c := newStreamFixture(b, testConfig()).connect()
	c.fill("s", "stream", 0)
	publish := c.encode(nil, "1 publish s "+strings.Repeat("x", 100))
	c.send(bytes.Repeat(publish, count))
	c.do(fmt.Sprint("basic.qos PrefetchCount=", prefetch))
	for b.Loop() {
		c.consume("s", "c")
		for range count {
			c.payload()
			c.payload()
			c.payload()
			if c.lastTag++; c.lastTag%ackEvery == 0 {
				c.send((&wire.BasicAck{DeliveryTag: c.lastTag, Multiple: true}).AppendFrame(nil, 1))
			}
		}
		c.do("basic.cancel ConsumerTag=c")
	}
	b.ReportMetric(float64(b.N*count)/b.Elapsed().Seconds(), "messages/s")
}
