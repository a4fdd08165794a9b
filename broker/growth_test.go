package broker

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// The front ends test the effect of each rule on their own requests.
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
