package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newReindexingDriver returns a driver whose full queue is in the middle of getting ordered keys.
// Its worker has a1 and b1, and would accept more.
func newReindexingDriver(t *testing.T) *keyDriver {
	d := newKeyDriver(t, nil)
	d.publish("a1 b1 a2 a3 a4 a5 a6 b2 c1")
	worker := d.worker(2, 2)
	d.state.limits.bulkBudget = 2 * keyCost
	d.policy("key-from", "header:k", "key-ordered", true)
	d.do(&command.SetQos{Ref: worker})
	d.step()
	d.get(1, false)
	d.want("a1 b1")
	if !d.state.vhosts["/"].queues["q"].reindexing() {
		t.Fatal("the queue is not reindexing")
	}
	return d
}

func TestPolicyGivesKeysToAFullQueue(t *testing.T) {
	d := newReindexingDriver(t)
	d.publish("c2 d1")
	d.nack("b1", true)
	d.want("")
	d.pass(0)
	d.want("b1 c1 d1")
	d.ack("a1")
	d.want("a2")
}

func TestChangesDuringReindexing(t *testing.T) {
	for name, c := range map[string]struct {
		change func(d *keyDriver)
		want   string
	}{
		"policy removed": {(*keyDriver).removePolicy, "a2 a3 a4 a5 a6 b2 c1"},
		"other keys":     {func(d *keyDriver) { d.policy("key-from", "routing-key", "key-concurrency", int32(3)) }, "a2"},
		"not ordered":    {func(d *keyDriver) { d.policy("key-from", "header:k", "key-concurrency", int32(2)) }, "c1 a2 b2"},
		"other limits": {func(d *keyDriver) {
			d.policy("key-from", "header:k", "key-ordered", true, "key-rules", table("c", table("concurrency", int32(0))))
			d.publish("d1")
		}, "d1"},
		"purge": {func(d *keyDriver) {
			d.do(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
			d.publish("a7 d1")
		}, "d1"},
		"queue deleted and declared again": {func(d *keyDriver) {
			d.do(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
			d.declare("q", nil)
			d.publish("a7 a8")
			d.worker(3, 0)
		}, "a7"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newReindexingDriver(t)
			c.change(d)
			d.pass(0)
			d.want(c.want)
		})
	}
}

func TestRefoundFinishesReindexing(t *testing.T) {
	d := newReindexingDriver(t)
	d.state.Refound(d.index + 1) // checks the invariants
	if q := d.state.vhosts["/"].queues["q"]; q.reindexing() || q.keys().Len() != 3 {
		t.Errorf("the queue has %d keys, reindexing %v, want 3 and false", q.keys().Len(), q.reindexing())
	}
}

func TestDeclaredKeysTakeEffectAtLevel4(t *testing.T) {
	t.Parallel()
	d := &keyDriver{driver: newReplicatedDriver(t, feature.Level3), unacked: map[string]Effect{}}
	d.declare("q", byKey("x-key-ordered", true))
	d.publish("a1 a2 a3 a4 b1")
	d.get(2, false)
	d.want("a1 a2")
	d.state.limits.bulkBudget = keyCost
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	d.worker(2, 0)
	d.pass(0)
	d.ack("a1")
	d.want("b1")
	d.ack("a2")
	d.want("a3")
}

func TestChangedLimitsTakeNothingBack(t *testing.T) {
	d := newKeyDriver(t, byKey())
	d.policy("key-concurrency", int32(2))
	d.publish("a1 a2 a3 a4 b1 b2 b3 c1 c2 c3")
	d.worker(2, 0)
	d.want("a1 b1 c1 a2 b2 c2")
	d.state.limits.bulkBudget = keyCost
	d.policy("key-concurrency", int32(1))
	d.ack("a1")
	d.pass(0)
	d.want("")
	d.policy("key-concurrency", int32(3))
	d.want("")
	d.pass(0)
	d.want("a3 b3 c3 a4")
}

func TestHigherRateEndsTheWaitEarly(t *testing.T) {
	for _, setting := range []string{"rate", "key-rate"} {
		t.Run(setting, func(t *testing.T) {
			d := newKeyDriver(t, byKey())
			d.policy(setting, "1/60m")
			d.worker(2, 0)
			d.publish("a1 a2 a3")
			d.policy(setting, "1/60m", "max-length", int32(9)) // does not refill the bucket
			d.pass(5000)
			d.want("a1")
			d.policy(setting, "1/s")
			d.pass(1100)
			d.want("a2")
			d.removePolicy()
			d.want("a3")
		})
	}
}

func TestReindexingIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	d := newLevel4Driver(t)
	d.declare("q", nil)
	for range 8 {
		d.apply(keyedPublish("q", strings.Repeat("a", 1<<20)))
	}
	d.state.limits.bulkBudget = 2 << 20 / contentBytesPerUnit
	(&keyDriver{driver: d}).policy("key-from", "header:k")
	if ticks := d.tickAll(); ticks != 3 {
		t.Errorf("8 MiB were read in 1 entry and %d Ticks, want 3 Ticks of 2 MiB each", ticks)
	}
	d.check()
}
