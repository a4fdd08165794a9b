package fsm

import (
	"fmt"
	"strings"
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

func TestKeyCostCountsOnlyBacklogsThatGetANewIndex(t *testing.T) {
	d := newLevel5Driver(t)
	policy := &command.PutPolicy{
		VHost: "/", Name: "p", Pattern: "^keyed$", Definition: table("key-from", "header:k").Append(nil),
	}
	d.apply(policy)
	d.declare("empty", nil)
	d.declare("stream", streamTable())
	d.declare("keyed", nil)
	d.declare("plain", nil)
	d.publishMany("stream", 4)
	d.publishMany("keyed", 2)
	d.publishMany("plain", 1)
	policy.Pattern = ".*"
	for name, c := range map[string]struct {
		keyFrom          string
		ordered          bool
		queues, messages int
	}{
		"no keys":                      {"", false, 0, 0},
		"the same keys":                {"header:k", false, 1, 1},
		"other keys":                   {"routing-key", false, 2, 3},
		"the same keys, kept in order": {"header:k", true, 2, 3},
	} {
		cost, err := d.state.PolicyScope("/", false).KeyCost(policy, c.keyFrom, c.ordered)
		if err != nil {
			t.Fatal(err)
		}
		if cost.Queues != c.queues || cost.Messages != c.messages {
			t.Errorf("%s: the cost is %+v, want %d queues with %d messages", name, cost, c.queues, c.messages)
		}
	}
}

func TestKeyCostRefusesAnInvalidPolicy(t *testing.T) {
	scope := newLevel5Driver(t).state.PolicyScope("/", false)
	for reason, c := range map[string]struct{ pattern, applyTo, keyFrom string }{
		"unknown apply-to":  {"q", "topics", "routing-key"},
		"pattern is longer": {strings.Repeat("q", command.PatternBytesMax+1), "queues", "routing-key"},
		"invalid pattern":   {"(", "queues", "routing-key"},
		"invalid key-from":  {"q", "queues", "body"},
	} {
		_, err := scope.KeyCost(&command.PutPolicy{Name: "p", Pattern: c.pattern, ApplyTo: c.applyTo}, c.keyFrom, false)
		if !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("the error is %v, want %q", err, reason)
		}
	}
}
