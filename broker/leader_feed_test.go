package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// feedScene has the feed "f" from the stream "t" to the queue "q".
type feedScene struct {
	t       *testing.T
	node    *Node
	session *Session
}

func newFeedScene(t *testing.T, n *Node, queueArguments content.Table) feedScene {
	session, _ := openSession(t, n)
	s := feedScene{t, n, session}
	streamType := content.Table{{Name: "x-queue-type", Value: "stream"}}
	s.submit(&command.DeclareQueue{Ref: ref(session), Name: "t", Durable: true, Arguments: streamType.Append(nil)})
	s.submit(&command.DeclareQueue{Ref: ref(session), Name: "q", Durable: true, Arguments: queueArguments.Append(nil)})
	time.Sleep(time.Second)
	s.put(command.FeedDefinition{Topic: "t", RoutingKey: "q"})
	return s
}

func (s feedScene) submit(c command.Command) {
	must(s.t, s.session.Submit(s.t.Context(), c.Append(nil)))
}

func (s feedScene) put(d command.FeedDefinition) {
	operate(s.t, s.node, func(ref command.Ref) command.Command {
		return &command.PutFeed{Ref: ref, VHost: "/", Name: "f", Actor: "guest", Owner: "guest", FeedDefinition: d}
	})
}

func (s feedScene) change(action uint8) {
	operate(s.t, s.node, func(ref command.Ref) command.Command {
		return &command.ChangeFeed{Ref: ref, VHost: "/", Name: "f", Actor: "guest", Action: action}
	})
}

func (s feedScene) produce(records, bodyBytes int) {
	for range records {
		s.submit(&command.Publish{
			Ref: ref(s.session), RoutingKey: []byte("t"), Properties: []byte{0, 0}, Body: make([]byte, bodyBytes),
		})
	}
}

func (s feedScene) feed() (f fsm.FeedView) {
	s.node.View(func(state *fsm.State) { f, _ = state.Feed("/", "f") })
	return f
}

// expectJobs checks that the queue has the jobs for a range of offsets, once and in order.
func (s feedScene) expectJobs(from, to int64) {
	s.t.Helper()
	var got, want []int64
	s.node.View(func(state *fsm.State) {
		name := fsm.ObjectName{VHost: "/", Name: "q"}
		state.WalkMessages(name, fsm.MessagePosition{}, 1<<30, func(m *fsm.MessageView) bool {
			p, _ := content.DecodeProperties(m.Properties)
			offset, _ := p.Headers.Get("x-kafka-offset")
			got = append(got, offset.(int64))
			return true
		})
	})
	for offset := from; offset < to; offset++ {
		want = append(want, offset)
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("offsets of the jobs = %v, want %d up to %d; the feed is %+v", got, from, to, s.feed())
	}
}

// expectQuietLog checks that nothing is proposed for a minute, once pending work has finished.
func (s feedScene) expectQuietLog() {
	s.t.Helper()
	time.Sleep(time.Minute)
	before := s.node.applied.get()
	time.Sleep(time.Minute)
	if entries := s.node.applied.get() - before; entries > 0 {
		s.t.Errorf("the log has grown by %d entries, want none", entries)
	}
}

func TestFeedUnderLeaderChanges(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[2].node, nil)
		for k := range 40 {
			s.produce(50, 10)
			time.Sleep(time.Duration(k%8) * time.Millisecond)
			c.step.Lock()
			c.elect((k+1)%3, k%2)
			c.step.Unlock()
		}
		s.expectQuietLog()
		s.expectJobs(0, 2000)
	})
}

func TestIdleFeedReactsAtOnce(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, nil)
		s.expectQuietLog()
		s.produce(1, 10)
		time.Sleep(20 * time.Millisecond)
		s.expectJobs(0, 1)
		s.produce(2, 16<<20)
		time.Sleep(time.Second)
		s.expectJobs(0, 3)
	})
}

