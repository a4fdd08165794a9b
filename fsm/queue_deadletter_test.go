package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// delayLevels is the number of bits of a delay in seconds that Celery's topology supports.
const delayLevels = 28

// declareDelays declares the topology of kombu's native delayed delivery, which has a topic
// exchange and a quorum queue for each bit of a delay in seconds. A message waits in the queue of
// each bit that is set in its routing key, from the highest to the lowest. For the other bits it
// passes directly to the next exchange.
func (d *driver) declareDelays() {
	name := func(k int) string { return fmt.Sprint("celery_delayed_", k) }
	below := func(k int) string {
		if k == 0 {
			return "celery_delayed_delivery"
		}
		return name(k - 1)
	}
	for k := range delayLevels + 1 {
		d.apply(&command.DeclareExchange{Ref: driverChannel, Name: below(k), Type: "topic", Durable: true})
	}
	for k := range delayLevels {
		above := strings.Repeat("*.", delayLevels-1-k)
		d.declare(name(k), content.Table{
			{Name: argQueueType, Value: queueTypeQuorum}, {Name: argDeadStrategy, Value: "at-least-once"}, {Name: argOverflow, Value: "reject-publish"},
			{Name: argMessageTTL, Value: int64(1000) << k}, {Name: argDeadExchange, Value: below(k)},
		})
		d.apply(&command.Bind{Ref: driverChannel, Source: name(k), Destination: name(k), Key: above + "1.#"},
			&command.Bind{Ref: driverChannel, Source: name(k), Destination: below(k), ToExchange: true, Key: above + "0.#"})
		if n := d.count(Replied); n != 2 {
			d.t.Fatalf("effects of the bindings for bit %d = %+v, want 2 replies", k, d.effects)
		}
	}
	d.declare("work", content.Table{{Name: argQueueType, Value: queueTypeQuorum}})
	d.apply(&command.Bind{Ref: driverChannel, Source: below(0), Destination: "work", Key: "#.work"})
}

// publishDelayed returns a publish that the topology of declareDelays delivers to the queue "work"
// after the given delay. The body is the delay in seconds.
func publishDelayed(seconds int) *command.Publish {
	digits := strings.Split(fmt.Sprintf("%0*b", delayLevels, seconds), "")
	return &command.Publish{
		Ref: driverChannel, Exchange: []byte(fmt.Sprint("celery_delayed_", delayLevels-1)), RoutingKey: []byte(strings.Join(append(digits, "work"), ".")),
		Properties: []byte{0, 0}, Body: []byte(fmt.Sprint(seconds)),
	}
}

// TestDelayLadder publishes messages with delays of up to eight and a half years, and checks that
// each one is delivered exactly on time.
func TestDelayLadder(t *testing.T) {
	d := newDriver(t)
	d.declareDelays()
	consume := consumeAll("work")
	consume.NoAck = true // otherwise the consumer would time out
	d.apply(consume)
	began := d.nowMillis
	delays := []int{0, 1, 2, 3, 5, 60, 61, 3600, 86_400, 1<<27 + 1, 1<<delayLevels - 1}
	var got []string
	collect := func() {
		for _, e := range d.effects {
			if e.Kind == Delivered {
				got = append(got, string(e.Body))
				if due := fmt.Sprint((d.nowMillis - began) / 1000); string(e.Body) != due {
					t.Fatalf("the message with a delay of %s s is delivered after %s s", e.Body, due)
				}
			}
		}
	}
	for _, seconds := range slices.Backward(delays) {
		d.apply(publishDelayed(seconds))
		collect()
	}
	for due, ok := d.state.NextDeadline(); ok && len(got) < len(delays); due, ok = d.state.NextDeadline() {
		d.nowMillis = due
		d.tick()
		collect()
	}
	if len(got) != len(delays) {
		t.Fatalf("delivered the messages with the delays %v, want %v", got, delays)
	}
	d.check()
	if counts := d.state.Counts(); counts.Ready+counts.Held != 0 {
		t.Fatalf("final Counts() = %+v, want no ready or unacked messages", counts)
	}
}

