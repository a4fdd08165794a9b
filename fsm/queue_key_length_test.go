package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// oneReadyPerKey returns the arguments of a queue with a key-max-length of 1.
func oneReadyPerKey(overflow string) content.Table {
	return deadLettersTo("dead", "x-key-from", "header:k", "x-key-max-length", int32(1), argOverflow, overflow)
}

func TestKeyLengthLimitInEachOverflowMode(t *testing.T) {
	for overflow, want := range map[string]struct{ queued, dead string }{
		"drop-head":          {"b1 a3", "a1 a2"},
		"reject-publish":     {"b1 a1", ""},
		"reject-publish-dlx": {"b1 a1", "a2 a3"},
	} {
		t.Run(overflow, func(t *testing.T) {
			d := newKeyDriver(t, oneReadyPerKey(overflow))
			d.publish("b1 a1 a2")
			confirmed := keyedPublish("q", "a3")
			confirmed.Confirm = 1
			d.do(confirmed)
			if text := d.effects[0].Text; strings.Contains(text, "key-max-length is 1") == (overflow == "drop-head") {
				t.Errorf("the confirm has the text %q", text)
			}
			d.wantQueued("q", want.queued)
			d.wantQueued("dead", want.dead)
		})
	}
}

func TestKeyLengthLimitOnEveryWayIn(t *testing.T) {
	const accepted, refused, replaced = "a1 a9", "a1", "a9"
	for name, want := range map[string][2]string{ // with drop-head and with reject-publish
		"publish": {replaced, refused}, "transaction": {replaced, refused},
		"dead letter": {replaced, accepted}, "delayed exchange": {replaced, accepted},
		"move": {refused, refused}, "replay": {refused, refused}, "undo": {refused, refused}, "edit": {refused, refused},
	} {
		for i, overflow := range []string{"drop-head", "reject-publish"} {
			t.Run(name+" with "+overflow, func(t *testing.T) {
				d := newKeyDriver(t, oneReadyPerKey(overflow))
				arrive := waysIn[name](d)
				d.publish("a1")
				arrive()
				d.wantQueued("q", want[i])
			})
		}
	}
}

func TestWaitingConsumersAreServedBeforeAKeyOverflows(t *testing.T) {
	d := newKeyDriver(t, oneReadyPerKey("drop-head"))
	d.worker(2, 1)
	tx := &command.Tx{Ref: driverChannel}
	for _, body := range []string{"a1", "a2", "a3", "a4", "a5"} {
		tx.Commands = keyedPublish("q", body).Append(tx.Commands)
	}
	d.state.limits.bulkBudget = 1 // A continuation does most of the drops.
	d.do(tx)
	d.pass(0)
	d.want("a1")
	d.wantQueued("dead", "a2 a3 a4")
}

func TestTransactionCountsItsOwnEffectOnAKey(t *testing.T) {
	d := newKeyDriver(t, oneReadyPerKey("reject-publish"))
	d.publish("a1")
	d.get(1, false)
	try := func(commands ...command.Command) bool {
		tx := &command.TryTx{Ref: driverChannel}
		for _, c := range commands {
			tx.Commands = c.Append(tx.Commands)
		}
		d.do(tx)
		return d.effects[0].Text == ""
	}
	if try(keyedPublish("q", "b1"), keyedPublish("q", "b2")) || try(&command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}, keyedPublish("q", "a2")) {
		t.Error("a transaction that overfills a key was accepted")
	}
	if !try(keyedPublish("q", "b1"), keyedPublish("q", "a2")) {
		t.Errorf("a transaction that fits was refused: %s", d.effects[0].Text)
	}
	d.wantQueued("q", "b1 a2 a1")
}

func TestLoweredKeyLengthLimitDropsOneForEachArrival(t *testing.T) {
	d := newKeyDriver(t, byKey())
	d.publish("a1 a2 a3")
	d.policy("key-max-length", int32(1))
	d.wantQueued("q", "a1 a2 a3")
	d.publish("a4")
	d.wantQueued("q", "a2 a3 a4")
}

func TestReplacementWaitsForReindexing(t *testing.T) {
	d := newKeyDriver(t, nil)
	d.publish("b1 c1 d1 a1 e1 f1 g1")
	d.state.limits.bulkBudget = keyCost
	d.policy("key-from", "header:k", "key-max-length", int32(1))
	d.publish("a2")
	d.pass(0)
	d.wantQueued("q", "b1 c1 d1 e1 f1 g1 a2")
}

func TestPurgedMessagesDoNotFillAKey(t *testing.T) {
	for overflow, want := range map[string]string{"drop-head": "a2 c2", "reject-publish": "a2 c1 c2"} {
		t.Run(overflow, func(t *testing.T) {
			d := newKeyDriver(t, oneReadyPerKey(overflow))
			d.publish("b1 d1 e1 f1 a1")
			d.state.limits.bulkBudget = 1
			d.do(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
			d.publish("a2 c1 c2")
			d.pass(0)
			d.wantQueued("q", want)
		})
	}
}

func TestTraceIsSkippedOnlyIfItsKeyIsFull(t *testing.T) {
	d := newTraceDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	limit := table("key-from", "header:exchange_name", "key-max-length", int32(1), "overflow", "reject-publish")
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^trace$", Definition: limit.Append(nil)})
	d.apply(publishTo("q", 0, "a"), publishTo("q", 0, "b"))
	d.wantBodies("trace", "a")
}

// The count of a key is too low until reindexing has reached all of its messages.
func TestMoveDoesNotOverfillAKeyDuringReindexing(t *testing.T) {
	d := newKeyDriver(t, nil)
	d.publish("b1 c1 d1 e1 f1 g1 a1")
	d.do(keyedPublish("dead", "a2"))
	d.state.limits.bulkBudget = keyCost
	d.policy("key-from", "header:k", "key-max-length", int32(1), "overflow", "reject-publish")
	d.moveBodies(moveNamedTo("m", "dead", "q"), 0, "a2")
}
