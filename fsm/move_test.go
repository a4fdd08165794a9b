package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newMoveDriver returns a driver whose queue q dead-letters to the queue dead. The latter has one
// dead letter for each of the bodies.
func newMoveDriver(t *testing.T, bodies ...string) *driver {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
	d.declare("dead", nil)
	d.declare("q", content.Table{{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "dead"}})
	d.apply(&command.Bind{Ref: driverChannel, Source: "amq.topic", Destination: "q", Key: "job.#"})
	for _, body := range bodies {
		p := publishTo("job.mail", 3, body)
		p.Exchange = []byte("amq.topic")
		d.apply(p)
	}
	for range bodies {
		d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	}
	d.apply(&command.NackBecause{Ref: driverChannel, Multiple: true, Reason: "no such user"})
	return d
}

// listing returns the move with all messages of its queue. It gives wrong hints for their slots in
// the store, so they must be found by ID.
func (d *driver) listing(c command.MoveMessages) *command.MoveMessages {
	c.Ref = driverChannel
	for _, m := range d.messages(c.Queue) {
		c.Places = command.AppendPlace(c.Places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: 1})
	}
	return &c
}

// move moves all messages of a queue and returns how many were moved.
func (d *driver) move(c command.MoveMessages) uint32 {
	d.t.Helper()
	d.apply(d.listing(c))
	d.check()
	i := slices.IndexFunc(d.effects, func(e Effect) bool { return e.Command == command.KindMoveMessages })
	if i < 0 || d.effects[i].Kind != Replied {
		d.t.Fatalf("effects of move %+v = %+v, want a reply", c, d.effects)
	}
	return d.effects[i].Count
}

// TestReplay checks that a replayed message looks as it was published, and that an undo restores
// the dead letter byte for byte.
func TestReplay(t *testing.T) {
	d := newMoveDriver(t, "a", "b")
	before := d.messages("dead")
	if n := d.move(command.MoveMessages{Queue: "dead", Way: command.WayHome, Name: "m1"}); n != 2 || d.bodies("q") != "a b" || d.bodies("dead") != "" {
		t.Fatalf("replayed %d messages, q has %q and dead has %q; want 2, \"a b\" and none", n, d.bodies("q"), d.bodies("dead"))
	}
	home := d.messages("q")[0]
	p, err := content.DecodeProperties(home.Properties)
	if err != nil || len(p.Headers) != 1 || p.Headers[0].Name != headerMoved || string(home.Exchange) != "amq.topic" || string(home.RoutingKey) != "job.mail" || home.Failures != 0 || home.DeadLetter || p.Priority != 3 {
		t.Errorf("replayed message has properties %+v and routing key %s (error %v), want it as published, plus x-moved", p, home.RoutingKey, err)
	}
	if n := d.move(command.MoveMessages{Queue: "q", Way: command.WayBack, Name: "another"}); n != 0 {
		t.Errorf("undo of another move restored %d messages, want 0", n)
	}
	if n := d.move(command.MoveMessages{Queue: "q", Way: command.WayBack, Name: "m1"}); n != 2 || d.bodies("q") != "" {
		t.Errorf("undo restored %d messages, want 2 and an empty queue q", n)
	}
	for i, m := range d.messages("dead") {
		was := before[i]
		if string(m.Properties) != string(was.Properties) || string(m.Exchange) != string(was.Exchange) || string(m.RoutingKey) != string(was.RoutingKey) || !m.DeadLetter {
			t.Errorf("after the undo the message is %+v, want %+v", m, was)
		}
	}
}

// TestUndoKeepsALaterDeath checks that an undo keeps the failure reason of a message that was
// dead-lettered again after its replay.
func TestUndoKeepsALaterDeath(t *testing.T) {
	d := newMoveDriver(t, "a")
	d.move(command.MoveMessages{Queue: "dead", Way: command.WayHome, Name: "m1"})
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"}, &command.NackBecause{Ref: driverChannel, Multiple: true, Reason: "disk full"})
	d.move(command.MoveMessages{Queue: "dead", Way: command.WayBack, Name: "m1"})
	p, err := content.DecodeProperties(d.messages("dead")[0].Properties)
	if reason, _ := p.Headers.Get(headerFailureReason); err != nil || reason != "disk full" {
		t.Errorf("headers = %+v (error %v), want the failure reason \"disk full\"", p.Headers, err)
	}
}

