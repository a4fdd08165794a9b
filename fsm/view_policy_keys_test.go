package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestKeyCostBoundsTheMemoryOfAnIndex(t *testing.T) {
	const messages = 20_000
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	d.declare("q", nil)
	var publishes []command.Command
	for i := range messages {
		publishes = append(publishes, publishWithHeaders("q", table("invoice", fmt.Sprint(i))))
	}
	d.apply(publishes...)
	d.tickAll()
	policy := &command.PutPolicy{
		Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: "^q$",
		Definition: table("key-from", "header:invoice", "key-ordered", true).Append(nil),
	}
	cost, err := d.state.PolicyScope("/", false).KeyCost(policy, "header:invoice", true)
	if err != nil {
		t.Fatal(err)
	}
	before := d.state.MemoryBytes()
	d.apply(policy)
	d.tickAll()
	used := d.state.MemoryBytes() - before
	if used > cost.BytesMax {
		t.Errorf("the index took %d bytes, which is more than the estimate of %d", used, cost.BytesMax)
	}
	if used < cost.BytesMax*2/3 {
		t.Errorf("the index took %d bytes, which is far less than the estimate of %d", used, cost.BytesMax)
	}
}
