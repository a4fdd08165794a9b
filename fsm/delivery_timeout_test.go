package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// consumeWith is like consumeAll with the given tag and arguments.
func consumeWith(queue, tag string, arguments content.Table) *command.Consume {
	c := consumeAll(queue)
	c.Tag = tag
	if arguments != nil {
		c.Arguments = arguments.Append(nil)
	}
	return c
}

// timeoutArgument returns arguments that set the consumer timeout.
func timeoutArgument(millis int32) content.Table {
	return content.Table{{Name: argConsumerTimeout, Value: millis}}
}

// An entry reads a channel's unacked deliveries at most twice, however many of its consumers time
// out.
func TestTimeoutsScanOncePerEntry(t *testing.T) {
	const consumers, each = 2000, 10
	d := newDriver(t)
	d.declare("q", timeoutArgument(60_000))
	d.apply(&command.SetQos{Ref: driverChannel, Count: each})
	var batch []command.Command
	for i := range consumers {
		batch = append(batch, consumeWith("q", fmt.Sprint(i), nil))
	}
	d.apply(batch...)
	d.publishMany("q", consumers*each)
	d.nowMillis += 60_000
	cancelled, entries := 0, 0
	for ; cancelled < consumers && entries < 100; entries++ {
		d.tick()
		cancelled += d.count(ConsumerCancelled)
	}
	if most := entries * consumers * each * 2; cancelled != consumers || d.state.deliveriesScanned > most {
		t.Errorf("%d consumers timed out in %d entries, which scanned %d deliveries; want all consumers, and at most %d scanned", cancelled, entries, d.state.deliveriesScanned, most)
	}
	d.check()
}

// A channel that has many unacked messages and acks them in time is checked often, so each check
// must be short.
func TestTimeoutScanStopsEarly(t *testing.T) {
	const messages = 20_000
	d := newDriver(t)
	d.declare("q", timeoutArgument(60_000))
	d.publishMany("q", messages)
	d.apply(consumeAll("q"))
	d.nowMillis += 1000
	d.apply(publishTo("q", 0, "later"))
	d.apply(&command.Ack{Ref: driverChannel, Tag: 1})
	d.apply(&command.Ack{Ref: driverChannel, Tag: messages, Multiple: true})
	d.publishMany("q", messages)
	d.nowMillis += 59_000
	d.tick()
	if due, ok := d.state.NextDeadline(); d.state.deliveriesScanned > 10 || !ok || due != d.nowMillis+1000 {
		t.Errorf("read %d deliveries and NextDeadline() = %d, %v; want at most 10 and a deadline in 1000 ms", d.state.deliveriesScanned, due, ok)
	}
}

// A shortened timeout takes effect, even if the channel's deadline was set by an older delivery.
func TestShorterTimeouts(t *testing.T) {
	shorter := &command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "short", Operator: true, Pattern: "^b$", ApplyTo: "queues",
		Definition: content.Table{{Name: "consumer-timeout", Value: int32(10)}}.Append(nil)}
	cancel := &command.Cancel{Ref: driverChannel, Tag: "b"}
	cases := []struct {
		name     string
		queue    int32 // consumer timeout of the queue b
		consumer content.Table
		commands []command.Command
	}{
		{"policy", 1000, nil, []command.Command{shorter}},
		{"policy behind a cancel", 1000, nil, []command.Command{cancel, shorter}},
		{"cancel", 10, timeoutArgument(1000), []command.Command{cancel}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			d := newDriver(t)
			d.declare("a", timeoutArgument(100))
			d.declare("b", timeoutArgument(c.queue))
			d.apply(publishTo("a", 0, "a"), consumeWith("a", "a", nil), publishTo("b", 0, "b"), consumeWith("b", "b", c.consumer))
			d.apply(c.commands...)
			d.tickAll()
			if due, ok := d.state.NextDeadline(); !ok || due != d.nowMillis+10 {
				t.Errorf("next timeout is due in %d ms (ok = %v), want 10 ms", due-d.nowMillis, ok)
			}
		})
	}
}

// TestReleaseConsumer checks the operator command that takes a consumer's unacked messages away.
// The messages return to their positions without counting as failed, and a late ack has no effect.
func TestReleaseConsumer(t *testing.T) {
	for _, cancelNotify := range []bool{true, false} {
		d := newDriver(t)
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
		d.declare("q", nil)
		hung := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
		d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", CancelNotify: cancelNotify}, &command.OpenChannel{Ref: hung})
		d.apply(&command.Consume{Ref: hung, Queue: "q", Tag: "hung", GrantMessages: 100, GrantBytes: 1000}, publishTo("q", 0, "a"), publishTo("q", 0, "b"))
		d.state.limits.bulkBudget = 1
		d.apply(&command.ReleaseConsumer{Ref: driverChannel, Queue: "q", Consumer: d.state.Consumers("/", "q")[0].Serial})
		if d.count(Replied) != 1 || d.effects[0].Count != 2 || cancelNotify && d.count(ConsumerCancelled) != 1 || !cancelNotify && d.count(ChannelFailed) != 1 {
			t.Errorf("effects of ReleaseConsumer = %+v, want a reply with count 2 and a cancel or channel exception", d.effects)
		}
		d.check()
		d.tickAll()
		d.apply(&command.Ack{Ref: hung, Tag: 2, Multiple: true})
		if d.count(ChannelFailed) != 0 {
			t.Errorf("effects of a late ack = %+v, want no channel exception", d.effects)
		}
		if q := d.queue("q"); q.Ready != 2 || d.bodies("q") != "a b" || d.messages("q")[0].Failures != 0 {
			t.Errorf("queue = %+v with bodies %q, want a and b ready, without a failure", q, d.bodies("q"))
		}
		d.check()
	}
}

