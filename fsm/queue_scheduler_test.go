package fsm

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// keyDriver tests the queue "q" on a replica that is restored after every entry. A message is named
// by its body, such as "a1", whose first letter is also its header "k".
type keyDriver struct {
	*driver
	delivered []string          // since the last call of want
	unacked   map[string]Effect // the latest delivery of each message
}

// byKey returns the arguments of a queue with keys, along with further arguments.
func byKey(more ...any) content.Table { return table(append(more, "x-key-from", "header:k")...) }

func newKeyDriver(t *testing.T, arguments content.Table) *keyDriver {
	t.Parallel()
	d := &keyDriver{driver: newReplicatedDriver(t, feature.Level4), unacked: map[string]Effect{}}
	d.declare("dead", nil)
	d.declare("q", arguments)
	return d
}

func (d *keyDriver) collect() {
	for _, e := range d.effects {
		if e.Kind == Delivered {
			d.delivered = append(d.delivered, string(e.Body))
			d.unacked[string(e.Body)] = e
		}
	}
}

// do applies commands as one entry.
func (d *keyDriver) do(commands ...command.Command) {
	d.apply(commands...)
	d.collect()
}

// step applies one Tick.
func (d *keyDriver) step() {
	d.tick()
	d.collect()
}

// pass lets time pass, with a Tick at each deadline and at no other time, as the leader does.
func (d *keyDriver) pass(millis int64) {
	d.t.Helper()
	end := d.nowMillis + millis
	for range 1000 {
		due, ok := d.state.NextDeadline()
		if !ok || due > end {
			d.nowMillis = end
			return
		}
		d.nowMillis = max(d.nowMillis, due)
		d.step()
	}
	d.t.Fatal("a Tick is still due after 1,000 Ticks")
}

// want checks the deliveries since its last call.
func (d *keyDriver) want(bodies string) {
	d.t.Helper()
	if got := strings.Join(d.delivered, " "); got != bodies {
		d.t.Fatalf("delivered %q, want %q", got, bodies)
	}
	d.delivered = nil
}

// wantQueued checks the messages of a queue, the ready ones first.
func (d *keyDriver) wantQueued(queue, bodies string) {
	d.t.Helper()
	if got := d.bodies(queue); got != bodies {
		d.t.Fatalf("queue %s has %q, want %q", queue, got, bodies)
	}
}

func keyedPublish(queue, body string, headers ...any) *command.Publish {
	c := publishWithHeaders(queue, table(append(headers, "k", body[:1])...))
	c.Body = []byte(body)
	return c
}

func (d *keyDriver) publish(bodies string, headers ...any) {
	var commands []command.Command
	for _, body := range strings.Fields(bodies) {
		commands = append(commands, keyedPublish("q", body, headers...))
	}
	d.do(commands...)
}

func (d *keyDriver) publishUrgent(body string) {
	c := keyedPublish("q", body)
	c.Priority = 5
	d.do(c)
}

// worker opens a session with one consumer, and returns its channel.
func (d *keyDriver) worker(conn uint32, prefetch uint16) command.Ref {
	ref := command.Ref{Conn: conn, Channel: 1, Incarnation: 1}
	d.do(&command.OpenSession{Ref: command.Ref{Conn: conn}, VHost: "/"}, &command.OpenChannel{Ref: ref}, &command.SetQos{Ref: ref, Count: prefetch},
		&command.Consume{Ref: ref, Queue: "q", Tag: "c", GrantMessages: math.MaxUint32, GrantBytes: math.MaxUint32})
	return ref
}

func (d *keyDriver) loseWorker(conn uint32) {
	d.do(&command.CloseSession{Ref: command.Ref{Conn: conn}})
}

func (d *keyDriver) ack(body string) {
	d.do(&command.Ack{Ref: d.unacked[body].Ref, Tag: d.unacked[body].Tag})
}

func (d *keyDriver) nack(body string, requeue bool) {
	d.do(&command.Nack{Ref: d.unacked[body].Ref, Tag: d.unacked[body].Tag, Requeue: requeue})
}

func (d *keyDriver) get(times int, noAck bool) {
	for range times {
		d.do(&command.Get{Ref: driverChannel, Queue: "q", NoAck: noAck})
	}
}

func (d *keyDriver) policy(pairs ...any) {
	d.t.Helper()
	d.do(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: "^q$", Definition: table(pairs...).Append(nil)})
	if e := d.effects[0]; e.Text != "" {
		d.t.Fatalf("the policy was refused: %s", e.Text)
	}
}