func TestFullQueueBlocksFeedQuietly(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, content.Table{{Name: "x-max-length", Value: int32(5)}})
		s.produce(5, 10)
		time.Sleep(time.Second)
		s.produce(5, 10)
		s.expectQuietLog()
		if f := s.feed(); f.Hold.Cause != fsm.FeedQueueFull {
			t.Errorf("hold = %+v, want a full queue", f.Hold)
		}
		s.submit(&command.PurgeQueue{Ref: ref(s.session), Name: "q"})
		time.Sleep(20 * time.Millisecond)
		s.expectJobs(5, 10)
		if f := s.feed(); f.State() != fsm.FeedStateRunning {
			t.Errorf("hold = %+v, want none", f.Hold)
		}
	})
}

func TestFeedKeepsThePublishRate(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, nil)
		s.change(command.FeedPause)
		s.produce(500, 10)
		s.expectQuietLog()
		operate(t, s.node, func(ref command.Ref) command.Command {
			return &command.PutQuota{Ref: ref, VHost: "/", Name: command.QuotaPublishRate, Value: 50}
		})
		s.change(command.FeedResume)
		time.Sleep(4 * time.Second)
		if jobs := s.feed().Jobs; jobs < 150 || jobs > 300 {
			t.Errorf("jobs after 4 seconds = %d, want about 200", jobs)
		}
		s.expectQuietLog()
		s.expectJobs(0, 500)
	})
}

func TestFeedStartsAtATime(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, nil)
		s.change(command.FeedDelete)
		s.produce(3, 10)
		time.Sleep(time.Minute)
		s.put(command.FeedDefinition{Topic: "t", RoutingKey: "q", FromMillis: time.Now().UnixMilli() - 10_000})
		s.expectQuietLog()
		s.produce(2, 10)
		time.Sleep(time.Second)
		s.expectJobs(3, 5)
		if missed := s.feed().Missed; missed != 0 {
			t.Errorf("missed = %d, want 0", missed)
		}
	})
}

func TestFeedContinuesAfterRetention(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, nil)
		maxAge := content.Table{{Name: "max-age", Value: "10s"}}
		operate(t, s.node, func(ref command.Ref) command.Command {
			return &command.PutPolicy{
				Ref: ref, VHost: "/", Name: "p", Pattern: "^t$", ApplyTo: "all", Definition: maxAge.Append(nil),
			}
		})
		s.change(command.FeedPause)
		s.produce(3, 10)
		s.expectQuietLog()
		s.produce(2, 10)
		s.change(command.FeedResume)
		s.expectQuietLog()
		s.expectJobs(3, 5)
		if missed := s.feed().Missed; missed != 3 {
			t.Errorf("missed = %d, want 3", missed)
		}
	})
}

func TestFeedLeavesMemoryToOtherPublishers(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		s := newFeedScene(t, c.nodes[0].node, nil)
		c.nodes[0].resident.Store(memConfig(0).MemoryWatermark.Bytes / 100 * 95)
		time.Sleep(5 * time.Second)
		s.produce(3, 4<<20)
		s.expectQuietLog()
		s.expectJobs(0, 1)
		if f := s.feed(); f.Hold.Cause != fsm.FeedMemory {
			t.Errorf("hold = %+v, want low memory", f.Hold)
		}
		c.nodes[0].resident.Store(0)
		time.Sleep(5 * time.Second)
		s.expectJobs(0, 3)
	})
}

func TestFeedsLetMessagesTakeHalfOfTheWatermark(t *testing.T) {
	const watermarkBytes = 8 << 20
	cfg := func(i int) Config {
		cfg := memConfig(i)
		cfg.MemoryWatermark.Bytes = watermarkBytes
		return cfg
	}
	inClusterOf(t, 1, cfg, func(t *testing.T, c *memCluster) {
		n := feedNode{c.nodes[0].node}
		mustRequest(t, n.Node, createQueue("q"))
		if n.MemoryLow(10) {
			t.Error("memory is low for feeds although the queue is empty")
		}
		mustSend(t, n.Node, string(make([]byte, watermarkBytes/2+1)))
		if !n.MemoryLow(10) {
			t.Error("memory is not low for feeds although messages take half of the watermark")
		}
	})
}
