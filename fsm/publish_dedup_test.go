package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// TestDeduplicationAgainstModel publishes random IDs to one queue with x-cache-ttl and one without,
// and consumes some of the messages. The queue "timed" remembers an ID until its TTL ends, and the
// queue "present" for as long as it contains the message.
func TestDeduplicationAgainstModel(t *testing.T) {
	const spanMillis, size = 1000, 5
	seen := map[string]int{}
	for seed := range seeds.Range(t, 60) {
		random := rand.New(rand.NewPCG(seed, 7))
		d := newSequenceDriver(t)
		d.declare("present", content.Table{{Name: argDeduplication, Value: true}, {Name: argCacheSize, Value: int32(size)}})
		d.declare("timed", content.Table{{Name: argDeduplication, Value: true}, {Name: argCacheSize, Value: int32(size)}, {Name: argCacheTTL, Value: int32(spanMillis)}})
		present, until := []string{}, map[string]int64{}
		for step := range 300 {
			if random.IntN(3) == 0 {
				d.nowMillis += int64(random.IntN(400))
				d.tickAll()
			}
			for id, millis := range until {
				if millis <= d.nowMillis {
					delete(until, id)
				}
			}
			if random.IntN(4) == 0 && len(present) > 0 {
				d.apply(&command.Get{Ref: driverChannel, Queue: "present", NoAck: true})
				present = present[1:]
			}
			id, queue, want := fmt.Sprint("id", random.IntN(9)), "present", "enqueued"
			known := make(map[string]bool)
			for _, other := range present {
				known[other] = true
			}
			if random.IntN(2) == 0 {
				queue, known = "timed", make(map[string]bool)
				for other := range until {
					known[other] = true
				}
			}
			before := d.queue(queue).Ready
			switch {
			case known[id]:
				want = "repeated"
			case len(known) == size:
				want = "refused"
			case queue == "timed":
				until[id] = d.nowMillis + spanMillis
			default:
				present = append(present, id)
			}
			seen[want]++
			p := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: content.HeaderDeduplication, Value: id}}}
			d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte(queue), Properties: p.Append(nil), Confirm: uint64(step + 1)})
			got := d.effects[len(d.effects)-2]
			if enqueued := d.queue(queue).Ready > before; got.Kind != Published || (got.Code == OK) != (want != "refused") || enqueued != (want == "enqueued") {
				t.Fatalf("seed %d, step %d: publish of %s to queue %s: enqueued = %v, effect = %+v; want the outcome %q", seed, step, id, queue, enqueued, got, want)
			}
		}
		d.check()
	}
	if min(seen["enqueued"], seen["repeated"], seen["refused"]) < 100 {
		t.Errorf("outcomes = %v, want at least 100 each of enqueued, repeated and refused", seen)
	}
}

// A deduplication cache that once had many IDs releases their memory when few are left.
func TestExpiredIDsFreeTheirMemory(t *testing.T) {
	const ids = 20_000
	for name, arguments := range map[string]content.Table{
		"with a TTL":    {{Name: argDeduplication, Value: true}, {Name: argCacheTTL, Value: int32(1000)}},
		"without a TTL": {{Name: argDeduplication, Value: true}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, feature.LevelExactlyOnce))
			d.declare("q", arguments)
			publish := func(i int) command.Command {
				p := publishTo("q", 0, "")
				p.Properties = (&content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: content.HeaderDeduplication, Value: fmt.Sprint(i)}}}).Append(nil)
				return p
			}
			var publishes []command.Command
			for i := range ids {
				publishes = append(publishes, publish(i))
			}
			d.apply(publishes...)
			d.nowMillis += 500
			d.apply(publish(ids))
			d.nowMillis += 500
			d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
			d.tickAll()
			d.check()
			q := d.state.vhosts["/"].queues["q"]
			if w := q.ids; w != nil && (len(w.positions) != 1 || w.peak > 2000 || cap(w.order) > 2000) {
				t.Errorf("ID cache has %d IDs, map peak %d and slice capacity %d; want 1 ID, and at most 2000 for both", len(w.positions), w.peak, cap(w.order))
			}
			if p := q.newest(); p.idPeak > 2000 {
				t.Errorf("queue has %d IDs and a map peak of %d, want a peak of at most 2000", len(p.ids), p.idPeak)
			}
		})
	}
}

// An SQS client has never set x-cache-size, so the refusal must not name it.
func TestFullWindowOfAFIFOQueueNamesItsSpan(t *testing.T) {
	d := newLevel5Driver(t)
	d.expectCode(creation("q.fifo", AttributeFIFOQueue, "true"), OK, "")
	d.state.vhosts["/"].queues["q.fifo"].ids.Size = 1 // It would take too long to fill.
	d.expectCode(sendOf("q.fifo", "1/g"), OK, "")
	d.expectCode(sendOf("q.fifo", "2/g"), ResourceError, "within five minutes")
}

func TestFullCacheAcceptsOnlyMessagesWithoutAnID(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", table(argDeduplication, true, argCacheSize, int32(1)))
	d.apply(publishWithID("a", "1"), publishWithID("refused", "2"), publishTo("q", 0, "b"))
	d.wantBodies("q", "a b")
}

func TestDeduplicationHeaderIsCheckedOnlyWhereItIsUsed(t *testing.T) {
	for deduplicates, want := range map[bool]Code{false: OK, true: PreconditionFailed} {
		d := newLevel5Driver(t)
		d.declare("q", table(argDeduplication, deduplicates))
		d.bindToFanout("q")
		job := publishWithHeaders("", table(content.HeaderDeduplication, table("not", "a string")))
		job.Exchange = []byte("amq.fanout")
		if got := d.publishCode(job); got != want {
			t.Errorf("with deduplication %t, the code is %d, want %d", deduplicates, got, want)
		}
	}
}
