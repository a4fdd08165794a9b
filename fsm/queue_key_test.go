package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

func TestKeyOfAMessage(t *testing.T) {
	source := arguments.KeySource{Kind: arguments.KeyHeader, Header: "k"}
	for _, c := range []struct {
		headers content.Table
		text    string
		weight  uint16
	}{
		{nil, "", 1},
		{table("k", "acme", headerKeyWeight, int32(7)), "acme", 7},
		{table("k", []byte("acme"), headerKeyWeight, "12"), "acme", 12},
		{table("k", int64(-42), headerKeyWeight, int64(1<<40)), "-42", 1000},
		{table("k", true, headerKeyWeight, int32(-3)), "", 1},
		{table("K", "acme", headerKeyWeight, "2x"), "", 1},
		{table(headerKeyWeight, strings.Repeat("9", 30)), "", 1000},
	} {
		m := store.Content{RoutingKey: []byte("route"), Properties: publishWithHeaders("", c.headers).Properties}
		want := store.Key{ID: store.KeyOf([]byte(c.text)), Weight: c.weight}
		if text := keyText(source, m.RoutingKey, m.Properties); string(text) != c.text || messageKey(source, &m) != want {
			t.Errorf("headers %v give the key %q with weight %d, want %q with %d", c.headers, text, messageKey(source, &m).Weight, c.text, c.weight)
		}
		byRoutingKey := arguments.KeySource{Kind: arguments.KeyRoutingKey}
		if text := keyText(byRoutingKey, m.RoutingKey, m.Properties); string(text) != "route" {
			t.Errorf("the key from the routing key is %q", text)
		}
	}
}

// moveFirst moves the first message of a queue, and returns how many messages were moved.
func (d *keyDriver) moveFirst(queue string, way command.Way, to string) int {
	id := d.messages(queue)[0].ID
	d.do(&command.MoveMessages{Ref: driverChannel, Name: "m", Queue: queue, Way: way, To: to, Places: command.AppendPlace(nil, command.Place{Index: id.Index, Ordinal: id.Ordinal})})
	return int(d.effects[0].Count)
}

// waysIn has a function for each way in which a message can enter the queue "q". Each prepares the
// message a9 and returns the function that makes it arrive. The queue must dead-letter to "dead".
var waysIn = map[string]func(d *keyDriver) (arrive func()){
	"publish": func(d *keyDriver) func() { return func() { d.publish("a9") } },
	"transaction": func(d *keyDriver) func() {
		return func() { d.do(&command.TryTx{Ref: driverChannel, Commands: keyedPublish("q", "a9").Append(nil)}) }
	},
	"dead letter": func(d *keyDriver) func() {
		d.declare("other", deadLettersTo("q", argMessageTTL, int32(100)))
		d.do(keyedPublish("other", "a9"))
		return func() { d.pass(100) }
	},
	"delayed exchange": func(d *keyDriver) func() {
		c := keyedPublish("q", "a9", headerDelay, int32(100))
		c.Exchange = []byte("later")
		d.do(&command.DeclareExchange{Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: table(argDelayedType, "fanout").Append(nil)},
			&command.Bind{Ref: driverChannel, Source: "later", Destination: "q"}, c)
		return func() { d.pass(100) }
	},
	"move": func(d *keyDriver) func() {
		d.do(keyedPublish("dead", "a9"))
		return func() { d.moveFirst("dead", command.WayTo, "q") }
	},
	"replay": func(d *keyDriver) func() {
		d.publish("a9")
		d.reject("q")
		return func() { d.moveFirst("dead", command.WayHome, "") }
	},
	"undo": func(d *keyDriver) func() {
		d.publish("a9")
		d.moveFirst("q", command.WayTo, "dead")
		return func() { d.moveFirst("dead", command.WayBack, "") }
	},
	"edit": func(d *keyDriver) func() {
		d.do(keyedPublish("dead", "z1"))
		id, edited := d.messages("dead")[0].ID, keyedPublish("q", "a9")
		return func() {
			d.do(&command.ReplayEdited{Ref: driverChannel, Name: "e", Queue: "dead", To: "q", Index: id.Index, Ordinal: id.Ordinal, Properties: edited.Properties, Body: edited.Body})
		}
	},
}

func TestEveryArrivalJoinsTheBackOfItsKey(t *testing.T) {
	for name, prepare := range waysIn {
		t.Run(name, func(t *testing.T) {
			d := newKeyDriver(t, deadLettersTo("dead", "x-key-from", "header:k", "x-key-ordered", true))
			arrive := prepare(d)
			d.worker(2, 0)
			d.publish("a1 a2")
			arrive()
			d.want("a1")
			d.ack("a1")
			d.ack("a2")
			d.want("a2 a9")
		})
	}
}
