package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestEndOfLeadershipClosesStreamsAndDropsTheQueue(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader, follower := c.leader(), c.follower()
		release := leader.holdApply()
		defer release()
		own, remote := leader.openStream(), follower.openStream()
		leader.send(own, 1, 1) // stays in flight, because Apply is blocked
		ls := leader.group.readyLeader()
		eventually(t, "the first entry to be in flight", func() bool { n, _ := ls.queueSize(); return n == 0 })
		leader.send(own, 2, 5)
		follower.send(remote, 1, 5)
		eventually(t, "the queue to fill", func() bool { n, _ := ls.queueSize(); return n == 9 })

		transferred := make(chan error, 1)
		go func() { transferred <- leader.group.TransferLeadership(context.Background()) }()
		awaitClosed(t, own)
		awaitClosed(t, remote)
		if n, _ := ls.queueSize(); n != 0 {
			t.Errorf("%d proposals remain in the queue after the leadership has ended", n)
		}
		if err := ls.enqueue(nil, nil, proposal{data: testProposal("x", 1, "late")}); err != ErrNotLeader {
			t.Errorf("enqueue() after the leadership has ended = %v, want ErrNotLeader", err)
		}
		release()
		if err := <-transferred; err != nil {
			t.Errorf("TransferLeadership() = %v, want nil", err)
		}
		c.leader()
		follower.awaitApplied(follower.send(follower.openStream(), 1, 5)...)
		if got := follower.machine.copyState(); got.Last[leader.name] != 1 {
			t.Errorf("%d of the old leader's proposals were applied, but only the first was in flight", got.Last[leader.name])
		}
	})
}

func TestFlowControl(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader, follower := c.leader(), c.follower()
	release := leader.holdApply()
	defer release()
	s := follower.openStream()
	const size = 64 << 10
	const items = (queueBytesMax + 2*streamWindowBytes) / size // more than flow control admits
	var sent atomic.Int64
	done := make(chan error, 1)
	go func() {
		for n := range uint64(items) {
			if err := s.Send(testProposal("big", n+1, fmt.Sprint(n)+strings.Repeat("x", size))); err != nil {
				done <- err
				return
			}
			sent.Add(size)
		}
		done <- nil
	}()
	ls := leader.group.readyLeader()
	eventually(t, "the queue to fill", func() bool { _, bytes := ls.queueSize(); return bytes > queueBytesMax-2*size })
	// The leader stops reading for longer than streamReadTimeout, and its heartbeats keep the
	// stream open.
	heartbeats := func() int {
		follower.machine.mu.Lock()
		defer follower.machine.mu.Unlock()
		return follower.machine.heartbeats[leader.group.Self()]
	}
	before := heartbeats()
	follower.await("heartbeats from a leader that does not read", func() bool { return heartbeats() >= before+int(streamReadTimeout/streamHeartbeatInterval)+2 })
	// The data sent is limited by the queue, the window, the entry in flight and the proposal that
	// Send is blocked on.
	if n := sent.Load(); n > queueBytesMax+streamWindowBytes+entryBytesMin+2*size {
		t.Errorf("%d bytes were sent to a leader that does not read, which exceeds the flow control limit", n)
	}
	select {
	case err := <-done:
		t.Fatalf("sending finished with error %v, want it to block", err)
	case <-s.Done():
		t.Fatal("the stream closed while flow control blocked the sender")
	default:
	}
	release()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	follower.await("all proposals to be applied", func() bool { return follower.machine.copyState().Last["big"] == items })
}

func TestInvalidProposalClosesOnlyItsStream(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader, follower := c.leader(), c.follower()
	own, remote := leader.openStream(), follower.openStream()
	if err := remote.Send([]byte("nonsense")); err != nil {
		t.Fatal(err)
	}
	awaitClosed(t, remote)
	if cause := remote.closeCause(); !strings.Contains(cause, "not an item") {
		t.Errorf("close cause = %q, want the error of CheckItem", cause)
	}
	follower.awaitApplied(leader.send(own, 1, 1)...)
	if err := own.Send([]byte("nonsense")); err != ErrStreamOver {
		t.Errorf("Send(invalid proposal) on the leader's own stream = %v, want ErrStreamOver", err)
	}
	if err := own.Send(testProposal("n", 1, "x")); err != ErrStreamOver {
		t.Errorf("Send() after an invalid proposal = %v, want ErrStreamOver", err)
	}
	follower.awaitApplied(follower.send(follower.openStream(), 1, 1)...)
}

