package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func loggedResources(n *Node) (r command.Resources) {
	n.View(func(s *fsm.State) { r = s.Resources() })
	return r
}

// setMemoryAlarm raises or clears a node's memory alarm, and returns before any time has passed.
func (m *memNode) setMemoryAlarm(raised bool) {
	m.resident.Store(0)
	if raised {
		m.resident.Store(1 << 60)
	}
	m.node.monitor.SampleSoon()
	synctest.Wait()
}

// TestAlarmIsLogged checks that a follower's alarm reaches the log without waiting for a timer,
// that it needs no further entries, and that it ends with its node.
func TestAlarmIsLogged(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		for _, raised := range []bool{true, false, true} {
			c.nodes[2].setMemoryAlarm(raised)
			if got := loggedResources(c.nodes[1].node).MemoryAlarm; got != raised {
				t.Fatalf("the logged memory alarm is %v, want %v", got, raised)
			}
		}
		time.Sleep(5 * time.Second)
		before := c.logLen()
		time.Sleep(time.Minute)
		if added := c.logLen() - before; added != 0 {
			t.Errorf("an idle cluster with an alarm wrote %d entries", added)
		}
		c.nodes[2].setPartitioned(true)
		time.Sleep(7 * time.Second)
		if loggedResources(c.nodes[1].node).MemoryAlarm {
			t.Error("the alarm of an unreachable node is still in the log")
		}
	})
}

// TestLoggedAlarmSurvivesRestart restarts all nodes, and delays the one that has the alarm.
func TestLoggedAlarmSurvivesRestart(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		c.nodes[2].setMemoryAlarm(true)
		c.step.Lock()
		for i := range c.nodes {
			c.crash(i)
			c.start(i)
		}
		c.nodes[2].setPartitioned(true)
		c.nodes[2].resident.Store(1 << 60)
		c.elect(0, 0)
		c.step.Unlock()
		for step := range 100 {
			time.Sleep(100 * time.Millisecond)
			if step == 30 {
				c.mu.Lock()
				c.nodes[2].partitioned = false
				c.notifyLeadershipChange()
				c.mu.Unlock()
			}
			if !loggedResources(c.nodes[0].node).MemoryAlarm {
				t.Fatalf("the new leader cleared the alarm after %d ms", 100*(step+1))
			}
		}
		c.nodes[2].setMemoryAlarm(false)
		if loggedResources(c.nodes[0].node).MemoryAlarm {
			t.Error("the alarm is still in the log after its node has cleared it")
		}
	})
}

// TestCeilingOfFullestDiskIsLogged gives one follower a limit that no disk meets.
func TestCeilingOfFullestDiskIsLogged(t *testing.T) {
	config := func(i int) Config {
		cfg := memConfig(i)
		cfg.DataDir = t.TempDir()
		cfg.DiskFreeLowBytes = []int64{1, 1, 1 << 60}[i]
		return cfg
	}
	inClusterOf(t, 3, config, func(t *testing.T, c *memCluster) {
		want := command.Resources{DiskAlarm: true, StreamCeilingBytes: 1}
		if got := loggedResources(c.nodes[1].node); got != want {
			t.Errorf("the log has %+v, want %+v", got, want)
		}
		c.nodes[2].setPartitioned(true)
		time.Sleep(7 * time.Second)
		if got := loggedResources(c.nodes[1].node).StreamCeilingBytes; got < 1<<20 {
			t.Errorf("the ceiling is %d without the full node, want the free space of the others", got)
		}
	})
}

// TestMovesDuringAlarm checks that a move keeps pace with its destination during an alarm, and that
// a deletion and its undo do not wait.
func TestMovesDuringAlarm(t *testing.T) {
	const messages = 3000
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, _ := openSession(t, n)
		submit := func(cmd command.Command) {
			must(t, s.Submit(t.Context(), cmd.Append(nil)))
			time.Sleep(time.Second)
		}
		wantReady := func(when, queue string, want int) {
			t.Helper()
			if q, _ := n.Queue("/", queue); q.Ready != want {
				t.Fatalf("%s, %s has %d messages, want %d", when, queue, q.Ready, want)
			}
		}
		submit(&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true})
		submit(&command.DeclareQueue{Ref: ref(s), Name: "to", Durable: true})
		for range messages {
			publish(t, s, 0)
		}
		c.nodes[0].setMemoryAlarm(true)
		all := new(browse.Plan).Encode()

		submit(&command.StartMove{Ref: ref(s), Name: "delete", Queue: "q", Way: command.WayTrash, Plan: all})
		wantReady("after a deletion", fsm.DeletedQueue, messages)
		deleted := (&browse.Plan{Filter: browse.Filter{Moved: "delete"}}).Encode()
		submit(&command.StartMove{Ref: ref(s), Name: "undo", Way: command.WayBack, Undoes: "delete", Plan: deleted})
		wantReady("after its undo", "q", messages)

		submit(&command.StartMove{Ref: ref(s), Name: "move", Queue: "q", Way: command.WayTo, To: "to", Plan: all})
		wantReady("while nothing drains the destination", "q", messages-1000)
		submit(&command.PurgeQueue{Ref: ref(s), Name: "to"})
		wantReady("after the destination was drained once", "q", messages-2000)
		c.nodes[0].setMemoryAlarm(false)
		time.Sleep(time.Second)
		wantReady("after the alarm", "q", 0)
	})
}

// The level stays at 1, because the version of the third node is unknown. That version may be
// unable to apply an alarm or a seed.
func TestLeaderLogsNothingAboveTheFeatureLevel(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3, memConfig)
		defer c.close()
		defer c.runInBackground()()
		c.nodes[2].setPartitioned(true)
		c.electAfter(time.Second)
		time.Sleep(5 * time.Second)
		c.nodes[0].setMemoryAlarm(true)
		must(t, c.nodes[0].node.Ready())
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, e := range c.log {
			_, items, _ := command.OpenEntry(e.data)
			for item, ok, _ := items.Next(); ok; item, ok, _ = items.Next() {
				if item.Kind == command.ItemResources || item.Kind == command.ItemSeed {
					t.Errorf("the log has an item of the kind %v", item.Kind)
				}
			}
		}
	})
}