// TestMoveAndDelete applies a series of moves. Each row has a move, the expected number of moved
// messages, the bodies left in the source, and another queue with its expected bodies.
func TestMoveAndDelete(t *testing.T) {
	d := newMoveDriver(t, "a", "b")
	d.declare("other", nil)
	// The queue has drop-head, but a move must not displace its messages.
	d.declare("full", content.Table{{Name: "x-max-length", Value: int64(1)}})
	d.apply(publishTo("other", 0, "c"))
	for _, step := range []struct {
		move              command.MoveMessages
		moved             uint32
		from, to, arrived string
	}{
		{command.MoveMessages{Queue: "dead", Way: command.WayTo, To: "full"}, 1, "b", "full", "a"},
		{command.MoveMessages{Queue: "full", Way: command.WayTo, To: "dead"}, 1, "", "dead", "b a"},
		{command.MoveMessages{Queue: "dead", Way: command.WayTo, To: "dead"}, 2, "b a", "dead", "b a"},
		// Message c has the lowest priority, so it ends up last.
		{command.MoveMessages{Queue: "dead", Way: command.WayTo, To: "other", Name: "m"}, 2, "", "other", "b a c"},
		// Message c is not a dead letter, so it is not replayed.
		{command.MoveMessages{Queue: "other", Way: command.WayHome}, 2, "c", "q", "b a"},
		{command.MoveMessages{Queue: "q", Way: command.WayTrash, Name: "deleted"}, 2, "", DeletedQueue, "b a"},
		{command.MoveMessages{Queue: DeletedQueue, Way: command.WayBack, Name: "deleted"}, 2, "", "q", "b a"},
		{command.MoveMessages{Queue: "q", Way: command.WayNow}, 0, "b a", "q", "b a"},
		{command.MoveMessages{Queue: "q", Way: command.WayGone}, 2, "", "other", "c"},
		{command.MoveMessages{Queue: "other", Way: command.WayTrash}, 1, "", DeletedQueue, "c"},
	} {
		if n := d.move(step.move); n != step.moved || d.bodies(step.move.Queue) != step.from || d.bodies(step.to) != step.arrived {
			t.Errorf("move %+v moved %d, leaving %q in the source and %q in %s; want %d, %q and %q", step.move, n, d.bodies(step.move.Queue), d.bodies(step.to), step.to, step.moved, step.from, step.arrived)
		}
	}
	d.nowMillis += undoMillis
	d.tick()
	if left := d.bodies(DeletedQueue); left != "" {
		t.Errorf("deleted messages after ten minutes = %q, want none", left)
	}
}

// TestMoveOfAMessageListedTwice checks that a message is moved only once, although another message
// then has its slot.
func TestMoveOfAMessageListedTwice(t *testing.T) {
	d := newMoveDriver(t, "a", "b")
	m := d.messages("dead")[0]
	place := command.AppendPlace(nil, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry)})
	d.apply(&command.MoveMessages{Ref: driverChannel, Queue: "dead", Way: command.WayTo, To: "dead", Places: append(place, place...)})
	d.check()
	if n := d.effects[0].Count; n != 1 || d.bodies("dead") != "b a" {
		t.Errorf("moved %d messages and dead has %q, want 1 and \"b a\"", n, d.bodies("dead"))
	}
}

// TestUndoLeavesWhatCannotReturn moves a message, and then takes away its way back.
func TestUndoLeavesWhatCannotReturn(t *testing.T) {
	deleteQueue := &command.DeleteQueue{Ref: driverChannel, Name: "q"}
	for name, c := range map[string]struct {
		from   string
		change []command.Command
		want   uint32
	}{
		"queue":         {"q", nil, 1},
		"deleted queue": {"q", []command.Command{deleteQueue}, 0},
		"exclusive queue of another connection": {"q", []command.Command{
			deleteQueue, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", User: "ada"}, &command.OpenChannel{Ref: rootChannel},
			&command.DeclareQueue{Ref: rootChannel, Name: "q", Exclusive: true},
		}, 0},
		"delayed exchange": {DelayedPrefix + "later", nil, 1},
		"delayed exchange that the user may not configure": {DelayedPrefix + "later", []command.Command{
			&command.PutPermission{VHost: "/", User: "ada", Write: ".*", Read: ".*"},
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.switchUser("ada", ".*", ".*")
			d.declare("q", nil)
			d.declare("to", nil)
			d.apply(publishTo("q", 0, "job"))
			d.delayOne()
			d.move(moveNamedTo("m", c.from, "to"))
			d.apply(c.change...)
			if got := d.move(undoIn("m", "to")); got != c.want {
				t.Errorf("the undo moved %d messages, want %d", got, c.want)
			}
			if got := len(d.messages("to")); got != 1-int(c.want) {
				t.Errorf("the undo left %d messages, want %d", got, 1-c.want)
			}
		})
	}
}

func TestMoveDoesNotRevivePurgedMessages(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("to", nil)
	d.publishMany("q", 20)
	move := d.listing(moveNamedTo("m", "q", "to"))
	d.state.limits.bulkBudget = 2
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.expectCode(move, OK, "")
	if got := d.queue("to").Ready; got != 0 {
		t.Errorf("the move took %d purged messages, want 0", got)
	}
}