func TestNewerStreamReplacesOlder(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader, follower := c.leader(), c.follower()
	for _, x := range []*testNode{leader, follower} {
		first := x.openStream()
		second := x.openStream()
		awaitClosed(t, first)
		if err := first.Send(testProposal("x", 1, "late")); err != ErrStreamOver {
			t.Errorf("%s: Send() on a replaced stream = %v, want ErrStreamOver", x.name, err)
		}
		follower.awaitApplied(x.send(second, 1, 3)...)
	}
	// The leader closes the older stream even if the origin does not.
	ls := leader.group.readyLeader()
	old, err := ls.attachStream("origin")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ls.attachStream("origin"); err != nil {
		t.Fatal(err)
	}
	if err := old.enqueue(proposal{data: testProposal("x", 1, "late")}); err != ErrStreamOver {
		t.Errorf("enqueue() on a replaced stream = %v, want ErrStreamOver", err)
	}
}

// runOrigin behaves like the broker. It numbers its proposals, and resends the unapplied ones on
// every new stream and after each gap, but never on a timer.
func (x *testNode) runOrigin(ctx context.Context, total uint64) error {
	for ctx.Err() == nil {
		s, err := x.group.openStream(ctx)
		if err != nil {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
			}
			continue
		}
		if x.feed(ctx, s, total) {
			return nil
		}
	}
	return ctx.Err()
}

// feed sends proposals on s. It returns true when all have been applied, and false if the stream
// closes first.
func (x *testNode) feed(ctx context.Context, s *Stream, total uint64) bool {
	m := x.machine
	next, gapAt := uint64(0), uint64(0)
	for {
		m.mu.Lock()
		last, changed, gap := m.state.Last[x.name], m.changed, m.gaps[x.name]
		m.mu.Unlock()
		switch {
		case last == total:
			return true
		case next == 0:
			next = last + 1
		case gap == last+1 && gapAt != gap && next > gap:
			next, gapAt = gap, gap
		}
		if next <= total && next <= last+64 { // at most 64 unapplied proposals
			if s.Send(testProposal(x.name, next, fmt.Sprintf("%s-%d", x.name, next))) != nil {
				return false
			}
			next++
			continue
		}
		select {
		case <-changed:
		case <-s.Done():
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func TestProposalsApplyOnceAcrossLeaderChanges(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	c.leader()
	ctx, cancel := context.WithTimeout(context.Background(), 2*testTimeout)
	defer cancel()
	const total = 3000
	var origins sync.WaitGroup
	for _, x := range c.nodes {
		origins.Go(func() {
			if err := x.runOrigin(ctx, total); err != nil {
				t.Errorf("%s: runOrigin() = %v, want nil", x.name, err)
			}
		})
	}
	for range 5 {
		old := c.leader()
		seen := old.machine.copyState().Last[old.name]
		old.await("more proposals to be applied", func() bool { l := old.machine.copyState().Last[old.name]; return l == total || l > seen+100 })
		if err := old.group.TransferLeadership(ctx); err != nil {
			t.Logf("TransferLeadership() failed: %v", err)
		}
	}
	origins.Wait()
	want := c.nodes[0]
	want.await("all proposals to be applied", func() bool { return len(want.machine.copyState().Payloads) == 3*total })
	for _, x := range c.nodes {
		x.await("all proposals to be applied", func() bool { return slices.Equal(x.machine.copyState().Payloads, want.machine.copyState().Payloads) })
		x.machine.mu.Lock()
		for i := 1; i < len(x.machine.leadCalls); i++ {
			if (x.machine.leadCalls[i] == 0) == (x.machine.leadCalls[i-1] == 0) {
				t.Errorf("%s: Lead and Follow do not alternate: %v", x.name, x.machine.leadCalls)
			}
		}
		x.machine.mu.Unlock()
	}
}
