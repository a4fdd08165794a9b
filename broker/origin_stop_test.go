package broker

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestStopLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, d := openSession(t, n)
		publish(t, s, 1)
		start := time.Now()
		must(t, n.Stop(t.Context()))
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("Stop took %v, want at most 3s", took)
		}
		if d.count(fsm.Published, 0) != 1 {
			t.Error("a publish from before Stop was not confirmed")
		}
		if !strings.Contains(d.endText(), "shutdown") {
			t.Errorf("the session ended with %q, want a shutdown reason", d.endText())
		}
		if c.leaderIndex() == 0 {
			t.Error("the stopped node is still the leader")
		}
		time.Sleep(time.Second)
		for _, o := range origins(c.nodes[1].node) {
			if o.Node == c.nodes[0].id && (o.Open || o.Boot != 1) {
				t.Errorf("the stopped node's origin = %+v, want boot 1, closed", o)
			}
		}
		if err := s.Submit(t.Context(), nil); !errors.Is(err, ErrSessionOver) {
			t.Errorf("Submit() after Stop = %v, want ErrSessionOver", err)
		}
		if _, err := n.OpenSession(t.Context(), SessionSpec{VHost: "/"}, &recorder{}); !errors.Is(err, ErrNotAccepting) {
			t.Errorf("OpenSession() after Stop = %v, want ErrNotAccepting", err)
		}
	})
}

// TestStopCountsNoFailedDelivery closes a session while its node is stopping. The session must end
// as part of the node's shutdown, so that its unacked messages do not count as failed deliveries.
func TestStopCountsNoFailedDelivery(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		s, _ := openSession(t, n)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q"}).Append(nil)))
		publish(t, s, 0)
		must(t, s.Submit(t.Context(), (&command.Get{Ref: ref(s), Queue: "q"}).Append(nil)))
		time.Sleep(time.Second)
		c.stalled.Store(true)
		publish(t, s, 0) // Stop waits for this publish
		var ends sync.WaitGroup
		ends.Go(func() { must(t, n.Stop(t.Context())) })
		time.Sleep(time.Second)
		ends.Go(func() { s.Close(t.Context()) })
		time.Sleep(time.Second / 2)
		c.stalled.Store(false)
		notify.Signal(c.kick)
		ends.Wait()

		other, d := openSession(t, c.nodes[0].node)
		must(t, other.Submit(t.Context(), (&command.Get{Ref: ref(other), Queue: "q"}).Append(nil)))
		time.Sleep(time.Second)
		d.mu.Lock()
		defer d.mu.Unlock()
		if e := d.effects[len(d.effects)-1]; e.Kind != fsm.Delivered || e.Acquired != 1 || e.Deliveries != 0 {
			t.Errorf("last effect = %+v, want a delivery with Acquired 1 and Deliveries 0", e)
		}
	})
}

// TestStopWaitsWhileThereIsAQuorum checks that Stop waits for a stalled log only as long as a
// quorum is running.
func TestStopWaitsWhileThereIsAQuorum(t *testing.T) {
	for gone, want := range map[int]error{1: errUnclean, 2: nil} {
		inCluster(t, 3, func(t *testing.T, c *memCluster) {
			n := c.nodes[2].node
			s, d := openSession(t, n)
			c.stalled.Store(true)
			publish(t, s, 1)
			time.AfterFunc(time.Second, func() {
				c.mu.Lock()
				defer c.mu.Unlock()
				for _, other := range c.nodes[:gone] {
					c.exited[other.id] = true
				}
			})
			start := time.Now()
			err := n.Stop(t.Context())
			took := time.Since(start)
			if !errors.Is(err, want) || took < time.Second || (took <= time.Second+quorumCheckInterval) != (want == nil) || d.endText() == "" {
				t.Errorf("with %d of 3 nodes exited, Stop() = %v after %v and closed clients with %q; want %v, closed clients, and an early return only without a quorum", gone, err, took, d.endText(), want)
			}
		})
	}
}

// TestStopIsBounded checks that Stop returns in time on a single node, without a leader, before
// Run, and when it is called twice.
func TestStopIsBounded(t *testing.T) {
	bounded := func(t *testing.T, n *Node) {
		t.Helper()
		start := time.Now()
		err := n.Stop(t.Context())
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("Stop took %v (error %v), want at most 10s", took, err)
		}
	}
	t.Run("alone", func(t *testing.T) {
		inCluster(t, 1, func(t *testing.T, c *memCluster) {
			openSession(t, c.nodes[0].node)
			bounded(t, c.nodes[0].node)
			if origins(c.nodes[0].node)[0].Open {
				t.Error("the stopped node's origin is still open")
			}
			bounded(t, c.nodes[0].node)
		})
	})
	t.Run("no leader", func(t *testing.T) {
		inCluster(t, 3, func(t *testing.T, c *memCluster) {
			s, d := openSession(t, c.nodes[1].node)
			c.step.Lock()
			c.depose(0)
			c.step.Unlock()
			publish(t, s, 1)
			bounded(t, c.nodes[1].node)
			if d.endText() == "" {
				t.Error("the node's clients were not closed")
			}
		})
	})
	t.Run("before run", func(t *testing.T) {
		faketime.Test(t, func(t *testing.T) {
			n, err := New(memConfig(0))
			must(t, err)
			bounded(t, n)
		})
	})
}

func TestNodeWithoutClientsDoesNotWaitForALeaderToStop(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		standby := makeStandby(t, c)
		c.loseLeader()
		stopAtOnce := func(name string, n *Node) {
			began := time.Now()
			must(t, n.Stop(t.Context()))
			if took := time.Since(began); took > 0 {
				t.Errorf("stopping %s took %v of simulated time", name, took)
			}
		}
		stopAtOnce("a standby", standby.node)
		time.Sleep(2 * quorumLossTimeout)
		stopAtOnce("a node that has closed its clients", c.nodes[1].node)
	})
}