// TestMoveSkipsUnackedMessages checks that a move leaves unacked messages alone, and that it can
// end the delay of a delayed one.
func TestMoveSkipsUnackedMessages(t *testing.T) {
	d := newMoveDriver(t, "held", "delayed")
	d.apply(&command.Get{Ref: driverChannel, Queue: "dead"}, &command.Get{Ref: driverChannel, Queue: "dead"})
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: d.effects[1].Tag, Requeue: true, PauseMillis: 60_000})
	if n := d.move(command.MoveMessages{Queue: "dead", Way: command.WayNow}); n != 1 || d.queue("dead").Ready != 1 {
		t.Errorf("ended %d delays and the queue is %+v, want 1 and 1 ready", n, d.queue("dead"))
	}
	if n := d.move(command.MoveMessages{Queue: "dead", Way: command.WayHome}); n != 1 || d.bodies("dead") != "held" {
		t.Errorf("replayed %d messages and left %q, want 1 and \"held\"", n, d.bodies("dead"))
	}
	gone := command.AppendPlace(nil, command.Place{Index: 1, Near: 1})
	d.apply(&command.MoveMessages{Ref: driverChannel, Queue: "dead", Way: command.WayGone, Places: gone})
	if n := d.effects[0].Count; n != 0 {
		t.Errorf("deleting a nonexistent message reported %d deletions, want 0", n)
	}
	for _, c := range []command.MoveMessages{{Queue: "none", Way: command.WayGone}, {Queue: "dead", Way: command.WayTo, To: "none"}} {
		d := newMoveDriver(t)
		c.Ref = driverChannel
		if d.apply(&c); d.count(ChannelFailed) != 1 || d.effects[0].Code != NotFound {
			t.Errorf("effects of move %+v = %+v, want ChannelFailed with NotFound", c, d.effects)
		}
	}
}

// TestHurryInADelayQueue checks that a message leaves a delay queue early only if it arrives
// somewhere. Each row has the dead-letter routing key, and the bodies that must be in the queue to.
func TestHurryInADelayQueue(t *testing.T) {
	for name, c := range map[string]struct {
		level    uint32
		key      string
		consumed bool
		declared bool // a policy says that it is a delay queue
		want     string
	}{
		"only as many as fit":       {feature.Level4, "to", false, false, "a"},
		"unroutable":                {feature.Level4, "nowhere", false, false, ""},
		"a work queue":              {feature.Level4, "to", true, false, ""},
		"level 3":                   {feature.Level3, "to", false, false, ""},
		"a work queue at level 6":   {feature.Level6, "to", true, false, ""},
		"declared after a consumer": {feature.Level6, "to", true, true, "a"},
		"the same at level 5":       {feature.Level5, "to", true, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, c.level))
			d.declare("to", table("x-max-length", int64(1)))
			d.declare("delay", table("x-message-ttl", int64(3_600_000), "x-dead-letter-exchange", "", "x-dead-letter-routing-key", c.key))
			if c.consumed {
				d.apply(&command.Consume{Ref: driverChannel, Queue: "delay", Tag: "c"}, &command.Cancel{Ref: driverChannel, Tag: "c"})
			}
			if c.declared {
				d.putSettings("p", true, table(arguments.PolicyDelayQueue, true))
			}
			d.apply(publishTo("delay", 0, "a"), publishTo("delay", 0, "b"))
			n := d.move(command.MoveMessages{Queue: "delay", Way: command.WayNow})
			if got := d.bodies("to"); got != c.want || int(n) != len(c.want) || len(d.messages("delay")) != 2-int(n) {
				t.Errorf("released %d messages, to has %q and delay has %q; want %q in to and the rest in delay", n, got, d.bodies("delay"), c.want)
			}
		})
	}
}

func TestHurryLeavesAMessageThatIsNotWaiting(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T) *driver{
		"no time to live": func(t *testing.T) *driver {
			d := newMoveDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
			d.apply(publishTo("q", 0, "job"))
			return d
		},
		"no dead-letter exchange": func(t *testing.T) *driver {
			d := newLevel5Driver(t)
			d.declare("q", table("x-message-ttl", int32(1000)))
			d.apply(publishTo("q", 0, "job"))
			return d
		},
		"postponed dead letter": func(t *testing.T) *driver {
			d := newPostponingDriver(t)
			d.apply(publishTo("q", 0, "job"))
			d.reject("q")
			return d
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := prepare(t)
			if d.onlyMessage(t, "q").CanHurry() {
				t.Error("CanHurry() = true, want false")
			}
			if n := d.move(command.MoveMessages{Queue: "q", Way: command.WayNow}); n != 0 {
				t.Errorf("the move released %d messages, want 0", n)
			}
			d.wantBodies("q", "job")
		})
	}
}
