package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

var guest = Principal{VHost: "/", User: "guest"}

func createQueue(name string) BuildRequest {
	return func(ref command.Ref, request uint64) command.Command {
		return &command.CreateObject{Ref: ref, Request: request, Name: name}
	}
}

// sendBodies sends messages to a queue, which become ready after the delay.
func sendBodies(queue string, delay time.Duration, bodies ...string) BuildRequest {
	return func(ref command.Ref, request uint64) command.Command {
		c := &command.Send{Ref: ref, Request: request, Name: queue}
		for _, body := range bodies {
			c.Entries = append(c.Entries, command.SendEntry{
				DelayMillis: delay.Milliseconds(), Copies: []command.SendCopy{{Properties: []byte{0, 0}, Body: []byte(body)}},
			})
		}
		return c
	}
}

func mustRequest(t *testing.T, n *Node, build BuildRequest) Reply {
	t.Helper()
	reply, err := n.Request(t.Context(), guest, build)
	must(t, err)
	return reply
}

func mustSend(t *testing.T, n *Node, bodies ...string) {
	t.Helper()
	_, err := n.Send(t.Context(), guest, sendBodies("q", 0, bodies...))
	must(t, err)
}

func wantRefusal(t *testing.T, err error, code fsm.Code) {
	t.Helper()
	if refusal := new(Refusal); !errors.As(err, &refusal) || refusal.Code != code {
		t.Errorf("the error is %v, want a refusal with code %d", err, code)
	}
}

// stall stops the log until resume is called.
func (c *memCluster) stall() (resume func()) {
	synctest.Wait()
	c.stalled.Store(true)
	return func() {
		c.stalled.Store(false)
		notify.Signal(c.kick)
		synctest.Wait()
	}
}

func TestConcurrentRequestsGetTheirOwnReplies(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		var callers sync.WaitGroup
		for i := range 300 {
			callers.Go(func() {
				if i%3 == 0 {
					name := fmt.Sprint("missing-", i)
					_, err := n.Send(t.Context(), guest, sendBodies(name, 0, "m"))
					if want := "no queue '" + name + "' in vhost '/'"; err == nil || err.Error() != want {
						t.Errorf("Send() to a missing queue = %v, want %s", err, want)
					}
					return
				}
				bodies := make([]string, 1+i%7)
				if reply, err := n.Send(t.Context(), guest, sendBodies("q", 0, bodies...)); err != nil || len(reply.Items) != len(bodies) {
					t.Errorf("Send() of %d messages = %d items, %v", len(bodies), len(reply.Items), err)
				}
			})
		}
		callers.Wait()
	})
}

func TestSharedSessionFollowsItsUser(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n, who := c.nodes[1].node, Principal{VHost: "/", User: "worker"}
		request := func() error {
			_, err := n.Request(t.Context(), who, createQueue("q"))
			return err
		}
		for range 2 {
			wantRefusal(t, request(), fsm.AccessRefused)
			must(t, n.PutUser(t.Context(), UserSpec{Name: who.User}))
			wantRefusal(t, request(), fsm.AccessRefused)
			must(t, n.PutPermission(t.Context(), fsm.PermissionView{VHost: "/", User: who.User, Configure: "other"}))
			wantRefusal(t, request(), fsm.AccessRefused)
			must(t, n.PutPermission(t.Context(), fsm.PermissionView{VHost: "/", User: who.User, Configure: ".*"}))
			must(t, request())
			must(t, n.DeleteUser(t.Context(), who.User))
		}
	})
}

// TestRequestMovesToANewSession checks a request that the log orders after the end of its session.
func TestRequestMovesToANewSession(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		mustSend(t, n, "first")
		conn := n.shared.get(sharedKey{guest, true}).conn
		resume := c.stall()
		var calls sync.WaitGroup
		calls.Go(func() { must(t, n.EndSession(t.Context(), n.pipeline.Origin(), conn, "test")) })
		synctest.Wait()
		calls.Go(func() { mustSend(t, n, "second") })
		synctest.Wait()
		resume()
		calls.Wait()
		if q, _ := n.Queue("/", "q"); q.Ready != 2 {
			t.Errorf("the queue has %d messages, want 2", q.Ready)
		}
	})
}

