package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func longPollOf(queue string) ReceiveSpec {
	return ReceiveSpec{Queue: queue, Messages: 1, VisibilityMillis: 3_600_000, Wait: 20 * time.Second}
}

func mustReceive(t *testing.T, n *Node, spec ReceiveSpec) []fsm.Effect {
	t.Helper()
	received, err := n.Receive(t.Context(), guest, spec)
	must(t, err)
	defer received.Close()
	return received.Messages
}

func settle(t *testing.T, n *Node, messages ...fsm.Effect) {
	t.Helper()
	mustRequest(t, n, func(ref command.Ref, request uint64) command.Command {
		c := &command.Settle{Ref: ref, Request: request, Queue: "q"}
		for _, m := range messages {
			c.Handles = append(c.Handles, m.Lease.Handle)
		}
		return c
	})
}

type receiveResult struct {
	bodies []string
	err    error
}

// startReceive runs a receive in the background, and returns once that has finished or is waiting.
func startReceive(ctx context.Context, n *Node, spec ReceiveSpec) chan receiveResult {
	results := make(chan receiveResult, 1)
	go func() {
		received, err := n.Receive(ctx, guest, spec)
		r := receiveResult{err: err}
		for _, m := range received.Messages {
			r.bodies = append(r.bodies, string(m.Body))
		}
		received.Close()
		results <- r
	}()
	synctest.Wait()
	return results
}

// finished returns the result of a receive that must have finished by now.
func finished(t *testing.T, results chan receiveResult) receiveResult {
	t.Helper()
	if synctest.Wait(); len(results) == 0 {
		t.Fatal("the receive is still waiting")
	}
	return <-results
}

func wantBodies(t *testing.T, results chan receiveResult, want ...string) {
	t.Helper()
	if r := finished(t, results); r.err != nil || !slices.Equal(r.bodies, want) {
		t.Errorf("Receive() = %q, %v, want %q", r.bodies, r.err, want)
	}
}

func wantWaiting(t *testing.T, results chan receiveResult) {
	t.Helper()
	if synctest.Wait(); len(results) > 0 {
		t.Fatalf("Receive() = %v, want it to wait", <-results)
	}
}

// withQueue runs a test on a cluster that has the queue "q", and then checks that the polls have
// left nothing behind.
func withQueue(t *testing.T, f func(t *testing.T, c *memCluster, n *Node)) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		mustRequest(t, c.nodes[1].node, createQueue("q"))
		f(t, c, c.nodes[1].node)
		synctest.Wait()
		for i, m := range c.nodes {
			if m.node.receiver.polls.Watching() || !m.node.receiver.replyMemory.TryAcquire(replyBytesMax) {
				t.Errorf("node %d still has a line of polls or a reservation", i)
			}
		}
	})
}

// receivesInLog returns the number of Receive commands that have been committed.
func (c *memCluster) receivesInLog() int { return c.commandsInLog(command.KindReceive) }

// commandsInLog returns the number of committed commands of a kind.
func (c *memCluster) commandsInLog(kind command.Kind) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.log {
		_, items, _ := command.OpenEntry(e.data)
		for item, ok, _ := items.Next(); ok; item, ok, _ = items.Next() {
			for one, rest, ok := command.Next(item.Commands); ok; one, rest, ok = command.Next(rest) {
				if command.KindOf(one) == kind {
					count++
				}
			}
		}
	}
	return count
}

func TestPollsOfAnEmptyQueueWriteNothing(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		mustSend(t, n, "in flight")
		mustReceive(t, n, longPollOf("q"))
		//test:faketime withQueue runs the test in fake time.
		time.Sleep(5 * time.Minute) // lets the leader compare the digests
		before, start := c.logLen(), time.Now()
		for _, m := range c.nodes {
			mustReceive(t, m.node, ReceiveSpec{Queue: "q", Messages: 10})
			mustReceive(t, m.node, longPollOf("q"))
		}
		if written, took := c.logLen()-before, time.Since(start); written != 0 || took != time.Minute {
			t.Errorf("three short and three long polls wrote %d entries in %v, want 0 in 1m0s", written, took)
		}
	})
}

