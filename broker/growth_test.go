package broker

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestEveryKindHasAGrowthRule(t *testing.T) {
	state := fsm.New(fsm.Options{})
	for number := range math.MaxUint8 + 1 {
		kind := command.Kind(number)
		c := command.New(kind)
		if c == nil {
			continue
		}
		rule := growthRules[kind]
		if rule == nil {
			t.Errorf("%v has no entry in growthRules; decide whether it works while memory is short", kind)
			continue
		}
		rule(state, Requester{}, c) // It panics if it is the rule of another type.
	}
}

// runShortOfMemory lets a node use all of its memory, and waits until it has noticed.
func (m *memNode) runShortOfMemory() {
	m.resident.Store(1 << 51)
	time.Sleep(3 * time.Second) //test:faketime The callers run in fake time.
}

func TestGrowthIsRefusedOnlyWhileMemoryIsShort(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n, create := c.nodes[0].node, &command.PutVHost{Name: "new"}
		must(t, n.CheckMemory(t.Context(), Requester{}, create))
		mustRequest(t, n, createQueue("old"))
		c.nodes[0].runShortOfMemory()
		if _, err := n.Request(t.Context(), guest, createQueue("new")); !errors.Is(err, ErrMemoryShort) {
			t.Errorf("creating a queue = %v, want ErrMemoryShort", err)
		}
		if err := n.CheckMemory(WithoutMemoryCheck(t.Context()), Requester{}, create); err != nil {
			t.Errorf("a change at startup = %v, want it to be allowed", err)
		}
		// A request that adds nothing is submitted, and does not first wait for a leader.
		c.loseLeader()
		if _, err := n.Request(t.Context(), guest, createQueue("old")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("creating an existing queue without a leader = %v, want ErrOutcomeUnknown", err)
		}
	})
}
