package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// newLeaseDriverAt is like newLeaseDriver, at a given feature level and with queue arguments.
func newLeaseDriverAt(t *testing.T, level uint32, arguments content.Table, attributes ...any) *leaseDriver {
	d := &leaseDriver{newReplicatedDriver(t, level), map[string]Lease{}}
	d.create("q", arguments, attributes...)
	return d
}

func (d *leaseDriver) setPolicy(definition ...any) {
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: table(definition...).Append(nil)})
}

func (d *leaseDriver) requireKeyWait(key string, want KeyWait) {
	d.t.Helper()
	if view, _ := d.state.Key(keyedQueue, store.KeyOf([]byte(key))); view.WaitingFor != want {
		d.t.Errorf("key %s waits for %q, want %q", key, view.WaitingFor, want)
	}
}

// crashingConsumer returns the commands of a client that consumes from "q" and is then lost.
func crashingConsumer(prefetch uint16) []command.Command {
	session, channel := command.Ref{Conn: 2}, command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	consume := consumeAll("q")
	consume.Ref = channel
	return []command.Command{
		&command.OpenSession{Ref: session, VHost: "/"}, &command.OpenChannel{Ref: channel},
		&command.SetQos{Ref: channel, Count: prefetch}, consume, &command.CloseSession{Ref: session},
	}
}

func TestFIFOReceiveObeysKeyConcurrency(t *testing.T) {
	for level, want := range map[uint32]string{feature.Level4: "a1 a2 a3 b1 b2", feature.Level5: "a1 a2 b1"} {
		d := newLeaseDriverAt(t, level, nil, AttributeFIFOQueue, "true")
		rules := table("b", table("concurrency", int64(1)), "c", table("concurrency", int64(0)))
		d.setPolicy("key-concurrency", int64(2), "key-rules", rules)
		d.send("q", "a1 a2 a3 b1 b2 c1 c2")
		d.receive(10, want)
		d.receive(10, "")
	}
}

// TestFIFOGroupAboveItsLimitGetsNoDelivery returns the first message of a batch, which the later
// messages of that batch do not hold back.
func TestFIFOGroupAboveItsLimitGetsNoDelivery(t *testing.T) {
	d := newLeaseDriverAt(t, feature.Level4, nil, AttributeFIFOQueue, "true")
	d.setPolicy("key-concurrency", int64(2))
	d.send("q", "a1 a2 a3")
	d.receive(10, "a1 a2 a3")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.extend(d.handle("a1"), 0, LeaseDone)
	d.receive(10, "")
	d.settle(d.handle("a3"), LeaseDone)
	d.receive(10, "a1")
}

// newSuspectDriver returns a driver whose FIFO queue has the poison candidates a1 and b1, and the
// ready message a2.
func newSuspectDriver(t *testing.T, level uint32) *leaseDriver {
	d := newLeaseDriverAt(t, level, table(argDeliveryLimit, int32(0)), AttributeFIFOQueue, "true")
	d.send("q", "a1 a2 b1")
	d.apply(crashingConsumer(10)...)
	return d
}

func TestReceiveTakesAPoisonCandidateAlone(t *testing.T) {
	d := newSuspectDriver(t, feature.Level5)
	d.send("q", "c1 c2")
	d.receive(10, "a1")
	d.receive(10, "b1")
	d.receive(10, "c1 c2")
	d.settle(d.handle("a1"), LeaseDone)
	d.receive(10, "a2")
	d.extend(d.handle("b1"), 0, LeaseDone)
	d.requireCounts("q", 1, 3)
}

func TestReceiveTakesNoPoisonCandidateAtLevel4(t *testing.T) {
	d := newSuspectDriver(t, feature.Level4)
	d.receive(10, "")
	if view := d.state.ReceiveView(inRoot(""), "q", ""); view.Messages != 0 {
		t.Errorf("ReceiveView() has %d messages, want none", view.Messages)
	}
}

func TestPoisonCandidateWakesALongPoll(t *testing.T) {
	d := &leaseDriver{driver: newDriver(t)}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.create("q", table(argDeliveryLimit, int32(0)))
	d.send("q", "a b")
	crash := crashingConsumer(10)
	d.apply(crash[:len(crash)-1]...)
	watcher := recordingWatcher{}
	d.state.options.Watcher = watcher
	d.apply(crash[len(crash)-1])
	if len(watcher) != 1 {
		t.Errorf("the crash reported %d queues to the watcher, want 1", len(watcher))
	}
}

// TestExpiredPoisonCandidateIsNotDelivered loses a client whose messages have expired while it had
// them. An idle consumer is served before they are removed.
func TestExpiredPoisonCandidateIsNotDelivered(t *testing.T) {
	// The versions of level 4 deliver one, and apply the same log.
	for level, want := range map[uint32]int{feature.Level4: 1, feature.Level5: 0} {
		d := newLeaseDriverAt(t, level, table(argDeliveryLimit, int32(0), "x-message-ttl", int32(1000)))
		d.send("q", "a b")
		crash := crashingConsumer(10)
		d.apply(crash[:len(crash)-1]...)
		d.advance(2000)
		d.apply(consumeAll("q"), crash[len(crash)-1])
		if n := d.count(Delivered); n != want {
			t.Errorf("%d expired messages were delivered at level %d, want %d", n, level, want)
		}
	}
}

// Deleting the message would release the next one of its key while the latest worker still runs.
func TestOrderedQueueRefusesALateHandle(t *testing.T) {
	for ordered, want := range map[bool]LeaseOutcome{false: LeaseDone, true: LeaseGone} {
		d := newLeaseDriverAt(t, feature.Level5, table("x-key-from", "routing-key", "x-key-ordered", ordered))
		d.send("q", "a")
		d.receive(1, "a")
		late := d.handle("a")
		d.advance(30_000)
		d.receive(1, "a")
		d.settle(late, want)
	}
}

func TestKeyNamesTheDelayThatBlocksIt(t *testing.T) {
	d := newSuspectDriver(t, feature.Level5)
	d.requireKeyWait("a", WaitsForIsolation)
	d.requireKeyWait("b", WaitsForIsolation)

	d = newLeaseDriverAt(t, feature.Level5, nil, AttributeFIFOQueue, "true", AttributeDelay, "2")
	d.send("q", "a1")
	d.requireKeyWait("a", WaitsForDelay)
	d.advance(2000)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Requeue: true, PauseMillis: 1000})
	d.requireKeyWait("a", WaitsForRetry)
}