func TestRequestWithUnknownOutcome(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		resume := c.stall()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := n.Request(ctx, guest, createQueue("q")); !errors.Is(err, ErrOutcomeUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Request() with a timeout = %v, want ErrOutcomeUnknown and the context's error", err)
		}
		resume()

		c.step.Lock()
		c.depose(0)
		c.step.Unlock()
		if _, err := n.Request(t.Context(), guest, createQueue("q")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("Request() without a leader = %v, want ErrOutcomeUnknown", err)
		}
		if _, err := n.Request(t.Context(), guest, createQueue("q")); err != ErrNotAccepting {
			t.Errorf("Request() on a node that is cut off = %v, want ErrNotAccepting", err)
		}
		if err := n.ReadBarrier(t.Context()); err != ErrNotAccepting {
			t.Errorf("ReadBarrier() on a node that is cut off = %v, want ErrNotAccepting", err)
		}

		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		_, accepting := n.Accepting()
		<-accepting
		mustSend(t, n, "after the new boot")
		if reply := mustRequest(t, n, createQueue("q")); reply.Count != 0 {
			t.Error("the request that timed out did not create the queue")
		}
	})
}

func TestSharedSessionsAreNotConnections(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		must(t, n.PutUserLimits(t.Context(), "guest", 1, command.NoLimit))
		must(t, n.PutVHostLimits(t.Context(), "/", 1, command.NoLimit))
		mustRequest(t, n, createQueue("q"))
		openSession(t, n) // takes the only connection
		mustSend(t, n, "m")
		user, _ := n.User("guest")
		var totals fsm.ClientTotals
		n.View(func(s *fsm.State) { totals = s.ClientTotals(n.self) })
		if got := [...]int{len(n.Sessions()), n.Counts().Sessions, user.Connections, totals.Sessions}; got != [...]int{1, 1, 1, 1} {
			t.Errorf("the list, the total, the user and the node count %v connections, want 1 each", got)
		}
	})
}

func TestAlarmBlocksOnlySends(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		mustSend(t, n, "m")
		c.nodes[2].resident.Store(1 << 60)
		time.Sleep(3 * time.Second)
		send := func() error {
			_, err := n.Send(t.Context(), guest, sendBodies("q", 0, "m"))
			return err
		}
		if err := send(); !errors.Is(err, ErrBlocked) {
			t.Errorf("Send() during an alarm = %v, want ErrBlocked", err)
		}

		results := make(chan error, 2*blockedSendsMax)
		for range cap(results) {
			go func() { results <- send() }()
		}
		synctest.Wait()
		if got := len(results); got != blockedSendsMax {
			t.Errorf("%d of %d sends failed without waiting, want half", got, cap(results))
		}
		for range len(results) {
			<-results
		}
		settle(t, n, mustReceive(t, n, ReceiveSpec{Queue: "q", Messages: 1, VisibilityMillis: 1000})...)
		if q, _ := n.Queue("/", "q"); q.Ready+q.Held != 0 {
			t.Errorf("the message was not deleted during the alarm: %+v", q)
		}

		c.nodes[2].resident.Store(0)
		for range blockedSendsMax {
			must(t, <-results)
		}
	})
}

// TestReceivesOvertakeSends fills the window and the lane of the sends, and checks that a receive
// is applied before most of them.
func TestReceivesOvertakeSends(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		mustSend(t, n, "m")
		resume := c.stall()
		const sends = 40
		body := string(make([]byte, 200<<10))
		var calls sync.WaitGroup
		for range sends {
			calls.Go(func() { mustSend(t, n, body) })
		}
		synctest.Wait()
		calls.Go(func() {
			reply := mustRequest(t, n, func(ref command.Ref, request uint64) command.Command {
				return &command.Receive{Ref: ref, Request: request, Queue: "q", Messages: 10, VisibilityMillis: 1000}
			})
			if len(reply.Items) == 10 {
				t.Error("the receive found 10 messages, so it has waited behind the sends")
			}
		})
		synctest.Wait()
		resume()
		calls.Wait()
	})
}

func TestStopLetsRequestsFinish(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		mustRequest(t, n, createQueue("idle"))
		polled := startReceive(t.Context(), n, longPollOf("idle"))
		resume := c.stall()
		var calls sync.WaitGroup
		calls.Go(func() { mustSend(t, n, "m") })
		synctest.Wait()
		calls.Go(func() { must(t, n.Stop(t.Context())) })
		synctest.Wait()
		wantBodies(t, polled)
		if _, err := n.Send(t.Context(), guest, sendBodies("q", 0, "m")); err != ErrNotAccepting {
			t.Errorf("Send() on a stopping node = %v, want ErrNotAccepting", err)
		}
		resume()
		calls.Wait()
	})
}