func (d *keyDriver) removePolicy() {
	d.do(&command.DeletePolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p"})
}

// numbered returns the bodies "a1 a2 ..." for a key.
func numbered(key string, n int) string {
	var bodies []string
	for i := range n {
		bodies = append(bodies, fmt.Sprint(key, i+1))
	}
	return strings.Join(bodies, " ")
}

func TestKeysTakeTurns(t *testing.T) {
	d := newKeyDriver(t, byKey())
	d.publish("a1 a2 a3 a4 b1 b2 c1")
	d.get(8, true)
	d.want("a1 b1 c1 a2 b2 a3 a4")
}

func TestKeyWithFewestUnackedMessagesGoesFirst(t *testing.T) {
	d := newKeyDriver(t, byKey())
	d.publish("a1 a2 a3 b1 b2 b3")
	d.worker(2, 2)
	d.ack("b1")
	d.ack("b2")
	d.want("a1 b1 b2 b3")
}

func TestWeightsShareTheWorkers(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-rules", table("c", table("weight", int32(2)))))
	d.publish(numbered("a", 9), headerKeyWeight, int32(3))
	d.publish(numbered("b", 9))
	d.publish(numbered("c", 9), headerKeyWeight, int32(100)) // the rule wins
	d.worker(2, 12)
	all := strings.Join(d.delivered, "")
	if a, b, c := strings.Count(all, "a"), strings.Count(all, "b"), strings.Count(all, "c"); a != 6 || b != 2 || c != 4 {
		t.Errorf("the keys have %d, %d and %d workers, want 6, 2 and 4", a, b, c)
	}
}

func TestPriorityIsStrictAmongOpenKeys(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-concurrency", int32(1)))
	d.publish("b1 a1")
	d.publishUrgent("a2")
	d.publishUrgent("a3")
	d.worker(2, 0)
	d.want("a2 b1") // a3 is more urgent than b1, but its key is closed
	d.ack("a2")
	d.want("a3")
}

func TestOrderedKeyIgnoresPriorities(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true))
	d.publish("a1")
	d.publishUrgent("a2")
	d.worker(2, 0)
	d.want("a1")
	d.ack("a1")
	d.want("a2")
}

// TestOrderSurvivesEveryEndOfADelivery interrupts the delivery of a1, which must come again before
// a2 although a second worker is idle.
func TestOrderSurvivesEveryEndOfADelivery(t *testing.T) {
	for name, interrupt := range map[string]func(d *keyDriver){
		"requeue":     func(d *keyDriver) { d.nack("a1", true) },
		"lost worker": func(d *keyDriver) { d.loseWorker(2) },
		"recover":     func(d *keyDriver) { d.do(&command.Recover{Ref: d.unacked["a1"].Ref}) },
		"timeout":     func(d *keyDriver) { d.pass(6000) },
		"retry delay": func(d *keyDriver) {
			d.do(&command.NackBecause{Ref: d.unacked["a1"].Ref, Tag: 1, Requeue: true, PauseMillis: 1000})
			d.pass(999)
			d.want("")
			d.pass(1)
		},
		"lost node": func(d *keyDriver) {
			d.applyItems(command.AppendOriginDown(nil, driverOrigin))
			other := command.Origin{Node: "n1", Boot: 2}
			for _, r := range d.replicas.replicas {
				r.origin, r.lastSeq = other, 0
				r.state.SetLocal(other)
			}
			d.applyItems(command.AppendOriginOpen(nil, other))
			b := (&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil)
			b = consumeAll("q").Append((&command.OpenChannel{Ref: driverChannel}).Append(b))
			d.applyItems(command.AppendBatch(nil, other, 1, b))
			d.collect()
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeyDriver(t, byKey("x-key-ordered", true, argConsumerTimeout, int32(5000)))
			d.worker(2, 0)
			d.worker(3, 0)
			d.publish("a1 a2")
			d.want("a1")
			interrupt(d)
			d.want("a1")
		})
	}
}

func TestOrderSurvivesASettleContinuation(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true))
	d.publish("a1 b1 c1 d1 a2 b2 c2 d2")
	first := d.worker(2, 0)
	d.want("a1 b1 c1 d1")
	d.state.limits.bulkBudget = 1
	d.do(&command.Nack{Ref: first, Multiple: true, Requeue: true})
	d.want("a1")
	d.pass(0)
	d.want("b1 c1 d1")
}

func TestOrderedKeyGoesOnAfterADeadLetterOrAnExpiry(t *testing.T) {
	d := newKeyDriver(t, deadLettersTo("dead", "x-key-from", "header:k", "x-key-ordered", true))
	d.worker(2, 0)
	short := keyedPublish("q", "a2")
	short.Properties = (&content.Properties{Has: content.HasHeaders | content.HasExpiration, Headers: table("k", "a"), Expiration: "100"}).Append(nil)
	d.do(keyedPublish("q", "a1"), short, keyedPublish("q", "a3"))
	d.pass(100)
	d.wantQueued("dead", "a2")
	d.nack("a1", false)
	d.want("a1 a3")
}

