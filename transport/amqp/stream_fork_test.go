package amqp

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// promotedNode is a node whose cluster has superseded others.
type promotedNode struct {
	Broker
	forks []replicated.Fork
}

func (n promotedNode) Layout() *replicated.Layout { return &replicated.Layout{Forks: n.forks} }

// unreadableRecords is a node whose streams can be opened, but not read.
type unreadableRecords struct{ Broker }

type unreadableReader struct{ StreamReader }

func (unreadableRecords) ReadStream(uint64, stream.Position) (StreamReader, error) {
	return unreadableReader{}, nil
}

func (unreadableReader) Extent() (segment.Extent, error) {
	return segment.Extent{ReadableEnd: math.MaxUint64, Next: math.MaxUint64}, nil
}

func (unreadableReader) ExpandedBytes() int64 { return 0 }

func (unreadableReader) TryNextRaw(context.Context) (stream.Record, bool, error) {
	return stream.Record{}, false, errors.New("input/output error")
}

func (unreadableReader) Release() {}

func TestInspectForkReturnsTheFirstOffsetThatIsNotShared(t *testing.T) {
	f := newStreamFixture(t, testConfig())
	publisher := f.connect()
	publisher.fill("s", "stream", 3)
	tail := func() (s stream.Segment) {
		f.node.View(func(state *fsm.State) { s = state.Streams()[0].Tail })
		return s
	}
	shared := tail()
	f.eventually("a message in a later millisecond", func() bool {
		publisher.do("publish s later", "basic.qos PrefetchCount=1")
		return tail().LastMillis > shared.LastMillis
	})
	all := tail()
	forks := []replicated.Fork{
		{Cluster: "before", ClockMillis: shared.FirstMillis - 1},
		{Cluster: "within", ClockMillis: shared.LastMillis},
		{Cluster: "after", ClockMillis: all.LastMillis},
	}
	serverOf := func(b Broker) *streamFixture {
		return &streamFixture{t, f.node, serve(t, promotedNode{b, forks}, testConfig())}
	}
	healthy, damaged := serverOf(ForNode(f.node)), serverOf(unreadableRecords{ForNode(f.node)})

	for _, c := range []struct {
		name, cluster string
		server        *streamFixture
		want          uint64
	}{
		{"a fork before the first message", "before", healthy, 0},
		{"a fork between two messages", "within", healthy, all.Next - 1},
		{"a fork after the last message", "after", healthy, all.Next},
		{"a fork after the last message needs no file", "after", damaged, all.Next},
	} {
		m := c.server.connect().call("stream.inspect-fork Queue=s Cluster=" + c.cluster)
		if reply, ok := m.(*wire.StreamInspectOk); !ok || reply.Next != c.want {
			t.Errorf("%s: got %v%s, want the offset %d", c.name, m.ID(), fields(m), c.want)
		}
	}
	for _, c := range []struct {
		server       *streamFixture
		queue, cause string
	}{
		{healthy, "missing", "no queue 'missing'"},
		{damaged, "s", "cannot read stream 's' in vhost '/': input/output error"},
	} {
		got := fields(c.server.connect().call("stream.inspect-fork Cluster=within Queue=" + c.queue))
		if !strings.Contains(got, c.cause) {
			t.Errorf("got%s, want an error with %q", got, c.cause)
		}
	}
}
