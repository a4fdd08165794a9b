package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestReplayEdited checks that an edited copy replaces a dead letter, which is kept in
// triagemq.deleted. An undo removes the copy and restores the original, unless the copy has been
// consumed.
func TestReplayEdited(t *testing.T) {
	for _, consumed := range []bool{false, true} {
		d := newMoveDriver(t, "wrong", "right")
		before := d.messages("dead")[0]
		p := content.Properties{}
		p, _ = content.DecodeProperties(before.Properties)
		p.Headers = p.Headers.With("h", "new")
		c := command.ReplayEdited{Ref: driverChannel, Queue: "dead", Index: before.ID.Index, Ordinal: before.ID.Ordinal, Name: "m", Properties: p.Append(nil), Body: []byte("fixed")}
		d.apply(&c)
		if d.count(Replied) != 1 || d.bodies("q") != "fixed" || d.bodies("dead") != "right" || d.bodies("triagemq.deleted") != "wrong" {
			t.Fatalf("effects of the edit = %+v, q has %q, dead has %q; want a reply, fixed in q, right in dead, and wrong deleted", d.effects, d.bodies("q"), d.bodies("dead"))
		}
		home := d.messages("q")[0]
		headers, _ := content.DecodeProperties(home.Properties)
		if _, died := headers.Headers.Get(headerDeath); died || home.DeadLetter || string(home.RoutingKey) != "job.mail" {
			t.Errorf("properties of the replayed message = %+v, want no x-death, and the routing key job.mail", headers)
		}
		d.check()
		if m, _ := d.state.Move("/", "m"); m.Way != command.WayEdited || m.State != MoveDone || m.Moved != 1 || m.Queue.Name != "dead" || m.To != "q" {
			t.Errorf("Move(m) = %+v, want a finished edit of 1 message from dead to q", m)
		}
		restoreDriver(t, d)
		d.apply(&c)
		if d.count(ChannelFailed) != 1 {
			t.Errorf("effects of repeating the edit = %+v, want a channel exception", d.effects)
		}
		d.apply(&command.OpenChannel{Ref: command.Ref{Conn: 1, Channel: 1, Incarnation: 2}})
		channel := command.Ref{Conn: 1, Channel: 1, Incarnation: 2}
		if consumed {
			d.apply(&command.Get{Ref: channel, Queue: "q", NoAck: true})
		}
		kept := d.messages("triagemq.deleted")[0].ID
		d.apply(&command.MoveMessages{Ref: channel, Queue: "triagemq.deleted", Way: command.WayBack, Name: "m", Places: command.AppendPlace(nil, command.Place{Index: kept.Index, Ordinal: kept.Ordinal})})
		d.check()
		if consumed {
			if d.bodies("dead") != "right" || d.bodies("triagemq.deleted") != "wrong" {
				t.Errorf("the undo restored a message whose copy was consumed: dead has %s", d.bodies("dead"))
			}
			continue
		}
		again := d.messages("dead")[1]
		if d.bodies("dead") != "right wrong" || d.bodies("q") != "" || !slices.Equal(again.Properties, before.Properties) {
			t.Errorf("after the undo, q has %q and dead has %q, want q empty and the original back in dead", d.bodies("q"), d.bodies("dead"))
		}
	}
}

// TestEditedCopyHasARouteThatTheEditorMayUse checks that an edit cannot bypass the user's
// permissions. Each row has the user's write pattern, their topic pattern, and the expected
// exchange and routing key of the copy, or "" if there must be no copy.
func TestEditedCopyHasARouteThatTheEditorMayUse(t *testing.T) {
	for name, c := range map[string]struct{ write, topics, want string }{
		"permitted":        {".*", "^job", "amq.topic job.mail"},
		"foreign exchange": {"default", ".*", " job.mail"},
		"foreign topic":    {".*", "^other", ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := newMoveDriver(t, "job")
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
			d.switchUser("eve", c.write, ".*")
			id, got := d.messages("dead")[0].ID, ""
			d.apply(&command.PutTopicPermission{VHost: "/", User: "eve", Exchange: "amq.topic", Write: c.topics},
				&command.ReplayEdited{Ref: driverChannel, Queue: "dead", Index: id.Index, Ordinal: id.Ordinal, Name: "e", Properties: d.messages("dead")[0].Properties})
			for _, m := range d.messages("q") {
				got = string(m.Exchange) + " " + string(m.RoutingKey)
			}
			if got != c.want {
				t.Errorf("the copy has the route %q, want %q", got, c.want)
			}
		})
	}
}

// A copy that was made at feature level 3 does not name its edit.
func TestEditIsUndoneAfterAnUpgrade(t *testing.T) {
	d := newMoveDriver(t, "wrong")
	m := d.onlyMessage(t, "dead")
	d.apply(&command.ReplayEdited{
		Ref: driverChannel, Queue: "dead", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "e", Properties: m.Properties, Body: []byte("fixed"),
	})
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.move(undoIn("e", DeletedQueue))
	d.wantBodies("dead", "wrong")
	d.wantBodies("q", "")
}

// expireWithoutRemoving leaves the queue "q" with messages whose time to live has ended, because
// one entry may remove only a few of them.
func (d *driver) expireWithoutRemoving() {
	d.publishMany("q", 20)
	d.state.limits.bulkBudget = 2
	d.nowMillis += 1000
	d.tick()
}

func TestEditDoesNotReviveAnExpiredMessage(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", table("x-message-ttl", int32(500)))
	d.declare("to", nil)
	d.expireWithoutRemoving()
	id := d.messages("q")[0].ID // It has the highest priority, and expires last.
	d.expectCode(&command.ReplayEdited{
		Ref: driverChannel, Queue: "q", To: "to", Index: id.Index, Ordinal: id.Ordinal, Name: "e", Properties: []byte{0, 0},
	}, NotFound, "no message")
}

// From feature level 5 on, an undo reads the copy in order to see which edit has made it. Nodes of
// version 0.4 do not, and all nodes must charge the same work.
func TestUndoOfAnEditReadsTheCopyFromLevel5(t *testing.T) {
	for level, want := range map[uint32]bool{feature.Level4: false, feature.Level5: true} {
		workWith := func(bodyBytes int) int {
			d := newMoveDriver(t, "wrong")
			d.applyItems(command.AppendFeatureLevel(nil, level))
			m := d.onlyMessage(t, "dead")
			d.apply(&command.ReplayEdited{
				Ref: driverChannel, Queue: "dead", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "e",
				Properties: m.Properties, Body: make([]byte, bodyBytes),
			})
			return d.workOf(d.listing(undoIn("e", DeletedQueue)))
		}
		if got := workWith(10_000) > workWith(1); got != want {
			t.Errorf("at level %d, a large copy costs more: %t, want %t", level, got, want)
		}
	}
}
