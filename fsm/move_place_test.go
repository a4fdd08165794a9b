package fsm

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// newOrderedDriver returns a driver at feature level 5 whose queue "q" is ordered and dead-letters
// to "dead". It also has the plain queue "plain".
func newOrderedDriver(t *testing.T, arguments ...any) *keyDriver {
	d := newKeyDriver(t, deadLettersTo("dead", append(arguments, "x-key-from", "header:k", "x-key-ordered", true)...))
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.declare("plain", nil)
	return d
}

// idOfBody returns the ID of the first message with a body.
func (d *keyDriver) idOfBody(queue, body string) store.ID {
	d.t.Helper()
	for _, m := range d.messages(queue) {
		if string(m.Body) == body {
			return m.ID
		}
	}
	d.t.Fatalf("queue %s has no message %s", queue, body)
	return store.ID{}
}

// moveBodies applies a move to the messages with the given bodies, and checks how many it moves.
func (d *keyDriver) moveBodies(c command.MoveMessages, want int, bodies ...string) {
	d.t.Helper()
	for _, body := range bodies {
		id := d.idOfBody(c.Queue, body)
		c.Places = command.AppendPlace(c.Places, command.Place{Index: id.Index, Ordinal: id.Ordinal})
	}
	c.Ref = driverChannel
	d.do(&c)
	if got := int(d.effects[0].Count); got != want {
		d.t.Fatalf("move %s took %d of %v from %s, want %d", c.Name, got, bodies, c.Queue, want)
	}
}

func moveNamedTo(name, from, to string) command.MoveMessages {
	return command.MoveMessages{Name: name, Queue: from, Way: command.WayTo, To: to}
}

func undoIn(name, queue string) command.MoveMessages {
	return command.MoveMessages{Name: name, Queue: queue, Way: command.WayBack}
}

// editInQ replaces a message of "q" by another in the same queue, and returns the refusal, or "".
func (d *keyDriver) editInQ(name, body, newBody string, headers ...any) string {
	d.t.Helper()
	id, edited := d.idOfBody("q", body), keyedPublish("q", newBody, headers...)
	d.do(&command.ReplayEdited{
		Ref: driverChannel, Name: name, Queue: "q", To: "q", Index: id.Index, Ordinal: id.Ordinal,
		Properties: edited.Properties, Body: edited.Body,
	})
	return d.effects[0].Text
}

func TestUndoReturnsAJobToItsPlace(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2 a3")
	d.moveBodies(command.MoveMessages{Name: "m", Queue: "q", Way: command.WayTrash}, 1, "a2")
	d.publish("a4")
	d.moveBodies(undoIn("m", DeletedQueue), 1, "a2")
	d.get(4, true)
	d.want("a1 a2 a3 a4")
}

func TestUndoOfAChainOfMovesReturnsAJobToItsPlace(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2")
	d.moveBodies(moveNamedTo("first", "q", "plain"), 1, "a1")
	d.moveBodies(moveNamedTo("second", "plain", "dead"), 1, "a1")
	d.moveBodies(undoIn("second", "dead"), 1, "a1")
	d.moveBodies(undoIn("first", "plain"), 1, "a1")
	d.wantQueued("q", "a1 a2")
}

func TestUndoReturnsADeadLetterOfAnOrderedKeyToItsPlace(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2")
	d.reject("q")
	d.reject("q")
	d.moveBodies(command.MoveMessages{Name: "m", Queue: "dead", Way: command.WayHome}, 1, "a1")
	d.moveBodies(undoIn("m", "q"), 1, "a1")
	d.wantQueued("dead", "a1 a2")
	if !d.messages("dead")[0].DeadLetter {
		t.Error("the message is no longer a dead letter")
	}
}

func TestUndoAppendsToAPlainQueue(t *testing.T) {
	d := newOrderedDriver(t)
	d.do(keyedPublish("plain", "a1"), keyedPublish("plain", "a2"))
	d.moveBodies(moveNamedTo("m", "plain", "q"), 1, "a1")
	d.moveBodies(undoIn("m", "q"), 1, "a1")
	d.wantQueued("plain", "a2 a1")
}

