package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
)

var hashQueues = []string{"a", "b", "c"}

// newHashDriver returns a driver with the exchange "later", to which hashQueues are bound.
func newHashDriver(t *testing.T, kind string, arguments ...any) *jobsDriver {
	d := &jobsDriver{driver: newReplicatedDriver(t, feature.Level4)}
	d.declareExchange("later", kind, arguments...)
	for _, name := range hashQueues {
		d.declare(name, nil)
		d.bind("later", "1", name)
	}
	return d
}

// hashedTo returns the name of the one queue to which "later" routes a message.
func (d *jobsDriver) hashedTo(key string, p content.Properties) string {
	d.t.Helper()
	v, properties := d.state.vhosts["/"], p.Append(nil)
	cc := parseCC(properties).keys
	queues := d.state.routeFrom(v, v.exchanges["later"], []byte(key), cc, properties, new(delayPlan))
	j := journey{state: d.state, forecaster: &forecaster{}, properties: properties}
	if forecast := j.route(v, v.exchanges["later"], append([]string{key}, cc...)); len(queues) != 1 || !slices.Equal(forecast, queues) {
		d.t.Fatalf("key %q is routed to %d queues and forecast for %d, want the same single queue", key, len(queues), len(forecast))
	}
	return queues[0].name
}

func TestHashSources(t *testing.T) {
	header := func(v any) content.Properties {
		return content.Properties{Has: content.HasHeaders, Headers: table("other", "x", "h", v)}
	}
	byKey := newHashDriver(t, ConsistentHashExchangeType)
	for _, c := range []struct {
		argument, value string
		properties      func(n int) content.Properties
	}{
		{argHashHeader, "h", func(n int) content.Properties { return header(strconv.Itoa(n)) }},
		{argHashHeader, "h", func(n int) content.Properties { return header([]byte(strconv.Itoa(n))) }},
		{argHashHeader, "h", func(n int) content.Properties { return header(int8(n)) }},
		{argHashHeader, "h", func(n int) content.Properties { return header(int64(n)) }},
		{argHashProperty, "message_id", func(n int) content.Properties {
			return content.Properties{Has: content.HasMessageID, MessageID: strconv.Itoa(n)}
		}},
		{argHashProperty, "correlation_id", func(n int) content.Properties {
			return content.Properties{Has: content.HasCorrelationID, CorrelationID: strconv.Itoa(n)}
		}},
		{argHashProperty, "timestamp", func(n int) content.Properties {
			return content.Properties{Has: content.HasTimestamp, Timestamp: content.Timestamp(n)}
		}},
	} {
		d := newHashDriver(t, ConsistentHashExchangeType, c.argument, c.value)
		missing := byKey.hashedTo("", content.Properties{})
		for n := range 30 {
			// The routing key stays the same, so a cached route would be wrong.
			if got, want := d.hashedTo("k", c.properties(n)), byKey.hashedTo(strconv.Itoa(n), content.Properties{}); got != want {
				t.Errorf("%s %s: %+v is routed to %s, want %s", c.argument, c.value, c.properties(n), got, want)
			}
			if got := d.hashedTo(strconv.Itoa(n), header(nil)); got != missing {
				t.Errorf("%s %s: a message without the value is routed to %s, want %s", c.argument, c.value, got, missing)
			}
		}
	}
}

func TestHashIgnoresCCAndBCC(t *testing.T) {
	copies := content.Properties{Has: content.HasHeaders, Headers: table(headerCC, content.Array{"1", "2", "3"}, headerBCC, content.Array{"4", "5"})}
	for _, kind := range []string{ConsistentHashExchangeType, ModulusHashExchangeType} {
		d := newHashDriver(t, kind)
		if got, want := d.hashedTo("k", copies), d.hashedTo("k", content.Properties{}); got != want {
			t.Errorf("%s routes a message with copies to %s, want %s", kind, got, want)
		}
	}
}

func TestDelayedHashExchangeMatchesItsForecast(t *testing.T) {
	d := newHashDriver(t, DelayedExchangeType, argDelayedType, ConsistentHashExchangeType, argHashHeader, "h")
	for n := range 30 {
		d.apply(publishLater("k", "h", int32(n)))
	}
	forecast, _ := d.countJobs()
	d.advance(oneHourMillis)
	for _, name := range hashQueues {
		q := d.queue(name)
		if in := forecast.Queues[q.Serial].WaitingIn; q.Ready == 0 || len(in) != 1 || int(in[0].Messages) != int(q.Ready) {
			t.Errorf("queue %s has %d messages, want some and as many as in the forecast %+v", name, q.Ready, in)
		}
	}
}

func TestHashExchangeInTransaction(t *testing.T) {
	d := newHashDriver(t, ConsistentHashExchangeType, argHashHeader, "h")
	want, tx := map[string]int{}, &command.Tx{Ref: driverChannel}
	for n := range 20 {
		c := publishWithHeaders("k", table("h", int32(n)))
		c.Exchange = []byte("later")
		tx.Commands = c.Append(tx.Commands)
		want[d.hashedTo("k", content.Properties{Has: content.HasHeaders, Headers: table("h", int32(n))})]++
	}
	d.apply(tx)
	for _, name := range hashQueues {
		if got := d.queue(name).Ready; got == 0 || got != want[name] {
			t.Errorf("queue %s has %d messages, want %d", name, got, want[name])
		}
	}
}

func TestHashBindingsAreLimited(t *testing.T) {
	for _, kind := range []string{ConsistentHashExchangeType, ModulusHashExchangeType} {
		d := newJobsDriver(t)
		d.declareExchange("x", kind)
		d.declare("q", nil)
		for n := range route.HashBindingsMax {
			d.bind("x", strconv.Itoa(n+1), "q")
		}
		if got := d.state.ObjectLimits(100); len(got) != 1 || got[0].Name != "hash_bindings" || got[0].Object != "x" {
			t.Errorf("ObjectLimits() = %+v, want the bindings of x", got)
		}
		if d.bind("x", "1", "q"); d.count(Replied) != 1 {
			t.Errorf("repeating a binding at the limit gave %+v, want a reply", d.effects)
		}
		if d.bind("x", "9999", "q"); !strings.Contains(d.effects[0].Text, fmt.Sprint("at most ", route.HashBindingsMax)) {
			t.Errorf("a binding above the limit gave %+v, want a refusal", d.effects)
		}
	}
}

func TestExchangeTypeNotYet(t *testing.T) {
	delayed := func(kind string) command.DeclareExchange {
		return command.DeclareExchange{Type: DelayedExchangeType, Arguments: table(argDelayedType, kind).Append(nil)}
	}
	for _, c := range []struct {
		declare command.DeclareExchange
		refused bool
	}{
		{command.DeclareExchange{Type: ConsistentHashExchangeType}, true},
		{command.DeclareExchange{Type: ConsistentHashExchangeType, Passive: true}, false},
		{command.DeclareExchange{Type: "odd"}, false},
		{command.DeclareExchange{Type: DelayedExchangeType}, false},
		{delayed(ModulusHashExchangeType), true},
		{delayed("topic"), false},
	} {
		if before, after := ExchangeTypeNotYet(&c.declare, feature.Level3), ExchangeTypeNotYet(&c.declare, feature.Level4); (before != "") != c.refused || after != "" {
			t.Errorf("%+v gives %q at level 3 and %q at level 4", c.declare, before, after)
		}
	}
}