func TestWaitingPollGetsNothingAfterItsKeyIsRevoked(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		other := c.nodes[2].node
		key, err := other.CreateAccessKey(t.Context(), AccessKeySpec{User: guest.User, VHost: guest.VHost})
		must(t, err)
		_, err = n.LookUpAccessKey(t.Context(), key.ID, "127.0.0.1:1")
		must(t, err)
		spec := longPollOf("q")
		spec.AccessKey = key.ID
		revoked := startReceive(t.Context(), n, spec)
		next := startReceive(t.Context(), n, longPollOf("q"))
		wantWaiting(t, revoked)

		must(t, other.RevokeAccessKey(t.Context(), key.ID))
		mustSend(t, other, "a")
		var refusal *Refusal
		if r := finished(t, revoked); !errors.As(r.err, &refusal) || refusal.Code != fsm.AccessRefused {
			t.Errorf("the poll with the revoked key returned %q, %v, want AccessRefused", r.bodies, r.err)
		}
		wantBodies(t, next, "a")
	})
}

func TestOneMessageWakesOnePoll(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		var polls []chan receiveResult
		for range 50 {
			polls = append(polls, startReceive(t.Context(), n, longPollOf("q")))
		}
		mustSend(t, c.nodes[2].node, "a")
		wantBodies(t, polls[0], "a")
		mustSend(t, c.nodes[2].node, "b", "b", "b")
		for _, poll := range polls[1:4] {
			wantBodies(t, poll, "b")
		}
		time.Sleep(20 * time.Second) //test:faketime withQueue runs the test in fake time.
		for _, poll := range polls[4:] {
			wantBodies(t, poll)
		}
		if got := c.receivesInLog(); got != 4 {
			t.Errorf("50 polls wrote %d receives for 4 messages, want 4", got)
		}
	})
}

func TestNewPollDoesNotCompeteForAClaimedMessage(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		mustSend(t, n, "a")
		resume := c.stall()
		first, second := startReceive(t.Context(), n, longPollOf("q")), startReceive(t.Context(), n, longPollOf("q"))
		resume()
		wantBodies(t, first, "a")
		mustSend(t, n, "b")
		wantBodies(t, second, "b")
		if got := c.receivesInLog(); got != 2 {
			t.Errorf("two polls wrote %d receives for two messages", got)
		}
	})
}

// TestNoPollSleepsBesideAMessage lets polls compete on all nodes, while some of them give up. Fake
// time does not advance meanwhile, so a lost wake-up cannot be hidden by a timeout.
func TestNoPollSleepsBesideAMessage(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		const messages = 150
		stop := make(chan struct{})
		got := make(chan string, 2*messages)
		var clients sync.WaitGroup
		impatient, giveUp := context.WithCancel(t.Context())
		for i := range 18 {
			spec, ctx := longPollOf("q"), t.Context()
			if spec.Messages, spec.Stop = uint8(1+i%4), stop; i < 9 {
				ctx = impatient
			}
			clients.Go(func() {
				for more := true; more; {
					received, _ := c.nodes[i%3].node.Receive(ctx, guest, spec)
					for _, m := range received.Messages {
						got <- string(m.Body)
					}
					more = len(received.Messages) > 0
					received.Close()
				}
			})
		}
		for i := range messages {
			clients.Go(func() {
				if mustSend(t, c.nodes[i%3].node, fmt.Sprint(i)); i == messages/2 {
					giveUp()
				}
			})
		}
		if synctest.Wait(); len(got) != messages {
			t.Errorf("the polls have received %d messages, want %d", len(got), messages)
		}
		giveUp()
		close(stop)
		clients.Wait()
	})
}

