package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// consumeWith is consumeAll with a tag and arguments of its own.
func consumeWith(queue, tag string, arguments content.Table) *command.Consume {
	c := consumeAll(queue)
	c.Tag = tag
	if arguments != nil {
		c.Arguments = arguments.Append(nil)
	}
	return c
}

func timeoutArgument(millis int32) content.Table {
	return content.Table{{Name: argConsumerTimeout, Value: millis}}
}

// However many consumers of a channel time out, an entry reads what the channel holds twice at most.
func TestTimeoutsReadHoldsOncePerEntry(t *testing.T) {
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
	if most := entries * consumers * each * 2; cancelled != consumers || d.state.holdsRead > most {
		t.Errorf("%d consumers timed out in %d entries, which read %d deliveries, more than %d", cancelled, entries, d.state.holdsRead, most)
	}
	d.check()
}

// A channel that holds very much and settles it in time is looked at often, and briefly.
func TestLookForTimeoutsIsShort(t *testing.T) {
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
	if due, ok := d.state.NextDeadline(); d.state.holdsRead > 10 || !ok || due != d.nowMillis+1000 {
		t.Errorf("%d deliveries were read to find that the next is due at %d, %v", d.state.holdsRead, due, ok)
	}
}

// What shortens a time-out is seen, though another delivery of the channel is older and due before.
func TestShorterTimeouts(t *testing.T) {
	shorter := &command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "short", Operator: true, Pattern: "^b$", ApplyTo: "queues",
		Definition: content.Table{{Name: "consumer-timeout", Value: int32(10)}}.Append(nil)}
	cancel := &command.Cancel{Ref: driverChannel, Tag: "b"}
	ways := []struct {
		name     string
		queue    int32 // time-out of b
		consumer content.Table
		commands []command.Command
	}{
		{"policy", 1000, nil, []command.Command{shorter}},
		{"policy behind a cancel", 1000, nil, []command.Command{cancel, shorter}},
		{"cancel", 10, timeoutArgument(1000), []command.Command{cancel}},
	}
	for _, way := range ways {
		t.Run(way.name, func(t *testing.T) {
			d := newDriver(t)
			d.declare("a", timeoutArgument(100))
			d.declare("b", timeoutArgument(way.queue))
			d.apply(publishTo("a", 0, "a"), consumeWith("a", "a", nil), publishTo("b", 0, "b"), consumeWith("b", "b", way.consumer))
			d.apply(way.commands...)
			d.tickAll()
			if due, ok := d.state.NextDeadline(); !ok || due != d.nowMillis+10 {
				t.Errorf("the next time-out is due in %d ms, %v", due-d.nowMillis, ok)
			}
		})
	}
}

// TestReleaseConsumer: what one consumer holds goes to others, in its place and without a failure; acknowledging it afterwards does nothing.
func TestReleaseConsumer(t *testing.T) {
	for _, told := range []bool{true, false} {
		d := newDriver(t)
		d.items(command.AppendFeatureLevel(nil, feature.Level3))
		d.declare("q", nil)
		hung := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
		d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", CancelNotify: told}, &command.OpenChannel{Ref: hung})
		d.apply(&command.Consume{Ref: hung, Queue: "q", Tag: "hung", GrantMessages: 100, GrantBytes: 1000}, publishTo("q", 0, "a"), publishTo("q", 0, "b"))
		d.state.limits.bulkMoves = 1
		d.apply(&command.ReleaseConsumer{Ref: driverChannel, Queue: "q", Consumer: d.state.Consumers("/", "q")[0].Serial})
		if d.count(Replied) != 1 || d.effects[0].Count != 2 || told && d.count(ConsumerCancelled) != 1 || !told && d.count(ChannelFailed) != 1 {
			t.Errorf("%+v", d.effects)
		}
		d.check()
		d.tickAll()
		d.apply(&command.Ack{Ref: hung, Tag: 2, Multiple: true})
		if d.count(ChannelFailed) != 0 {
			t.Errorf("a late ack: %+v", d.effects)
		}
		if q := d.queue("q"); q.Ready != 2 || d.bodies("q") != "a b" || d.messages("q")[0].Failures != 0 {
			t.Errorf("%+v: %s", q, d.bodies("q"))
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
			d.items(command.AppendFeatureLevel(nil, feature.Level3))
			d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "q", Durable: true, Arguments: c.queue.Append(nil)})
			d.apply(publishTo("q", 0, "held"), consumeWith("q", "c", c.consumer))
			if _, armed := d.state.NextDeadline(); !armed {
				t.Fatal("no timeout is running at level 3")
			}
			d.items(command.AppendFeatureLevel(nil, feature.Level4))
			d.check()
			d.nowMillis += 3_600_000
			d.tick()
			if d.count(ConsumerCancelled) != c.cancelled || d.count(ChannelFailed) != c.closed {
				t.Errorf("after an hour: %+v", d.effects)
			}
			if _, armed := d.state.NextDeadline(); armed {
				t.Error("a deadline is left")
			}
			d.check()
		})
	}
}
