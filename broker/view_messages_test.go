package broker

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestConcurrentWalksShareTime checks that four concurrent calls of WalkMessages take four times as
// long as one, because all calls share one time budget.
func TestConcurrentWalksShareTime(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, _ := openSession(t, n)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(nil)))
		const timeSlices = 5
		const messages = timeSlices * walkChunksPerSlice * walkChunkMessages
		for range messages {
			publish(t, s, 0)
		}
		time.Sleep(time.Second)
		walkAll := func(walkers int) time.Duration {
			began := time.Now()
			var all sync.WaitGroup
			for range walkers {
				all.Go(func() {
					seen := 0
					next, ok := n.WalkMessages(t.Context(), fsm.ObjectName{VHost: "/", Name: "q"}, fsm.MessagePosition{}, func(*fsm.MessageView) bool { seen++; return true })
					if !ok || !next.AtEnd() || seen != messages {
						t.Errorf("WalkMessages() visited %d of %d messages with ok = %v and AtEnd() = %v, want all messages and both true", seen, messages, ok, next.AtEnd())
					}
				})
			}
			all.Wait()
			return time.Since(began)
		}
		if one, four := walkAll(1), walkAll(4); one < (timeSlices-1)*walkPause || four < 4*one {
			t.Errorf("one walk took %v and four concurrent walks took %v, want at least %v and four times as long", one, four, (timeSlices-1)*walkPause)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if next, ok := n.WalkMessages(ctx, fsm.ObjectName{VHost: "/", Name: "q"}, fsm.MessagePosition{}, nil); !ok || next != (fsm.MessagePosition{}) {
			t.Errorf("WalkMessages() with a canceled context = %+v, %v; want the start position and true", next, ok)
		}
	})
}

func TestSweepMessagesReportsWhyItEnded(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, _ := openSession(t, n)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(nil)))
		const messages = 2 * walkChunksPerSlice * walkChunkMessages
		for range messages {
			publish(t, s, 0)
		}
		time.Sleep(time.Second)
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for name, c := range map[string]struct {
			ctx           context.Context
			queue         string
			proceeds      bool
			visits        int
			atEnd, exists bool
		}{
			"at the end":            {t.Context(), "q", true, messages, true, true},
			"when the caller stops": {t.Context(), "q", false, 1, false, true},
			"when its time is up":   {canceled, "q", true, 0, false, true},
			"without a queue":       {t.Context(), "none", true, 0, false, false},
		} {
			visits := 0
			atEnd, exists := n.SweepMessages(c.ctx, fsm.ObjectName{VHost: "/", Name: c.queue}, fsm.MessageSweep{}, func(*fsm.MessageView) bool {
				visits++
				return c.proceeds
			})
			if visits != c.visits || atEnd != c.atEnd || exists != c.exists {
				t.Errorf("%s: SweepMessages() = %t, %t after %d messages, want %t, %t after %d", name, atEnd, exists, visits, c.atEnd, c.exists, c.visits)
			}
		}
	})
}
