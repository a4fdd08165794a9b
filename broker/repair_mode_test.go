package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// Only one node is in repair mode, so the others must learn of the pause from the log.
func TestRepairModeFollowsTheLeader(t *testing.T) {
	config := func(i int) Config {
		c := memConfig(i)
		c.RepairMode = i == 1
		return c
	}
	inClusterOf(t, 3, config, func(t *testing.T, c *memCluster) {
		lead := func(i int) {
			c.step.Lock()
			c.elect(i, 0)
			c.step.Unlock()
			time.Sleep(time.Minute)
		}
		client := c.nodes[2].node
		expect := func(queue string, want int) {
			t.Helper()
			for _, m := range c.nodes {
				m.node.View(func(s *fsm.State) {
					if q, _ := s.Queue("/", queue); q.Ready != want {
						t.Errorf("%s has %d messages in %s, want %d", m.id, q.Ready, queue, want)
					}
				})
			}
		}
		lead(0)
		if err := c.nodes[1].node.Ready(); !errors.Is(err, ErrRepairMode) {
			t.Errorf("Ready() in repair mode = %v, want ErrRepairMode", err)
		}
		s, _ := openSession(t, client)
		submit := func(c command.Command) { must(t, s.Submit(t.Context(), c.Append(nil))) }
		ttl := content.Table{{Name: "x-message-ttl", Value: int32(10_000)}}.Append(nil)
		submit(&command.DeclareQueue{Ref: ref(s), Name: "expiring", Durable: true, Arguments: ttl})
		for _, name := range []string{"q", "earlier", "during"} {
			submit(&command.DeclareQueue{Ref: ref(s), Name: name, Durable: true})
		}
		for range 10 {
			publish(t, s, 0)
		}
		move := func(to string, plan browse.Plan) {
			submit(&command.StartMove{Ref: ref(s), Name: to, Queue: "q", Way: command.WayTo, To: to, Plan: plan.Encode()})
		}
		move("earlier", browse.Plan{Rate: 1, Limit: 5})
		submit(&command.Publish{Ref: ref(s), RoutingKey: []byte("expiring"), Properties: []byte{0, 0}})
		time.Sleep(time.Second / 2)

		lead(1)
		move("during", browse.Plan{Limit: 3})
		time.Sleep(time.Minute)
		expect("expiring", 1)
		expect("earlier", 1)
		expect("during", 3)
		if err := client.Ready(); !errors.Is(err, errTimersPaused) {
			t.Errorf("Ready() under a leader in repair mode = %v, want errTimersPaused", err)
		}

		lead(0)
		expect("expiring", 0)
		expect("earlier", 5)
		must(t, client.Ready())
	})
}
