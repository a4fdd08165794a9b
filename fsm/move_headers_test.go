package fsm

import (
	"reflect"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// startHeaderMove starts the move m, which changes headers.
func (d *driver) startHeaderMove(from, to string, changes content.Table) {
	start := command.StartMove{Ref: driverChannel, Name: "m", Queue: from, Way: command.WayTo, To: to}
	if to == "" {
		start.Way = command.WayHome
	}
	d.apply(&command.StartHeaderMove{StartMove: start, Headers: changes.Append(nil), Token: 1<<63 + 7})
}

// firstProperties returns the properties of the first message of a queue, without x-moved.
func (d *driver) firstProperties(queue string) content.Properties {
	p, _ := content.DecodeProperties(d.messages(queue)[0].Properties)
	p.Headers = p.Headers.Without(headerMoved)
	return p
}

// newHeaderDriver returns a driver whose queue q has one message with these properties. The user
// eve has all permissions.
func newHeaderDriver(t *testing.T, p content.Properties) *driver {
	d := newLevel4Driver(t)
	d.switchUser("eve", ".*", ".*")
	d.declare("q", nil)
	d.declare("to", nil)
	publish := publishTo("q", 0, "job")
	publish.Properties = p.Append(nil)
	d.apply(publish)
	return d
}

func TestHeaderMoveAndItsUndo(t *testing.T) {
	before := content.Properties{
		Has: content.HasHeaders | content.HasUserID, UserID: "ada",
		Headers: table("text", "xx", "narrow", int32(1), "outgrown", int8(1), "kept", true, "removed", "secret"),
	}
	d := newHeaderDriver(t, before)
	forms := content.Array{"300", int64(300), int32(300)}
	d.startHeaderMove("q", "to", table("text", forms, "narrow", forms, "outgrown", forms, "added", forms, "removed", nil, "absent", nil))
	restoreDriver(t, d)
	d.stepMove(t, "m", "q", 1)
	want := content.Properties{Has: content.HasHeaders, Headers: table("text", "300", "narrow", int32(300), "outgrown", int64(300), "kept", true, "added", "300")}
	if got := d.firstProperties("to"); !reflect.DeepEqual(got, want) || d.bodies("to") != "job" || d.bodies("q") != "" {
		t.Errorf("the moved message has %+v, want %+v", got, want)
	}
	d.move(command.MoveMessages{Queue: "to", Way: command.WayBack, Name: "m"})
	if got := d.firstProperties("q"); !reflect.DeepEqual(got, before) {
		t.Errorf("after the undo the message has %+v, want %+v", got, before)
	}
}

func TestHeaderMoveKeepsOnlyAPermittedUserID(t *testing.T) {
	for _, c := range []struct{ userID, tag, want string }{{"eve", "management", "eve"}, {"ada", "administrator", ""}, {"ada", "impersonator", "ada"}} {
		d := newHeaderDriver(t, content.Properties{Has: content.HasUserID, UserID: c.userID})
		d.apply(&command.PutUser{Name: "eve", Tags: []string{c.tag}})
		d.startHeaderMove("q", "to", table("h", content.Array{"v"}))
		d.stepMove(t, "m", "q", 1)
		if got := d.firstProperties("to").UserID; got != c.want {
			t.Errorf("case %+v: the user ID is %q", c, got)
		}
	}
}

// TestEditedCopyCannotRegainAUserID checks that the note with the removed user ID is out of reach
// once the body has been edited.
func TestEditedCopyCannotRegainAUserID(t *testing.T) {
	d := newHeaderDriver(t, content.Properties{Has: content.HasUserID, UserID: "ada"})
	d.startHeaderMove("q", "to", table("h", content.Array{"v"}))
	d.stepMove(t, "m", "q", 1)
	m := d.messages("to")[0]
	d.apply(&command.ReplayEdited{Ref: driverChannel, Queue: "to", To: "to", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "e", Properties: m.Properties, Body: []byte("forged")})
	for _, name := range []string{"", "e", "m"} {
		if n := d.move(command.MoveMessages{Queue: "to", Way: command.WayBack, Name: name}); n != 0 || d.bodies("to") != "forged" {
			t.Errorf("the undo of %q moved the edited copy", name)
		}
	}
}

// TestForgedNoteGivesNoUserID publishes a note below feature level 4, where x-moved is not removed,
// and undoes it after the upgrade. The publisher may also start a move of the same name.
func TestForgedNoteGivesNoUserID(t *testing.T) {
	for name, start := range map[string]func(d *driver){
		"no move": func(*driver) {},
		"a move without a token": func(d *driver) {
			d.apply(&command.StartMove{Ref: driverChannel, Name: "m", Queue: "q", Way: command.WayTo, To: "to"})
		},
		"a move with a token": func(d *driver) { d.startHeaderMove("q", "to", table("h", nil)) },
	} {
		d := newDriver(t)
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
		d.switchUser("eve", ".*", ".*")
		d.declare("q", nil)
		d.declare("to", nil)
		d.apply(publishWithHeaders("to", table(headerMoved, content.Array{table("name", "m", "queue", "q", noteUserID, "ada", noteToken, int64(0))})))
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
		start(d)
		d.move(command.MoveMessages{Queue: "to", Way: command.WayBack, Name: "m"})
		if p := d.firstProperties("q"); p.Has&content.HasUserID != 0 {
			t.Errorf("%s: the undo gave the message the user ID %q", name, p.UserID)
		}
	}
}

// TestHeaderMoveHasARouteThatTheUserMayUse is the counterpart of the test for one edited copy.
func TestHeaderMoveHasARouteThatTheUserMayUse(t *testing.T) {
	for _, c := range []struct{ write, topics, want string }{
		{".*", "^job", "amq.topic job.mail"}, {"default", ".*", " job.mail"}, {".*", "^other", ""},
	} {
		d := newMoveDriver(t, "job")
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
		d.switchUser("eve", c.write, ".*")
		d.apply(&command.PutTopicPermission{VHost: "/", User: "eve", Exchange: "amq.topic", Write: c.topics})
		d.startHeaderMove("dead", "", table("h", content.Array{"v"}))
		d.stepMove(t, "m", "dead", 1)
		got := ""
		for _, m := range d.messages("q") {
			got = string(m.Exchange) + " " + string(m.RoutingKey)
		}
		if got != c.want || d.bodies("q")+d.bodies("dead") != "job" {
			t.Errorf("case %+v: the route is %q, and dead has %q", c, got, d.bodies("dead"))
		}
	}
}

func TestHeaderMoveSkipsWhatOutgrowsAFrame(t *testing.T) {
	d := newHeaderDriver(t, content.Properties{Has: content.HasHeaders, Headers: table("large", strings.Repeat("x", 125<<10))})
	d.startHeaderMove("q", "to", table("h", content.Array{strings.Repeat("v", 4<<10)}))
	if m := d.stepMove(t, "m", "q", 1); m.Moved != 0 || m.Left != 1 || d.bodies("q") != "job" {
		t.Errorf("move = %+v, want the message skipped", m)
	}
}

func TestHeaderMoveRefusals(t *testing.T) {
	value := content.Array{"v"}
	for name, changes := range map[string]content.Table{
		"no changes": nil, "no forms": table("h", "v"), "repeated": table("h", value, "h", nil),
		"x-death": table(headerDeath, nil), "x-moved": table(headerMoved, value), "x-imported": table(content.HeaderImported, value), "BCC": table(headerBCC, value),
	} {
		d := newHeaderDriver(t, content.Properties{})
		if d.startHeaderMove("q", "to", changes); d.count(ChannelFailed) != 1 {
			t.Errorf("%s: effects = %+v, want a channel exception", name, d.effects)
		}
	}
	d := newHeaderDriver(t, content.Properties{})
	for _, c := range []struct {
		header string
		failed int
	}{{"a", 0}, {"a", 0}, {"b", 1}} { // Only the same request may be repeated.
		if d.startHeaderMove("q", "to", table(c.header, value)); d.count(ChannelFailed) != c.failed {
			t.Errorf("case %+v: effects = %+v", c, d.effects)
		}
	}
}

func TestHeaderMoveCannotForgeAnSQSSender(t *testing.T) {
	for _, header := range []string{content.HeaderSQSSender, content.HeaderSQSCopy} {
		d := newHeaderDriver(t, content.Properties{})
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
		d.startHeaderMove("q", "to", table(header, content.Array{"v"}))
		if e := d.effects[0]; e.Code != PreconditionFailed || !strings.Contains(e.Text, "the broker maintains") {
			t.Errorf("%s: the answer is %+v, want a refusal of the header", header, e)
		}
	}
}
