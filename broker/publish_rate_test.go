package broker

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

func setRate(t *testing.T, n *Node, vhost string, rate int64) {
	t.Helper()
	_, err := n.Operate(t.Context(), func(ref command.Ref) command.Command {
		return &command.PutQuota{Ref: ref, VHost: vhost, Name: command.QuotaPublishRate, Value: rate}
	})
	must(t, err)
	synctest.Wait()
}

// publishOf returns a function that publishes to the missing queue "q" as fast as the rate allows,
// until its context ends. If txSize is not 0, it uses transactions of that size.
func publishOf(txSize int) func(context.Context, *testing.T, *Node) {
	return func(ctx context.Context, t *testing.T, n *Node) {
		s, _ := openSession(t, n)
		encoded := (&command.Publish{Ref: ref(s), RoutingKey: []byte("q"), Properties: []byte{0, 0}}).Append(nil)
		if txSize > 0 {
			encoded = (&command.Tx{Ref: ref(s), Commands: slices.Repeat(encoded, txSize)}).Append(nil)
		}
		for s.TakeToken() || s.AwaitToken(ctx) == nil {
			for range txSize - 1 {
				s.BorrowToken()
			}
			must(t, s.Submit(t.Context(), encoded))
		}
	}
}

func publishWithSends(ctx context.Context, t *testing.T, n *Node) {
	for ctx.Err() == nil {
		_, err := n.Send(t.Context(), guest, sendBodies("sends", 0, "a", "b", "c"))
		var throttled *ThrottledError
		if !errors.As(err, &throttled) {
			must(t, err)
			continue
		}
		select {
		case <-time.After(throttled.RetryAfter):
		case <-ctx.Done():
		}
	}
}

func publishedInCluster(c *memCluster) (total uint64) {
	c.nodes[0].node.View(func(s *fsm.State) {
		for _, m := range c.nodes {
			counts, _ := s.ClientCounters(m.id)
			total += counts[fsm.PublishCount]
		}
	})
	return total
}

func TestPublishRateIsForTheWholeCluster(t *testing.T) {
	const rate, seconds = 20, 40
	publishers := map[string]func(context.Context, *testing.T, *Node){
		"publishes": publishOf(0), "transactions": publishOf(25), "sends": publishWithSends,
	}
	for name, publish := range publishers {
		for _, nodes := range []int{1, 3} {
			inCluster(t, 3, func(t *testing.T, c *memCluster) {
				mustRequest(t, c.nodes[0].node, createQueue("sends"))
				setRate(t, c.nodes[0].node, "/", rate)
				ctx, stop := context.WithCancel(t.Context())
				var clients sync.WaitGroup
				for _, m := range c.nodes[3-nodes:] {
					clients.Go(func() { publish(ctx, t, m.node) })
				}
				time.Sleep(15 * time.Second) // repays the first bursts
				before := publishedInCluster(c)
				time.Sleep(seconds * time.Second)
				got := float64(publishedInCluster(c)-before) / seconds
				stop()
				clients.Wait()
				if got < 0.9*rate || got > 1.1*rate {
					t.Errorf("%s on %d nodes: %.1f messages per second, want %d", name, nodes, got, rate)
				}
			})
		}
	}
}

// awaitToken returns the channel for the result of AwaitToken, once that call is blocked or done.
func awaitToken(t *testing.T, s *Session) chan error {
	result := make(chan error, 1)
	go func() { result <- s.AwaitToken(t.Context()) }()
	synctest.Wait()
	return result
}

func TestLongWaitForTheRateIsAnnounced(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		const reason = "quota exceeded: vhost '/' is publishing too fast; max-publish-rate is 1 per second"
		n := c.nodes[0].node
		setRate(t, n, "/", 1)
		d := &recorder{}
		s, err := n.OpenSession(t.Context(), SessionSpec{VHost: "/", User: "guest", Traffic: new(Traffic)}, d)
		must(t, err)
		s.BorrowToken()
		must(t, s.AwaitToken(t.Context()))
		if got := d.blockedReasons(); len(got) > 0 {
			t.Errorf("a wait of one second was announced with %q", got)
		}
		if got := n.ownTraffic()[s.Conn()].Throttled; got != reason {
			t.Errorf("after a wait, the session is throttled by %q, want %q", got, reason)
		}
		s.BorrowToken()
		s.BorrowToken()
		must(t, s.AwaitToken(t.Context()))
		if got := d.blockedReasons(); !slices.Equal(got, []string{reason, ""}) {
			t.Errorf("a wait of three seconds was announced with %q, want the quota and then no reason", got)
		}
		time.Sleep(throttledStatePeriod)
		if got := n.ownTraffic()[s.Conn()].Throttled; got != "" {
			t.Errorf("an idle session is throttled by %q", got)
		}
		if got := n.OwnDetails().PublishesThrottled; got != 2 {
			t.Errorf("PublishesThrottled = %d, want 2", got)
		}
		must(t, s.AwaitToken(t.Context()))
		setRate(t, n, "/", -1)
		if got := n.ownTraffic()[s.Conn()].Throttled; got != "" {
			t.Errorf("after the rate was removed, the session is throttled by %q", got)
		}
	})
}

func TestEndOfAnAlarmDoesNotUnblockAThrottledSession(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		setRate(t, c.nodes[0].node, "/", 0)
		s, d := openSession(t, c.nodes[0].node)
		awaitToken(t, s)
		for _, resident := range []int64{1 << 60, 0} {
			c.nodes[0].resident.Store(resident)
			time.Sleep(10 * time.Second)
		}
		const quota = "quota exceeded: vhost '/' may not publish; max-publish-rate is 0"
		if got, want := d.blockedReasons(), []string{quota, "low on memory", quota}; !slices.Equal(got, want) {
			t.Errorf("blocked reasons = %q, want %q", got, want)
		}
	})
}