func TestDeadQueueDropsTheOldest(t *testing.T) {
	d := newDriver(t)
	d.state.limits.deadQueueMessages = 3
	d.declare("q", content.Table{{Name: argDeliveryLimit, Value: int32(0)}})
	for i := range uint64(5) {
		d.apply(publishTo("q", uint8(i), fmt.Sprint(i)), &command.Get{Ref: driverChannel, Queue: "q"}, &command.Nack{Ref: driverChannel, Tag: i + 1, Requeue: true})
	}
	d.check()
	for _, want := range []string{"2", "3", "4"} {
		d.apply(&command.Get{Ref: driverChannel, Queue: DeadQueue, NoAck: true})
		if got := string(d.effects[0].Body); got != want {
			t.Fatalf("next dead letter = %q, want %q", got, want)
		}
	}
}

// TestOnlyTheBrokersDeathsCount checks that an x-death header from a client affects neither the
// broker's count nor its detection of dead-letter cycles.
func TestOnlyTheBrokersDeathsCount(t *testing.T) {
	d := newDriver(t)
	// The queue dead-letters to itself. That is a cycle if the message exceeds its delivery limit,
	// but not if it is rejected.
	d.declare("q", content.Table{{Name: argDeadExchange, Value: ""}, {Name: argDeliveryLimit, Value: int32(0)}})
	forged := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: headerDeath, Value: content.Array{content.Table{
		{Name: "count", Value: int64(41)}, {Name: "reason", Value: reasonRejected}, {Name: "queue", Value: "q"},
	}}}}}
	p := publishTo("q", 0, "m")
	p.Properties = forged.Append(nil)
	d.apply(p, &command.Get{Ref: driverChannel, Queue: "q"}, &command.Nack{Ref: driverChannel, Tag: 1})
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	properties, err := content.DecodeProperties(d.effects[0].Properties)
	if err != nil {
		t.Fatal(err)
	}
	v, _ := properties.Headers.Get(headerDeath)
	deaths := v.(content.Array)
	if count, _ := deaths[0].(content.Table).Get("count"); len(deaths) != 1 || count != int64(1) {
		t.Fatalf("x-death = %v, want one entry with count 1, ignoring the client's forged header", deaths)
	}
	d.apply(publishTo("q", 0, "poison"), &command.Get{Ref: driverChannel, Queue: "q"}, &command.Nack{Ref: driverChannel, Tag: 3, Requeue: true})
	if q := d.queue("q"); q.Ready != 0 {
		t.Fatalf("a cycle without a reject was not dropped: %+v", q)
	}
}

func TestKeepRejectedKeepsOnlyTheFirstRejection(t *testing.T) {
	d := newLevel5Driver(t)
	d.apply(&command.PutVHostDefaults{VHost: "/", Definition: table("keep-rejected", true).Append(nil)})
	d.declare("q", table("x-message-ttl", int32(100)))
	d.apply(publishTo("q", 0, "rejected"), publishTo("q", 0, "expired"))
	d.reject("q")
	d.advance(100)
	d.wantBodies(DeadQueue, "rejected")
	d.apply(&command.Get{Ref: driverChannel, Queue: DeadQueue}, &command.NackBecause{Ref: driverChannel, Multiple: true, Reason: "again"})
	d.wantBodies(DeadQueue, "")
}

func TestQueueThatRefusesPublishesDropsNoDeadLetter(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", deadLettersTo("dead"))
	d.declare("dead", table(argMaxLength, int32(1), argOverflow, "reject-publish"))
	d.apply(publishTo("dead", 0, "a"), publishTo("q", 0, "b"))
	d.reject("q")
	d.wantBodies("dead", "a b")
}
