package amqp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// streamFixture is a node with a server, for the tests of streams.
type streamFixture struct {
	t      testing.TB
	node   *broker.Node
	server *Server
}

func newStreamFixture(t testing.TB, config Config) *streamFixture {
	n := newNode(t)
	return &streamFixture{t, n, serve(t, ForNode(n), config)}
}

// stored returns the stored offset of the only consumer name of a stream.
func (f *streamFixture) stored(queue string) (offset uint64) {
	f.node.View(func(s *fsm.State) { offset = s.StoredOffsets(fsm.ObjectName{VHost: "/", Name: queue})[0].Offset })
	return offset
}

func (f *streamFixture) awaitStored(queue string, want uint64) {
	f.t.Helper()
	f.eventually(fmt.Sprintf("the stored offset %d", want), func() bool { return f.stored(queue) == want })
}

func (f *streamFixture) eventually(what string, done func() bool) {
	f.t.Helper()
	tick, timeout := time.NewTicker(time.Millisecond), time.After(waitMax)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-timeout:
			f.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// streamClient uses channel 1 of a raw connection. It fails the test if the delivery tags are not
// consecutive.
type streamClient struct {
	*peer
	lastTag uint64
	inbox   []streamMessage // deliveries that arrived while call waited
}

type streamMessage struct {
	consumer    string // empty for basic.get
	tag         uint64
	redelivered bool
	offset      uint64
	headers     content.Table
	body        string
}

// connect opens a connection and its channel, with the given capabilities.
func (f *streamFixture) connect(capabilities ...string) *streamClient {
	c := &streamClient{peer: &peer{t: f.t, conn: dial(f.t, f.server), in: wire.NewReader()}}
	var table content.Table
	for _, name := range capabilities {
		table = table.With(name, true)
	}
	c.open(content.Table{{Name: "capabilities", Value: table}})
	c.do("channel.open")
	return c
}

// post sends lines in the syntax of TestScripts, but without the channel number.
func (c *streamClient) post(lines ...string) {
	var b []byte
	for _, line := range lines {
		b = c.encode(b, "1 "+line)
	}
	c.send(b)
}

// call sends lines, and returns the next method that is not a delivery.
func (c *streamClient) call(lines ...string) wire.Method {
	c.t.Helper()
	c.post(lines...)
	for {
		m := c.read()
		if _, isDelivery := m.(*wire.BasicDeliver); !isDelivery {
			return m
		}
	}
}

// do is like call, and requires the reply to the last line.
func (c *streamClient) do(lines ...string) wire.Method {
	c.t.Helper()
	m, last := c.call(lines...), lines[len(lines)-1]
	if name, _, _ := strings.Cut(last, " "); m.ID().String() != name+"-ok" {
		c.t.Fatalf("%s was answered with %v%s", last, m.ID(), fields(m))
	}
	return m
}

// sync returns when the broker has applied the lines.
func (c *streamClient) sync(lines ...string) {
	c.t.Helper()
	c.do(append(lines, "channel.flow Active")...)
}

// fill declares a stream or a queue, and publishes the bodies 0 to count-1.
func (c *streamClient) fill(queue, queueType string, count int) {
	c.t.Helper()
	c.do("queue.declare Durable Queue=" + queue + " Arguments=x-queue-type:" + queueType)
	lines := make([]string, count)
	for i := range lines {
		lines[i] = fmt.Sprintf("publish %s %d", queue, i)
	}
	c.sync(lines...)
}

// consume starts a consumer at the first message. If its tag starts with "named", it has a name.
func (c *streamClient) consume(queue, tag string, arguments ...content.Field) {
	c.t.Helper()
	table := content.Table{{Name: stream.ArgOffset, Value: "first"}}
	if strings.HasPrefix(tag, "named") {
		table = table.With(stream.ArgConsumerName, "name")
	}
	for _, f := range arguments {
		table = table.With(f.Name, f.Value)
	}
	c.send((&wire.BasicConsume{Queue: queue, ConsumerTag: tag, Arguments: table.Append(nil)}).AppendFrame(nil, 1))
	for m := c.read(); m.ID() != wire.IDBasicConsumeOk; m = c.read() {
		if d, ok := m.(*wire.BasicDeliver); !ok || d.ConsumerTag == tag {
			c.t.Fatalf("got %v%s, want basic.consume-ok", m.ID(), fields(m))
		}
	}
}

// read returns the next method. It adds a message to the inbox.
func (c *streamClient) read() wire.Method {
	c.t.Helper()
	c.renewDeadline()
	id, arguments, _ := wire.SplitMethod(c.payload())
	m := wire.NewMethod(id)
	if err := m.Decode(arguments); err != nil {
		c.t.Fatal(err)
	}
	switch m := m.(type) {
	case *wire.BasicDeliver:
		c.readContent(streamMessage{consumer: m.ConsumerTag, tag: m.DeliveryTag, redelivered: m.Redelivered})
	case *wire.BasicGetOk:
		c.readContent(streamMessage{tag: m.DeliveryTag, redelivered: m.Redelivered})
	}
	return m
}

func (c *streamClient) readContent(m streamMessage) {
	if c.lastTag++; m.tag != c.lastTag {
		c.t.Fatalf("got the delivery tag %d, want %d", m.tag, c.lastTag)
	}
	header, _ := wire.DecodeContentHeader(c.payload())
	properties, err := content.DecodeProperties(header.Properties)
	if err != nil {
		c.t.Fatal(err)
	}
	var body []byte
	for uint64(len(body)) < header.BodySize {
		body = append(body, c.payload()...)
	}
	value, _ := properties.Headers.Get(stream.ArgOffset)
	offset, _ := value.(int64)
	m.headers, m.offset, m.body = properties.Headers, uint64(offset), string(body)
	c.inbox = append(c.inbox, m)
}

// renewDeadline makes the connection's deadline limit one wait instead of the whole test, which may
// transfer many large messages.
func (c *streamClient) renewDeadline() { _ = c.conn.SetDeadline(time.Now().Add(2 * waitMax)) }

func (c *streamClient) send(b []byte) {
	c.renewDeadline()
	c.peer.send(b)
}

func (c *streamClient) payload() []byte {
	f, err := c.next()
	if err != nil {
		c.t.Fatalf("reading a frame: %v", err)
	}
	return f.Payload
}

// take returns the next delivery.
func (c *streamClient) take() streamMessage {
	c.t.Helper()
	if len(c.inbox) == 0 {
		if m := c.read(); len(c.inbox) == 0 {
			c.t.Fatalf("got %v%s, want a delivery", m.ID(), fields(m))
		}
	}
	m := c.inbox[0]
	c.inbox = c.inbox[1:]
	return m
}

// expect checks the offsets of the next deliveries.
func (c *streamClient) expect(offsets ...uint64) {
	c.t.Helper()
	for _, want := range offsets {
		if m := c.take(); m.offset != want {
			c.t.Fatalf("got the delivery %+v, want offset %d", m, want)
		}
	}
}

// expectNoMore checks that no further delivery has arrived after a round trip through the log.
func (c *streamClient) expectNoMore() {
	c.t.Helper()
	if c.do("basic.cancel ConsumerTag=unknown"); len(c.inbox) > 0 {
		c.t.Fatalf("got the unexpected delivery %+v", c.inbox[0])
	}
}
