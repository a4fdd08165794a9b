package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestAlarm checks that an alarm on any node blocks publishers on all nodes, but not acks.
func TestAlarm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		s, d := openSession(t, c.nodes[1].node)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(nil)))
		publish(t, s, 1)
		must(t, s.Submit(t.Context(), (&command.Get{Ref: ref(s), Queue: "q"}).Append(nil)))
		must(t, s.AwaitPublish(t.Context()))
		c.nodes[2].resident.Store(1 << 60)
		time.Sleep(3 * time.Second)
		if blocked := d.blockedReasons(); !slices.Equal(blocked, []string{"low on memory"}) {
			t.Errorf("blocked reasons = %q, want only \"low on memory\"", blocked)
		}
		waited := make(chan error, 1)
		go func() { waited <- s.AwaitPublish(t.Context()) }()
		must(t, s.Submit(t.Context(), (&command.Ack{Ref: ref(s), Tag: 1}).Append(nil)))
		time.Sleep(time.Second)
		if q, _ := c.nodes[0].node.Queue("/", "q"); q.Held != 0 || q.Ready != 0 {
			t.Errorf("the ack was not applied during the alarm: %+v", q)
		}
		select {
		case <-waited:
			t.Error("AwaitPublish returned during the alarm, want it to block")
		default:
		}
		_, late := openSession(t, c.nodes[0].node)
		time.Sleep(100 * time.Millisecond)
		if reasons := late.blockedReasons(); !slices.Equal(reasons, []string{"low on memory"}) {
			t.Errorf("blocked reasons of a new session = %q, want only \"low on memory\"", reasons)
		}
		c.nodes[2].resident.Store(0)
		must(t, <-waited)
		time.Sleep(time.Second)
		if reasons := d.blockedReasons(); reasons[len(reasons)-1] != "" {
			t.Errorf("blocked reasons after the alarm cleared = %q, want the last one to be empty", reasons)
		}
	})
}

// TestAlarmPropagatesImmediately checks that an alarm does not wait for the next heartbeat, and
// that it survives a leader change.
func TestAlarmPropagatesImmediately(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		time.Sleep(time.Second)
		blocked := func() (all []bool) {
			for _, m := range c.nodes[:2] {
				free, _ := m.node.alarms.CanPublish()
				all = append(all, !free)
			}
			return all
		}
		c.nodes[2].resident.Store(1 << 60)
		c.nodes[2].sampleMemory()
		time.Sleep(10 * time.Millisecond)
		if got := blocked(); !slices.Equal(got, []bool{true, true}) {
			t.Fatalf("publishers blocked on nodes 0 and 1 = %v, want [true true]", got)
		}
		c.step.Lock()
		c.depose(0)
		c.elect(1, 0)
		c.step.Unlock()
		for range 100 {
			time.Sleep(10 * time.Millisecond)
			if got := blocked(); !slices.Equal(got, []bool{true, true}) {
				t.Fatalf("after a leader change, publishers blocked on nodes 0 and 1 = %v, want [true true]", got)
			}
		}
		c.nodes[2].resident.Store(0)
		time.Sleep(5 * time.Second)
		if got := blocked(); !slices.Equal(got, []bool{false, false}) {
			t.Fatalf("after the alarm cleared, publishers blocked on nodes 0 and 1 = %v, want [false false]", got)
		}
	})
}

// TestAlarmOfASilentNode checks that the alarm of an unreachable node expires within seconds. Such
// a node does not receive the publishes anyway.
func TestAlarmOfASilentNode(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		time.Sleep(time.Second)
		c.nodes[2].resident.Store(1 << 60)
		c.nodes[2].sampleMemory()
		time.Sleep(10 * time.Millisecond)
		free, opened := c.nodes[0].node.alarms.CanPublish()
		if free {
			t.Fatal("publishers are not blocked by another node's alarm")
		}
		c.nodes[2].setPartitioned(true)
		began := time.Now()
		<-opened
		if held := time.Since(began); held > 7*time.Second {
			t.Errorf("an unreachable node's alarm blocked publishers for %v, want at most 7s", held)
		}
	})
}

func TestMemoryBelowWatermark(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		const usedBytes, unmeasured = 1000, -1
		m := c.nodes[0]
		m.resident.Store(usedBytes)
		time.Sleep(3 * time.Second)
		want := memConfig(0).MemoryWatermark.Bytes - usedBytes
		if got, known := m.node.MemoryBelowWatermark(); got != want || !known {
			t.Errorf("MemoryBelowWatermark() = %d, %v; want %d", got, known, want)
		}
		m.resident.Store(unmeasured)
		time.Sleep(3 * time.Second)
		if got, known := m.node.MemoryBelowWatermark(); known {
			t.Errorf("without a measurement, MemoryBelowWatermark() = %d, want it to be unknown", got)
		}
	})
}

func TestNodeThatKnowsNoMemoryLimitHoldsNothingBack(t *testing.T) {
	cfg := memConfig(0)
	cfg.ReadMemory = func() memory.Usage { return memory.Usage{OwnBytes: 1 << 20} }
	n, err := New(cfg)
	must(t, err)
	defer n.Close()
	if got, known := n.MemoryBelowWatermark(); known {
		t.Errorf("MemoryBelowWatermark() = %d, want it to be unknown", got)
	}
	if (feedNode{n}).MemoryLow(10) {
		t.Error("memory is low for feeds")
	}
}