func TestWhatEndsAWaitForTheRate(t *testing.T) {
	for _, tc := range []struct {
		name string
		end  func(t *testing.T, c *memCluster)
		want error
	}{
		{"a higher rate", func(t *testing.T, c *memCluster) { setRate(t, c.nodes[0].node, "/", 1) }, nil},
		{"no rate", func(t *testing.T, c *memCluster) { setRate(t, c.nodes[0].node, "/", -1) }, nil},
		{"a stop", func(t *testing.T, c *memCluster) { must(t, c.nodes[1].node.Stop(t.Context())) }, ErrSessionOver},
		{"a deletion", func(t *testing.T, c *memCluster) {
			must(t, c.nodes[0].node.DeleteVHost(t.Context(), "/"))
		}, ErrSessionOver},
	} {
		inCluster(t, 3, func(t *testing.T, c *memCluster) {
			setRate(t, c.nodes[0].node, "/", 0)
			s, _ := openSession(t, c.nodes[1].node)
			result := awaitToken(t, s)
			time.Sleep(2 * time.Minute)
			if len(result) > 0 {
				t.Fatalf("AwaitToken() at a rate of 0 = %v, want it to block", <-result)
			}
			tc.end(t, c)
			if err := <-result; err != tc.want {
				t.Errorf("after %s, AwaitToken() = %v, want %v", tc.name, err, tc.want)
			}
		})
	}
}

// If a token arrives when the wait is canceled, the caller must get it, or it would be paid twice.
func TestCanceledWaitKeepsATokenThatHasArrived(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		const rate = 100
		setRate(t, c.nodes[0].node, "/", rate)
		s, _ := openSession(t, c.nodes[0].node)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for i := range rate {
			if err := s.AwaitToken(canceled); err != nil {
				t.Fatalf("with %d tokens left, AwaitToken() = %v", rate-i, err)
			}
		}
		if err := s.AwaitToken(canceled); !errors.Is(err, context.Canceled) {
			t.Errorf("without a token, AwaitToken() = %v, want the context's error", err)
		}
	})
}

func TestRatesFollowTheVirtualHosts(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		leader, follower := c.nodes[0].node, c.nodes[2].node
		expect := func(vhost string, throttled bool, when string) {
			t.Helper()
			synctest.Wait()
			if _, err := follower.AdmitPublishes(vhost, 1); (err != nil) != throttled {
				t.Errorf("%s, AdmitPublishes(%q) = %v, want an error: %v", when, vhost, err, throttled)
			}
		}
		setRate(t, leader, "", 0)
		must(t, leader.PutVHost(t.Context(), VHostSpec{Name: "v"}))
		expect("v", true, "with a default")
		expect("/", false, "with a default")
		must(t, leader.DeleteVHost(t.Context(), "v"))
		expect("v", false, "after a deletion")

		must(t, leader.PutVHost(t.Context(), VHostSpec{Name: "v"}))
		synctest.Wait()
		c.nodes[2].setPartitioned(true)
		setRate(t, leader, "/", 0)
		setRate(t, leader, "v", -1)
		c.step.Lock()
		c.restore(0, 2)
		c.step.Unlock()
		expect("/", true, "after a restore")
		expect("v", false, "after a restore")
	})
}

func TestReplayIsNotCharged(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		setRate(t, c.nodes[0].node, "/", 20)
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		publishOf(0)(ctx, t, c.nodes[0].node)
		synctest.Wait()
		c.step.Lock()
		c.crash(2)
		c.start(2)
		c.step.Unlock()
		_, accepting := c.nodes[2].node.Accepting()
		<-accepting
		s, _ := openSession(t, c.nodes[2].node)
		for i := range 20 {
			if !s.TakeToken() {
				t.Fatalf("the restarted node had %d tokens, want 20", i)
			}
		}
	})
}

func TestRefusedSendsCostNoTokens(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		setRate(t, n, "/", 1)
		for range 3 {
			_, err := n.Send(t.Context(), guest, sendBodies("missing", 0, "m"))
			wantRefusal(t, err, fsm.NotFound)
		}
		mustSend(t, n, "a", "b", "c")
		_, err := n.Send(t.Context(), guest, sendBodies("q", 0, "m"))
		if err == nil || !strings.HasPrefix(err.Error(), "quota exceeded: ") {
			t.Errorf("Send() above the rate = %v, want a *ThrottledError", err)
		}
	})
}

func BenchmarkTakeTokenWithoutRate(b *testing.B) {
	s := &Session{node: new(Node), vhost: "/"}
	s.node.publishRates.Set("other", 1)
	for b.Loop() {
		s.TakeToken()
	}
}

func TestThrottledSendIsALossOnlyForAUserWhoMayWrite(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[1].node
		mustRequest(t, n, createQueue("q"))
		setRate(t, n, "/", 0)
		for want, who := range []Principal{{VHost: "/", User: "nobody"}, guest} {
			_, err := n.Send(t.Context(), who, sendBodies("q", 0, "m"))
			if _, isThrottled := err.(*ThrottledError); !isThrottled || len(n.Losses()) != want {
				t.Errorf("%s got %v and left the losses %+v, want a *ThrottledError and %d", who.User, err, n.Losses(), want)
			}
		}
	})
}