func TestCopiesOfADeadLetterDoNotShareAPlace(t *testing.T) {
	d := newOrderedDriver(t)
	d.declare("fans", table("x-dead-letter-exchange", "amq.fanout"))
	for _, queue := range []string{"plain", "dead"} {
		d.do(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: queue})
	}
	d.publish("a1 a2")
	d.moveBodies(moveNamedTo("m", "q", "fans"), 1, "a1")
	d.reject("fans")
	d.moveBodies(undoIn("m", "plain"), 1, "a1")
	d.moveBodies(undoIn("m", "dead"), 1, "a1")
	d.wantQueued("q", "a2 a1 a1")
}

func TestForgedNoteGivesNoPlace(t *testing.T) {
	for _, level := range []uint32{feature.Level4, feature.Level5} {
		d := &keyDriver{driver: newReplicatedDriver(t, feature.Level3), unacked: map[string]Effect{}}
		d.declare("q", nil)
		d.declare("plain", nil)
		d.publish("a1")
		own := store.ID{Index: d.index + 1, Ordinal: 1 << flagBits}
		note := table("name", "m", "queue", "q", noteID, d.idOfBody("q", "a1").Text(), noteNewID, own.Text())
		d.do(keyedPublish("plain", "a2", headerMoved, content.Array{note}))
		if got := d.idOfBody("plain", "a2"); got != own {
			t.Fatalf("the forged message has the ID %v, want %v", got, own)
		}
		d.applyItems(command.AppendFeatureLevel(nil, level))
		d.moveBodies(undoIn("m", "plain"), 1, "a2")
		d.wantQueued("q", "a1 a2")
		if got := d.idOfBody("q", "a2"); got.Index != d.index {
			t.Errorf("at level %d, the undo gave the message the old ID %v", level, got)
		}
	}
}

func TestEditKeepsThePlaceOfAJob(t *testing.T) {
	for name, headers := range map[string][]any{"plain": nil, "with BCC": {headerBCC, content.Array{"other"}}} {
		t.Run(name, func(t *testing.T) {
			// The limits leave no room for one more message.
			d := newOrderedDriver(t, argMaxLength, int32(3), "x-key-max-length", int32(3),
				"x-message-deduplication", true)
			for _, body := range []string{"a1", "a2", "a3"} {
				d.publish(body, "x-deduplication-header", body)
			}
			if refusal := d.editInQ("e", "a2", "a2-edited", headers...); refusal != "" {
				t.Fatalf("the edit was refused: %s", refusal)
			}
			d.wantQueued("q", "a1 a2-edited a3")
			if got := flagsOf(d.idOfBody("q", "a2-edited"))&hasBCC != 0; got != (headers != nil) {
				t.Errorf("the copy is flagged as having BCC: %t, want %t", got, headers != nil)
			}
			d.moveBodies(undoIn("e", DeletedQueue), 1, "a2")
			d.get(4, true)
			d.want("a1 a2 a3")
		})
	}
}

func TestEditOfARetryingJobOpensItsKey(t *testing.T) {
	d := newOrderedDriver(t)
	d.worker(2, 0)
	d.publish("a1 a2")
	d.do(&command.NackBecause{Ref: d.unacked["a1"].Ref, Tag: 1, Requeue: true, PauseMillis: 1000})
	d.editInQ("e", "a1", "a1-edited")
	d.ack("a1-edited")
	d.want("a1 a1-edited a2")
}

func TestEditOfTheKeyJoinsTheBackOfTheNewKey(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2 b1")
	d.editInQ("e", "a1", "b2")
	d.wantQueued("q", "a2 b1 b2")
	d.moveBodies(undoIn("e", DeletedQueue), 1, "a1")
	d.wantQueued("q", "a1 a2 b1")
}

