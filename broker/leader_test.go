package broker

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// TestNodeDown checks that the leader closes the origin and sessions of an unresponsive node after
// 15 s, and not earlier. An origin is a node's registration as a source of commands.
func TestNodeDown(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		openSession(t, c.nodes[2].node)
		openSession(t, c.nodes[1].node)
		c.step.Lock()
		c.nodes[2].setUp(false)
		c.nodes[2].cancel()
		c.step.Unlock()
		<-c.nodes[2].done
		open := func() (n int) {
			for _, o := range origins(c.nodes[0].node) {
				if o.Open {
					n++
				}
			}
			return n
		}
		time.Sleep(13 * time.Second)
		if open() != 3 {
			t.Error("an origin was closed after only 13 s")
		}
		time.Sleep(5 * time.Second)
		if open() != 2 || len(c.nodes[0].node.Sessions()) != 1 {
			t.Errorf("%d origins are open with sessions %v, want 2 origins and 1 session", open(), c.nodes[0].node.Sessions())
		}
	})
}

// TestNodeGone checks that the leader immediately closes the origin of a node whose exit a majority
// confirms, and leaves other origins open.
func TestNodeGone(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		openSession(t, c.nodes[2].node)
		openSession(t, c.nodes[1].node)
		leader := c.nodes[0].node
		open := func() (n int) {
			for _, o := range origins(leader) {
				if o.Open {
					n++
				}
			}
			return n
		}
		c.step.Lock()
		c.nodes[2].setUp(false)
		c.nodes[2].cancel()
		c.step.Unlock()
		<-c.nodes[2].done
		leader.Lost(c.nodes[2].id)
		time.Sleep(2 * time.Second)
		if open() != 3 {
			t.Error("an origin was closed although no node's exit was confirmed")
		}
		c.mu.Lock()
		// The leader is still in contact with c.nodes[1], so that node must stay open.
		c.exited[c.nodes[2].id], c.exited[c.nodes[1].id] = true, true
		c.mu.Unlock()
		leader.Lost(c.nodes[1].id)
		leader.Lost(c.nodes[2].id)
		time.Sleep(time.Second) // a check may be waiting between two attempts
		if open() != 2 || len(leader.Sessions()) != 1 {
			t.Errorf("%d origins are open with sessions %v, want 2 origins and 1 session", open(), leader.Sessions())
		}
	})
}

// TestNodeGoneBeforeTheTerm checks that a new leader checks all open origins, in particular that of
// its predecessor.
func TestNodeGoneBeforeTheTerm(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		openSession(t, c.nodes[0].node)
		c.step.Lock()
		c.mu.Lock()
		c.exited[c.nodes[0].id] = true
		c.mu.Unlock()
		c.crash(0)
		c.elect(1, 0)
		c.step.Unlock()
		time.Sleep(100 * time.Millisecond)
		for _, o := range origins(c.nodes[1].node) {
			if o.Node == c.nodes[0].id && o.Open {
				t.Error("the crashed leader's origin is still open")
			}
		}
	})
}

// TestDigestsAgree checks that within about a second of the last change, all replicas have the same
// digest (state hash) for the same Mark. A Mark is a log item that makes every node compute its
// digest, and a Verify item publishes the results.
func TestDigestsAgree(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		s, _ := openSession(t, c.nodes[1].node)
		for k := range uint64(3) {
			publish(t, s, k+1)
			time.Sleep(1100 * time.Millisecond)
			status := c.nodes[2].node.ClusterStatus(t.Context())
			if status.Leader != "n1" || len(status.Nodes) != 3 {
				t.Fatalf("ClusterStatus() = %+v, want leader n1 and 3 nodes", status)
			}
			for _, n := range status.Nodes {
				if n.Digest != status.Nodes[0].Digest || n.Digest.Index < uint64(c.logLen())-2 {
					t.Errorf("nodes = %+v, want equal digests from within 2 entries of the last index, %d", status.Nodes, c.logLen())
				}
			}
		}
		time.Sleep(2 * time.Second)
		if c.nodes[1].node.alarms.LeaderReport(0).Verified == 0 {
			t.Error("no Mark is recorded as verified")
		}
	})
}