func TestPollThatLeavesPassesItsTurnOn(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		ctx, disconnect := context.WithCancel(t.Context())
		first, second := startReceive(ctx, n, longPollOf("q")), startReceive(t.Context(), n, longPollOf("q"))
		n.receiver.replyMemory.TryAcquire(replyBytesMax) // keeps the first poll from using its turn
		mustSend(t, n, "m")
		wantWaiting(t, first)
		disconnect()
		finished(t, first)
		n.receiver.replyMemory.Release(replyBytesMax)
		wantBodies(t, second, "m")
	})
}

func TestWhatWakesAPoll(t *testing.T) {
	onChannel := func(t *testing.T, n *Node, build func(command.Ref) command.Command) {
		s, _ := openSession(t, n)
		must(t, s.Submit(t.Context(), build(ref(s)).Append(nil)))
		must(t, s.AwaitApplied(t.Context()))
	}
	redeclare := func(t *testing.T, n *Node, arguments content.Table) {
		onChannel(t, n, func(ref command.Ref) command.Command { return &command.DeleteQueue{Ref: ref, Name: "q"} })
		onChannel(t, n, func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: "q", Durable: true, Arguments: arguments.Append(nil)}
		})
	}
	//test:faketime withQueue runs the cases in fake time.
	afterFiveSeconds := func() { time.Sleep(5*time.Second + 100*time.Millisecond) }
	// Each case holds a message back, and returns a function that frees it.
	for name, holdBack := range map[string]func(t *testing.T, n *Node) (free func()){
		"the end of a delay": func(t *testing.T, n *Node) func() {
			mustRequest(t, n, sendBodies("q", 5*time.Second, "m"))
			return afterFiveSeconds
		},
		"the end of a lease": func(t *testing.T, n *Node) func() {
			mustSend(t, n, "m")
			mustReceive(t, n, ReceiveSpec{Queue: "q", Messages: 1, VisibilityMillis: 5000})
			return afterFiveSeconds
		},
		"a rate limit": func(t *testing.T, n *Node) func() {
			redeclare(t, n, content.Table{{Name: "x-rate", Value: "1/5s"}})
			mustSend(t, n, "first", "m")
			mustReceive(t, n, longPollOf("q"))
			return afterFiveSeconds
		},
		"a concurrency limit": func(t *testing.T, n *Node) func() {
			redeclare(t, n, content.Table{{Name: "x-concurrency", Value: int32(1)}})
			mustSend(t, n, "first", "m")
			first := mustReceive(t, n, longPollOf("q"))
			return func() { settle(t, n, first...) }
		},
		"a resume": func(t *testing.T, n *Node) func() {
			onChannel(t, n, func(ref command.Ref) command.Command { return &command.PauseQueue{Ref: ref, Name: "q"} })
			mustSend(t, n, "m")
			return func() {
				onChannel(t, n, func(ref command.Ref) command.Command { return &command.PauseQueue{Ref: ref, Name: "q", Resume: true} })
			}
		},
		"an AMQP client that leaves": func(t *testing.T, n *Node) func() {
			mustSend(t, n, "m")
			s, _ := openSession(t, n)
			must(t, s.Submit(t.Context(), (&command.Get{Ref: ref(s), Queue: "q"}).Append(nil)))
			must(t, s.AwaitApplied(t.Context()))
			return func() {
				must(t, s.Submit(t.Context(), (&command.CloseChannel{Ref: ref(s)}).Append(nil)))
			}
		},
		"a message in a new queue of the same name": func(t *testing.T, n *Node) func() {
			return func() {
				s, _ := openSession(t, n)
				commands := (&command.DeleteQueue{Ref: ref(s), Name: "q"}).Append(nil)
				must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(commands)))
				must(t, s.AwaitApplied(t.Context()))
				mustSend(t, n, "m")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
				free := holdBack(t, c.nodes[2].node)
				synctest.Wait()
				before := c.receivesInLog()
				poll := startReceive(t.Context(), n, longPollOf("q"))
				wantWaiting(t, poll)
				free()
				wantBodies(t, poll, "m")
				if got := c.receivesInLog() - before; got != 1 {
					t.Errorf("the poll wrote %d receives, want 1", got)
				}
			})
		})
	}
}