func TestEditIntoAnotherQueueJoinsItsBack(t *testing.T) {
	d := newOrderedDriver(t)
	d.declare("other", byKey("x-key-ordered", true))
	d.do(keyedPublish("q", "a1"), keyedPublish("other", "a2"))
	m := d.onlyMessage(t, "q")
	d.do(&command.ReplayEdited{
		Ref: driverChannel, Name: "e", Queue: "q", To: "other", Index: m.ID.Index, Ordinal: m.ID.Ordinal,
		Properties: m.Properties, Body: []byte("a1-edited"),
	})
	d.wantQueued("other", "a2 a1-edited")
}

// An edit readdresses a Celery task to its queue, unless the task's place depends on its route.
func TestEditKeepsARoutingKeyThatOrdersTheQueue(t *testing.T) {
	for name, c := range map[string]struct {
		level   uint32
		keyFrom string
		ordered bool
		want    string
	}{
		"ordered by routing key": {feature.Level5, "routing-key", true, "tenant"},
		"ordered by a header":    {feature.Level5, "header:k", true, "q"},
		"not ordered":            {feature.Level5, "routing-key", false, "q"},
		"at level 4":             {feature.Level4, "routing-key", true, "q"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeyDriver(t, table("x-key-from", c.keyFrom, "x-key-ordered", c.ordered))
			d.applyItems(command.AppendFeatureLevel(nil, c.level))
			d.bindToFanout("q")
			celery := []any{"task", "mail.send", "id", "t1", "retries", int32(0)}
			task := keyedPublish("tenant", "a1", celery...)
			task.Exchange = []byte("amq.fanout")
			d.do(task)
			d.editInQ("e", "a1", "a1-edited", celery...)
			d.wantQueued("q", "a1-edited")
			if got := string(d.onlyMessage(t, "q").RoutingKey); got != c.want {
				t.Errorf("the copy has the routing key %q, want %q", got, c.want)
			}
		})
	}
}

// A length limit does not count the retrying original, but it counts the copy, which is ready.
func TestEditOfARetryingJobNeedsRoom(t *testing.T) {
	d := newOrderedDriver(t, argMaxLength, int32(1))
	d.publish("a1")
	d.get(1, false)
	d.publish("a2")
	d.do(&command.NackBecause{Ref: driverChannel, Tag: 1, Requeue: true, PauseMillis: 1000})
	if refusal := d.editInQ("e", "a1", "a1-edited"); !strings.Contains(refusal, "is full") {
		t.Errorf("the refusal is %q, want one for a full queue", refusal)
	}
	d.wantQueued("q", "a2 a1")
}

func TestEditInPlaceMustFitInBytes(t *testing.T) {
	d := newOrderedDriver(t, "x-max-length-bytes", int32(4))
	d.publish("a1 a2")
	if refusal := d.editInQ("e", "a1", "a1-edited"); refusal == "" {
		t.Error("an edit that exceeds the length limit was accepted")
	}
	d.wantQueued("q", "a1 a2")
}

func TestEditInPlaceMustFitIntoItsKey(t *testing.T) {
	for name, prepare := range map[string]func(d *keyDriver){
		"key above its limit": func(d *keyDriver) { d.policy("key-from", "header:k", "key-ordered", true, "key-max-length", int32(2)) },
		"keys not counted yet": func(d *keyDriver) {
			d.removePolicy()
			d.state.limits.bulkBudget = keyCost
			d.policy("key-from", "header:k", "key-ordered", true, "key-max-length", int32(4))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := &keyDriver{driver: newLevel5Driver(t)}
			d.declare("q", nil)
			d.policy("key-from", "header:k", "key-ordered", true)
			d.publish("a1 a2 a3 a4 a5 a6 a7 a8")
			prepare(d)
			if refusal := d.editInQ("e", "a1", "a1-edited"); !strings.Contains(refusal, "is full") {
				t.Errorf("the refusal is %q, want one for a full queue", refusal)
			}
			d.wantQueued("q", "a1 a2 a3 a4 a5 a6 a7 a8")
		})
	}
}