// TestDigestMismatch checks that publishers are blocked while no digest has a majority, and that a
// node whose digest differs from the majority's exits.
func TestDigestMismatch(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1]
		index := digestOf(n.node).Index
		a, b := command.DigestReport{Node: "a", Hash: [16]byte{1}}, command.DigestReport{Node: "b", Hash: [16]byte{2}}
		must(t, c.nodes[0].Propose(t.Context(), command.AppendVerify(nil, index, 3, []command.DigestReport{a, b})))
		s, _ := openSession(t, n.node)
		if open, _ := n.node.alarms.CanPublish(); open {
			t.Error("publishers are not blocked although no digest has a majority")
		}
		publish(t, s, 1) // a change causes another Mark and Verify
		time.Sleep(5 * time.Second)
		if open, _ := n.node.alarms.CanPublish(); !open {
			t.Error("publishers are blocked although a majority agrees again")
		}
		b.Hash = a.Hash
		must(t, c.nodes[0].Propose(t.Context(), command.AppendVerify(nil, digestOf(n.node).Index, 3, []command.DigestReport{a, b})))
		time.Sleep(time.Second)
		if n.fatalError() == nil {
			t.Error("a diverged node did not exit")
		}
	})
}

func digestOf(n *Node) DigestStatus { return n.reporter.status().Digest }

// TestTick checks that the leader proposes a Tick when a timer is due, and not before.
func TestTick(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		s, d := openSession(t, c.nodes[1].node)
		timeout := content.Table{{Name: "x-consumer-timeout", Value: (30 * time.Minute).Milliseconds()}}
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true, Arguments: timeout.Append(nil)}).Append(nil)))
		publish(t, s, 1)
		consume := command.Consume{Ref: ref(s), Queue: "q", Tag: "c", GrantMessages: 10, GrantBytes: 1 << 20}
		must(t, s.Submit(t.Context(), consume.Append(nil)))
		time.Sleep(10 * time.Second)
		before := c.logLen()
		time.Sleep(29 * time.Minute)
		if got := c.logLen() - before; got != 0 {
			t.Errorf("%d log entries were written before the consumer timeout was due, want 0", got)
		}
		time.Sleep(2 * time.Minute)
		if d.count(fsm.ChannelFailed, 0)+d.count(fsm.ConsumerCancelled, 0) != 1 {
			t.Errorf("effects = %+v, want one ChannelFailed or ConsumerCancelled from the consumer timeout", d.effects)
		}
		if got := c.logLen() - before; got > 4 {
			t.Errorf("one consumer timeout wrote %d log entries, want at most 4", got)
		}
	})
}

// TestTicksContinue checks that work that does not fit into one entry continues immediately, with
// one Tick per entry.
func TestTicksContinue(t *testing.T) {
	unchecked := func(i int) Config {
		cfg := memConfig(i)
		cfg.CheckState = false
		return cfg
	}
	inClusterOf(t, 3, unchecked, func(t *testing.T, c *memCluster) {
		s, _ := openSession(t, c.nodes[1].node)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(nil)))
		for range 45_000 {
			publish(t, s, 0)
		}
		time.Sleep(10 * time.Second)
		before := c.logLen()
		must(t, s.Submit(t.Context(), (&command.DeleteQueue{Ref: ref(s), Name: "q"}).Append(nil)))
		time.Sleep(200 * time.Millisecond)
		if got := c.logLen() - before; got != 5 {
			t.Errorf("deleting a queue of 45,000 messages wrote %d log entries, want 5 (the command and 4 Ticks)", got)
		}
		c.nodes[0].node.View(func(st *fsm.State) {
			if left := st.Stats().Entries; left != 0 {
				t.Errorf("%d messages are left after the queue was deleted, want 0", left)
			}
		})
	})
}