func TestPurgeKeepsOrderAndSuspendsDeliveries(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true))
	d.worker(2, 0)
	d.publish("b1 " + numbered("a", 8))
	d.want("b1 a1")
	d.state.limits.bulkBudget = 2
	d.do(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.publish("a9 b2 c1")
	d.nack("a1", true)
	d.want("")
	d.pass(0)
	d.want("c1 a1")
	d.ack("a1")
	d.ack("b1")
	d.want("a9 b2")
}

func TestConcurrencyLimits(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-concurrency", int32(2), "x-concurrency", int32(3)))
	d.worker(2, 0)
	d.worker(3, 0)
	d.publish("a1 a2 a3 b1 b2")
	d.get(1, false)
	d.want("a1 a2 b1")
	d.ack("b1")
	d.want("b2")
	d.ack("b2")
	d.want("")
	// A retry delay frees the slot.
	d.do(&command.NackBecause{Ref: d.unacked["a1"].Ref, Tag: d.unacked["a1"].Tag, Requeue: true, PauseMillis: 1000})
	d.want("a3")
	d.pass(1000)
	d.want("")
	d.nack("a2", false)
	d.want("a1")
}

func TestQueueLimitsNeedNoKeys(t *testing.T) {
	d := newKeyDriver(t, table("x-concurrency", int32(1), "x-rate", "1/s"))
	d.worker(2, 0)
	d.publish("a1 a2 b1")
	d.pass(5000)
	d.want("a1")
	d.ack("a1")
	d.ack("a2")
	d.want("a2")
	d.pass(1000)
	d.want("b1")
}

func TestRatesAreReachedAndNotExceeded(t *testing.T) {
	for name, arguments := range map[string]content.Table{
		"queue": table("x-rate", "100/1s", "x-burst", int32(3)),
		"key":   byKey("x-key-rate", "100/1s", "x-key-burst", int32(3)),
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeyDriver(t, arguments)
			d.publish(numbered("a", 70))
			d.worker(2, 0)
			before := d.index
			d.pass(500)
			if got, want := len(d.delivered), 3+(500+50)/10; got != want || d.index-before != 500/wakeUpGridMillis {
				t.Errorf("%d deliveries with %d Ticks, want %d with 20", got, d.index-before, want)
			}
		})
	}
}

func TestKeyAtItsRateBlocksNoOther(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-rate", "1/s"))
	d.worker(2, 0)
	d.publish("a1 a2 b1")
	d.want("a1 b1")
	d.nack("a1", true) // The rate is not refunded.
	d.ack("b1")
	d.publish("b2") // The key remembers its rate while it is empty.
	d.pass(900)
	d.want("")
	d.pass(100)
	d.want("a1 b2")
}

func TestGetAndNoAckObeyRatesWithoutATick(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-rate", "1/s", "x-rate", "2/s", "x-burst", int32(2)))
	d.publish("a1 a2 b1 c1")
	d.get(3, true)
	d.want("a1 b1")
	d.nowMillis += 1000
	d.get(3, true)
	d.want("c1 a2")
	d.pass(5000)
	if _, due := d.state.NextDeadline(); due || d.state.vhosts["/"].queues["q"].keys().Len() != 0 {
		t.Errorf("an idle queue still has a deadline or keys")
	}
}

func TestPausedQueueSavesUpOnlyItsBurst(t *testing.T) {
	d := newKeyDriver(t, table("x-rate", "1/s", "x-burst", int32(2)))
	d.worker(2, 0)
	d.publish(numbered("a", 6))
	d.do(&command.PauseQueue{Ref: driverChannel, Name: "q"})
	d.pass(60_000)
	d.want("a1 a2")
	d.do(&command.PauseQueue{Ref: driverChannel, Name: "q", Resume: true})
	d.want("a3 a4")
}

func TestWakeUpAndQueueExpiryShareTheDeadline(t *testing.T) {
	d := newKeyDriver(t, table("x-rate", "1/s"))
	d.worker(2, 0)
	d.publish("a1 a2")
	d.policy("expires", int32(10_000)) // resets the deadline
	d.pass(1000)
	d.want("a1 a2")
	d.loseWorker(2)
	d.pass(9_999)
	d.queue("q")
	d.pass(1)
	if _, exists := d.state.Queue("/", "q"); exists {
		t.Error("the queue has not expired")
	}
}

func TestPoisonCandidateKeepsItsKeyClosedButNotAgainstItself(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true, "x-key-rate", "1/s", argDeliveryLimit, int32(0)))
	d.publish("a1 b1 a2")
	d.worker(2, 0)
	d.want("a1 b1")
	d.loseWorker(2)
	d.worker(3, 0)
	d.pass(900)
	d.want("") // A candidate needs its key's rate too.
	d.pass(2000)
	d.want("a1")
	d.ack("a1")
	d.ack("b1")
	d.want("b1 a2")
}