// Only the undo of an edit in place needs no room, and a dry run must predict that. Each row takes
// a2 out of a queue that then becomes full.
func TestUndoIntoAFullQueue(t *testing.T) {
	for name, c := range map[string]struct {
		act  func(d *keyDriver)
		fits bool
	}{
		"edit in place":   {func(d *keyDriver) { d.publish("a1 a2"); d.editInQ("m", "a2", "a2-edited") }, true},
		"edit of the key": {func(d *keyDriver) { d.publish("a1 a2"); d.editInQ("m", "a2", "b1") }, false},
		"edit of the key in the entry of the publish": {func(d *keyDriver) {
			edited := keyedPublish("q", "b1")
			d.do(keyedPublish("q", "a1"), keyedPublish("q", "a2"), &command.ReplayEdited{
				Ref: driverChannel, Name: "m", Queue: "q", To: "q", Index: d.index + 1, Ordinal: 2 << flagBits,
				Properties: edited.Properties, Body: edited.Body,
			})
		}, false},
		"deletion from an unordered queue": {func(d *keyDriver) {
			d.removePolicy()
			d.publish("a1 a2 a3")
			d.moveBodies(command.MoveMessages{Name: "m", Queue: "q", Way: command.WayTrash}, 1, "a2")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			d := &keyDriver{driver: newLevel5Driver(t)}
			d.declare("q", nil)
			d.policy("key-from", "header:k", "key-ordered", true)
			c.act(d)
			d.policy("key-from", "header:k", "key-ordered", true, "max-length", int32(2))
			undo := undoIn("m", DeletedQueue)
			if got := d.state.Rooms("/", nil).Take(d.onlyMessage(t, DeletedQueue), &undo, "q"); got != c.fits {
				t.Errorf("the dry run finds room: %t, want %t", got, c.fits)
			}
			if got := d.move(undo) == 1; got != c.fits {
				t.Errorf("the undo finds room: %t, want %t", got, c.fits)
			}
		})
	}
}

func TestCanKeepPlacePredictsAnEdit(t *testing.T) {
	for name, c := range map[string]struct {
		level   uint32
		ordered bool
		want    string
	}{
		"ordered":    {feature.Level5, true, "a1-edited a2"},
		"unordered":  {feature.Level5, false, "a2 a1-edited"},
		"at level 4": {feature.Level4, true, "a2 a1-edited"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeyDriver(t, byKey("x-key-ordered", c.ordered))
			d.applyItems(command.AppendFeatureLevel(nil, c.level))
			d.publish("a1 a2")
			predicted := d.messages("q")[0].CanKeepPlace()
			d.editInQ("e", "a1", "a1-edited")
			d.wantQueued("q", c.want)
			if predicted != strings.HasPrefix(c.want, "a1") {
				t.Errorf("CanKeepPlace() = %t, but the queue has %q", predicted, c.want)
			}
		})
	}
}

func TestEditsOfOnePlaceAreUndoneInReverse(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2")
	d.editInQ("first", "a1", "a1-first")
	d.editInQ("second", "a1-first", "a1-second")
	scope := d.state.UndoScope(inRoot(""), DeletedQueue)
	if got := scope.Inspect(&d.messages(DeletedQueue)[0], "first").Obstacle; got != UndoCopyGone {
		t.Errorf("the obstacle to undoing the first edit is %d, want UndoCopyGone", got)
	}
	d.moveBodies(undoIn("first", DeletedQueue), 0, "a1")
	d.moveBodies(undoIn("second", DeletedQueue), 1, "a1-first")
	d.moveBodies(undoIn("first", DeletedQueue), 1, "a1")
	d.wantQueued("q", "a1 a2")
}