func TestPollWithANewAttemptIDWaitsInLine(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		spec := longPollOf("q")
		spec.AttemptID = "new"
		first, second := startReceive(t.Context(), n, spec), startReceive(t.Context(), n, longPollOf("q"))
		mustSend(t, n, "a")
		wantBodies(t, first, "a")
		mustSend(t, n, "b")
		wantBodies(t, second, "b")
	})
}

// An empty result would keep the client on this node, while an error sends it to another one.
func TestPollFailsOnANodeThatIsCutOff(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		c.loseLeader()
		for _, queue := range []string{"created elsewhere", "q"} {
			if _, err := n.Receive(t.Context(), guest, longPollOf(queue)); !errors.Is(err, ErrNotAccepting) {
				t.Errorf("Receive(%q) = %v, want ErrNotAccepting", queue, err)
			}
		}
	})
}

// The node can stop after it has admitted a poll, and before that poll has begun to wait.
func TestPollDoesNotBeginToWaitOnAStoppedNode(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		admitted := &receiveCall{receiver: n.receiver, who: guest, spec: longPollOf("q")}
		must(t, n.Stop(t.Context()))
		if _, isFinished, err := admitted.longPoll(t.Context()); !isFinished || err != nil {
			t.Errorf("the poll has finished: %v, with the error %v; want an empty result at once", isFinished, err)
		}
	})
}

func TestWhichErrorsEndAPollEmptyOnAStoppedNode(t *testing.T) {
	n, err := New(memConfig(0))
	must(t, err)
	defer n.Close()
	must(t, n.Stop(t.Context()))
	for name, c := range map[string]struct {
		err     error
		isEmpty bool
	}{
		"the stop itself":                  {ErrNotAccepting, true},
		"the queue's limit of leases":      {&Refusal{Code: fsm.ResourceError}, true},
		"a missing permission":             {&Refusal{Code: fsm.AccessRefused}, false},
		"a lease that may have been taken": {ErrOutcomeUnknown, false},
	} {
		if got := (&receiveCall{receiver: n.receiver}).longPollError(c.err); (got == nil) != c.isEmpty {
			t.Errorf("%s: the poll returns the error %v", name, got)
		}
	}
}

func TestQueueDeletionEndsPolls(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		first, second := startReceive(t.Context(), n, longPollOf("q")), startReceive(t.Context(), n, longPollOf("q"))
		mustRequest(t, c.nodes[2].node, func(ref command.Ref, request uint64) command.Command {
			return &command.DeleteObject{Ref: ref, Request: request, Name: "q"}
		})
		wantRefusal(t, finished(t, first).err, fsm.NotFound)
		wantRefusal(t, finished(t, second).err, fsm.NotFound)
	})
}

func TestPollsKeepAQueueFromExpiring(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		mustRequest(t, n, func(ref command.Ref, request uint64) command.Command {
			arguments := content.Table{{Name: "x-expires", Value: int32(100_000)}}
			return &command.CreateObject{Ref: ref, Request: request, Name: "temporary", Arguments: arguments.Append(nil)}
		})
		for range 12 {
			mustReceive(t, n, longPollOf("temporary"))
		}
		if got := c.receivesInLog(); got != 4 {
			t.Errorf("12 polls in four minutes wrote %d receives, want 4", got)
		}
	})
}