func TestPublishThatOpensAKeyDeliversItsPoisonCandidate(t *testing.T) {
	t.Run("rate of all keys", func(t *testing.T) {
		checkPublishOpensKey(newKeyDriver(t, byKey("x-key-ordered", true, "x-key-rate", "1/s", argDeliveryLimit, int32(0))))
	})
	t.Run("rate of a rule", func(t *testing.T) {
		d := newKeyDriver(t, byKey("x-key-ordered", true, argDeliveryLimit, int32(0)))
		d.policy("key-rules", table("a", table("rate", "1/s")))
		checkPublishOpensKey(d)
	})
}

func checkPublishOpensKey(d *keyDriver) {
	d.applyItems(command.AppendFeatureLevel(nil, feature.RatesFindCandidates))
	d.publishJustBeforeWakeUp()
	d.want("a1")
}

func TestCheckerToleratesAWaitingCandidateOnlyForKeyRatesBelowLevel7(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true, argDeliveryLimit, int32(0)))
	d.policy("key-rules", table("a", table("rate", "1/s")))
	d.publishJustBeforeWakeUp()
	d.want("")
	d.check()

	q := d.state.vhosts["/"].queues["q"]
	wantFailure := func(what string) {
		k := &checker{s: d.state}
		k.checkPoisonCandidates(q)
		if len(k.Violations) == 0 {
			t.Errorf("the checker tolerates a waiting candidate %s", what)
		}
	}
	level := d.state.env.Level
	d.state.env.Level = feature.RatesFindCandidates
	wantFailure("at level 7")
	d.state.env.Level = level
	q.args.Scheduling.KeyRules = &arguments.KeyRules{}
	wantFailure("in a queue whose rules have no rate")
}

// publishJustBeforeWakeUp publishes when the rate limit allows the poison candidate a1 again, but
// before the queue's timer fires.
func (d *keyDriver) publishJustBeforeWakeUp() {
	d.worker(2, 0)
	d.publish("b1")
	d.pass(1001)
	d.publish("a1")
	d.loseWorker(2)
	d.pass(500)
	d.worker(3, 0)
	d.ack("b1")
	d.want("b1 a1 b1")
	allowedMillis, _ := d.state.vhosts["/"].queues["q"].keys().NextWake()
	d.pass(allowedMillis - d.nowMillis)
	d.want("") // The wake-up is rounded up.
	d.publish("a2")
}

func TestPoisonCandidateOfAClosedKeyBlocksNoOther(t *testing.T) {
	d := newKeyDriver(t, byKey(argDeliveryLimit, int32(0)))
	d.publish("a1 b1")
	d.worker(2, 0)
	d.loseWorker(2)
	d.policy("key-rules", table("a", table("concurrency", int32(0))))
	d.worker(3, 0)
	d.ack("b1")
	d.want("a1 b1 b1")
	d.removePolicy()
	d.want("a1")
}

func TestFreedSlotGoesToAPoisonCandidate(t *testing.T) {
	d := newKeyDriver(t, table(argDeliveryLimit, int32(0)))
	d.publish("a1 a2 b1")
	d.get(1, false)
	d.worker(2, 0)
	d.loseWorker(2)
	d.policy("concurrency", int32(1))
	d.worker(3, 0)
	d.want("a1 a2 b1")
	// The session that frees the slot has no consumer.
	d.ack("a1")
	d.want("a2")
}

func TestQueueLengthLimitIgnoresKeys(t *testing.T) {
	d := newKeyDriver(t, byKey(argMaxLength, int32(2), "x-key-concurrency", int32(1)))
	d.worker(2, 1)
	d.publish("a1 a2 b1 b2")
	d.wantQueued("q", "b1 b2 a1")
}

func TestKeysChooseTheMessageAndNotTheConsumer(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true, argSingleActive, true))
	active := d.worker(2, 0)
	d.worker(3, 0)
	d.publish("a1 a2 b1")
	d.want("a1 b1")
	if d.unacked["b1"].Ref != active {
		t.Errorf("b1 went to %+v, want the active consumer", d.unacked["b1"].Ref)
	}
}

func TestAckThatOpensAKeyCannotWait(t *testing.T) {
	d := newKeyDriver(t, byKey("x-key-ordered", true))
	d.publish("a1")
	d.get(1, false)
	d.worker(2, 0)
	ack := (&command.Ack{Ref: driverChannel, Tag: 1}).Append(nil)
	for _, want := range []bool{true, false} {
		if got := d.state.AcksCanWait(command.AppendBatch(nil, driverOrigin, d.seq+1, ack), 8); got != want {
			t.Errorf("AcksCanWait() = %v with %d ready messages", got, d.queue("q").Ready)
		}
		d.publish("a2")
	}
}