// A purge leaves an old generation behind while it has a requeued message. An undo then puts an
// older message into the new generation.
func TestMoveKeepsTheOrderAcrossGenerations(t *testing.T) {
	d := newOrderedDriver(t)
	d.publish("a1 a2 b1 b2 b3")
	move := moveNamedTo("again", "q", "plain")
	for _, m := range d.messages("q")[:2] {
		move.Places = command.AppendPlace(move.Places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal})
	}
	d.moveBodies(moveNamedTo("m", "q", "plain"), 1, "a1")
	d.get(1, false)
	for _, r := range d.replicas.replicas {
		r.state.limits.bulkBudget = 1
	}
	d.do(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.tickAll()
	d.do(&command.Nack{Ref: driverChannel, Multiple: true, Requeue: true})
	d.moveBodies(undoIn("m", "plain"), 1, "a1")
	if got, _ := d.walkFrom(MessagePosition{}, 100); got != "a2 a1" {
		t.Fatalf("the generations have %q, want a2 a1", got)
	}
	if got, _ := d.walkFrom(MessagePosition{ByArrival: true}, 100); got != "a1 a2" {
		t.Errorf("a walk by arrival visited %q, want a1 a2", got)
	}
	d.moveBodies(move, 2)
	d.wantQueued("plain", "a1 a2")
}

// Nodes of version 0.4 move the messages of the older generation first, whatever the list says.
func TestMoveAtLevel4TakesOneGenerationAtATime(t *testing.T) {
	d := &keyDriver{driver: newLevel4Driver(t), unacked: map[string]Effect{}}
	d.declare("q", nil)
	d.declare("plain", nil)
	d.publish("a1 b1 b2 b3")
	d.get(1, false)
	d.state.limits.bulkBudget = 1
	d.do(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.tickAll()
	d.do(nackAll(true))
	d.publish("a2")
	move := moveNamedTo("m", "q", "plain")
	move.Places = command.AppendPlace(nil, command.Place{Index: d.index, Ordinal: 1 << flagBits}) // a2
	d.moveBodies(move, 2, "a1")
	d.wantQueued("plain", "a1 a2")
}

// TestIDsStayUnique moves, edits, rejects and undoes at random. It reuses the names of moves, so
// that undos meet the notes of other moves.
func TestIDsStayUnique(t *testing.T) {
	d := &keyDriver{driver: newDriver(t), unacked: map[string]Effect{}}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.state.limits.movesKept = 2
	d.declare("q", table("x-dead-letter-exchange", "amq.fanout", "x-key-from", "header:k", "x-key-ordered", true))
	d.declare("other", table("x-key-from", "header:k", "x-key-ordered", true))
	d.declare("plain", nil)
	for _, queue := range []string{"other", "plain"} {
		d.do(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: queue})
	}
	d.publish("a1 a2 a3 b1 b2")
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	queues := []string{"q", "other", "plain", DeletedQueue}
	ref, edits := driverChannel, 0
	for range 3000 {
		// A refused edit closes its channel.
		ref.Incarnation++
		d.do(&command.OpenChannel{Ref: ref})
		var all []MessageView
		places := map[store.ID]bool{}
		for _, queue := range queues {
			for _, m := range d.messages(queue) {
				place := store.ID{Index: m.ID.Index, Ordinal: m.ID.Ordinal >> flagBits}
				if places[place] {
					t.Fatalf("after entry %d, two messages have the place of %v", d.index, m.ID)
				}
				all, places[place] = append(all, m), true
			}
		}
		m := all[random.IntN(len(all))]
		name, to := string(rune('m'+random.IntN(3))), queues[random.IntN(3)]
		move := moveNamedTo(name, m.Queue, to)
		move.Ref = ref
		move.Places = command.AppendPlace(nil, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal})
		var c command.Command = &move
		switch choice := random.IntN(20); {
		case len(all) > 20:
			move.Way = command.WayGone
		case choice < 12:
			move.Way = command.WayBack
		case choice == 12:
			d.do(&command.Get{Ref: ref, Queue: "q"}, &command.Nack{Ref: ref, Multiple: true})
			continue
		case choice < 17:
			c = &command.ReplayEdited{
				Ref: ref, Name: name, Queue: m.Queue, To: to, Index: m.ID.Index, Ordinal: m.ID.Ordinal,
				Properties: m.Properties, Body: m.Body,
			}
		}
		d.do(c)
		if c != &move {
			edits += d.count(Replied)
		}
	}
	if edits < 50 {
		t.Errorf("only %d edits were accepted, want at least 50", edits)
	}
	d.check()
}