func TestRestoreEndsPolls(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		poll := startReceive(t.Context(), n, longPollOf("q"))
		c.nodes[1].setPartitioned(true)
		mustSend(t, c.nodes[2].node, "m")
		c.step.Lock()
		c.restore(2, 1)
		c.nodes[1].setPartitioned(false)
		c.step.Unlock()
		wantBodies(t, poll)

		_, accepting := n.Accepting()
		<-accepting
		wantBodies(t, startReceive(t.Context(), n, longPollOf("q")), "m")
		poll = startReceive(t.Context(), n, longPollOf("q"))
		mustSend(t, c.nodes[2].node, "next")
		wantBodies(t, poll, "next")
	})
}

func TestPollOnALaggingNode(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		// The node is down while the others apply a request, and stays behind until catchUp.
		lagBehind := func(build BuildRequest) (catchUp func()) {
			c.nodes[1].setUp(false)
			mustRequest(t, c.nodes[2].node, build)
			return func() {
				c.nodes[1].setUp(true)
				notify.Signal(c.kick)
			}
		}
		catchUp := lagBehind(sendBodies("q", 0, "m"))
		poll := startReceive(t.Context(), n, ReceiveSpec{Queue: "q", Messages: 1, VisibilityMillis: 60_000})
		catchUp()
		wantBodies(t, poll, "m")

		catchUp = lagBehind(createQueue("new"))
		poll = startReceive(t.Context(), n, longPollOf("new"))
		catchUp()
		mustRequest(t, c.nodes[2].node, sendBodies("new", 0, "m"))
		wantBodies(t, poll, "m")
	})
}

func TestMessagesOfAClientThatHasGone(t *testing.T) {
	for attemptID, wantReady := range map[string]int{"": 1, "the client will retry": 0} {
		withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
			mustSend(t, n, "m")
			resume := c.stall()
			ctx, disconnect := context.WithCancel(t.Context())
			spec := longPollOf("q")
			spec.AttemptID = attemptID
			poll := startReceive(ctx, n, spec)
			disconnect()
			if err := finished(t, poll).err; !errors.Is(err, context.Canceled) {
				t.Errorf("Receive() = %v, want the context's error", err)
			}
			resume()
			if q, _ := n.Queue("/", "q"); q.Ready != wantReady || c.receivesInLog() != 1 {
				t.Errorf("after %d receives with the attempt ID %q, %d messages are ready, want %d", c.receivesInLog(), attemptID, q.Ready, wantReady)
			}
		})
	}
}

func TestReplyMemoryIsBounded(t *testing.T) {
	withQueue(t, func(t *testing.T, c *memCluster, n *Node) {
		// The small messages make the average, and so the reservation, too small for the first one.
		large := strings.Repeat("x", 1<<20)
		mustSend(t, n, large)
		mustSend(t, n, make([]string, command.SendEntriesMax)...)
		spec := ReceiveSpec{Queue: "q", Messages: 1, VisibilityMillis: 3_600_000}

		// Other replies hold nearly all of the memory.
		const othersBytes = replyBytesMax - 1<<19
		n.receiver.replyMemory.TryAcquire(othersBytes)
		if _, err := n.Receive(t.Context(), guest, spec); err != ErrBusy {
			t.Errorf("Receive() without memory for the reply = %v, want ErrBusy", err)
		}
		if q, _ := n.Queue("/", "q"); q.Held != 0 {
			t.Errorf("the receive has leased %d messages without memory for them", q.Held)
		}
		poll := startReceive(t.Context(), n, spec)
		wantWaiting(t, poll)
		n.receiver.replyMemory.Release(othersBytes)
		if r := finished(t, poll); len(r.bodies) != 1 || r.bodies[0] != large {
			t.Errorf("Receive() = %d messages, %v, want the large one", len(r.bodies), r.err)
		}

		mustSend(t, n, large)
		spec.Messages = 10
		for range command.SendEntriesMax / 10 {
			mustReceive(t, n, spec)
		}
		received, err := n.Receive(t.Context(), guest, spec)
		must(t, err)
		defer received.Close()
		if n.receiver.replyMemory.TryAcquire(replyBytesMax - 1<<20 + 1) {
			t.Error("a reply does not hold memory for its messages")
		}
	})
}