// Level 4 takes the default timeout away from existing classic queues and from the deliveries
// that are already running. Configured timeouts keep their deadline and then close the channel.
func TestTimeoutsWhenLevel4Begins(t *testing.T) {
	hour := timeoutArgument(3_600_000)
	for _, c := range []struct {
		name              string
		queue, consumer   content.Table
		cancelled, closed int
	}{
		{name: "classic"},
		{name: "queue argument", queue: hour, closed: 1},
		{name: "consumer argument", consumer: hour, closed: 1},
		{name: "quorum", queue: content.Table{{Name: argQueueType, Value: queueTypeQuorum}}, cancelled: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
			d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "q", Durable: true, Arguments: c.queue.Append(nil)})
			d.apply(publishTo("q", 0, "held"), consumeWith("q", "c", c.consumer))
			if _, armed := d.state.NextDeadline(); !armed {
				t.Fatal("no timeout is running at level 3")
			}
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
			d.check()
			d.nowMillis += 3_600_000
			d.tick()
			if d.count(ConsumerCancelled) != c.cancelled || d.count(ChannelFailed) != c.closed {
				t.Errorf("effects after an hour = %+v, want %d cancels and %d channel exceptions", d.effects, c.cancelled, c.closed)
			}
			if _, armed := d.state.NextDeadline(); armed {
				t.Error("NextDeadline() reports a deadline after the hour has passed, want none")
			}
			d.check()
		})
	}
}

func TestBigTimeout(t *testing.T) {
	d := newDriver(t)
	d.declare("q", content.Table{{Name: argDeliveryLimit, Value: int32(0)}, {Name: argConsumerTimeout, Value: int32(60_000)}})
	d.publishMany("q", many)
	d.apply(consumeAll("q"))
	d.nowMillis += 60_000
	d.tick()
	if d.count(ConsumerCancelled) != 1 {
		t.Fatalf("effects = %+v, want one ConsumerCancelled", d.effects)
	}
	d.check()
	d.tickAll()
	d.check()
	// Only the message that timed out has failed, and the delivery limit is 0.
	if q := d.queue("q"); q.Ready != many-1 || d.queue(DeadQueue).Ready != 1 {
		t.Fatalf("final queue = %+v, want all messages ready except for one dead letter", q)
	}
	// Late acks succeed and have no effect.
	d.apply(&command.Ack{Ref: driverChannel, Tag: 7}, &command.Ack{Ref: driverChannel, Multiple: true, Tag: 20_000})
	if d.count(ChannelFailed) != 0 || d.queue("q").Ready != many-1 {
		t.Fatalf("effects of late acks = %+v, want no channel exception and no message removed", d.effects)
	}
	if _, ok := d.state.NextDeadline(); ok {
		t.Fatal("a deadline is left although nothing is unacked")
	}
}

// A client that does not understand basic.cancel would never learn that its consumer is gone.
func TestTimeoutCancelsOnlyAConsumerThatCanBeNotified(t *testing.T) {
	for cancelNotify, want := range map[bool]EffectKind{true: ConsumerCancelled, false: ChannelFailed} {
		d := newLevel5Driver(t)
		d.declare("q", timeoutArgument(60_000).With(argQueueType, queueTypeQuorum))
		d.apply(&command.CloseSession{Ref: driverSession},
			&command.OpenSession{Ref: driverSession, VHost: "/", CancelNotify: cancelNotify}, &command.OpenChannel{Ref: driverChannel})
		d.apply(consumeAll("q"), publishTo("q", 0, "job"))
		d.nowMillis += 60_000
		d.tick()
		if d.count(want) != 1 {
			t.Errorf("with CancelNotify %t, the effects are %+v, want one of the kind %d", cancelNotify, d.effects, want)
		}
	}
}

func TestPolicyThatKeepsTheTimeoutNeedsNoTick(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", timeoutArgument(60_000))
	d.apply(consumeAll("q"), publishTo("q", 0, "job"))
	d.putSettings("p", false, table("max-length", int32(10)))
	if due, _ := d.state.NextDeadline(); due != d.nowMillis+60_000 {
		t.Errorf("the next Tick is due in %d ms, want 60000", due-d.nowMillis)
	}
}
