package fsm

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// If the leader's clock jumps to 2099 and back, the state's time jumps only forward, and each
// timeout fires once.
func TestClockJumps(t *testing.T) {
	const in2099 = 4_070_908_800_000
	d := newDriver(t)
	d.declare("q", nil)
	d.apply(publishTo("q", 0, "m"), consumeAll("q"))
	start := d.nowMillis
	d.nowMillis = in2099
	d.tick()
	if d.count(ConsumerCancelled) != 1 {
		t.Fatalf("effects of the clock jump = %+v, want one ConsumerCancelled", d.effects)
	}
	for _, d.nowMillis = range []int64{start, start + 10, math.MinInt64} {
		d.apply(publishTo("q", 0, "later"))
		if d.state.NowMillis() != in2099 {
			t.Fatalf("NowMillis() = %d, want it to stay in 2099", d.state.NowMillis())
		}
	}
	d.apply(consumeAll("q"))
	d.tick()
	if d.count(ConsumerCancelled) != 0 {
		t.Fatal("a second consumer timed out although the state's clock did not advance")
	}
	d.nowMillis = math.MaxInt64
	d.tick()
	d.tickAll()
	d.apply(consumeAll("q"))
	if ticks := d.tickAll(); ticks > 1 {
		t.Fatalf("ticks due at the latest possible time = %d, want at most 1", ticks)
	}
	d.check()
}

func TestHotPathDoesNotAllocate(t *testing.T) {
	if invariants {
		t.Skip("invariant checks are enabled, and they allocate")
	}
	d := newDriver(t)
	d.declare("q", nil)
	d.apply(&command.Bind{Ref: driverChannel, Source: "amq.topic", Destination: "q", Key: "#"})
	d.apply(consumeAll("q"))
	d.state.options.Sink = discardSink{}
	const messages = 200
	entry := func(seq uint64) []byte {
		var b []byte
		for i := range uint64(messages) {
			p := publishTo("q", 3, "body")
			if i%2 == 0 {
				p.Exchange, p.RoutingKey = []byte("amq.topic"), []byte("a.routing.key.longer.than.thirty.two.bytes")
			}
			if i%3 == 0 {
				p.Properties = typedAs("a.job.type.longer.than.thirty.two.bytes")
			}
			b = p.Append(b)
			b = (&command.Ack{Ref: driverChannel, Tag: (seq-d.seq-1)*messages + i + 1}).Append(b)
		}
		return command.AppendEntry(nil, d.nowMillis, [][]byte{command.AppendBatch(nil, driverOrigin, seq, b)})
	}
	var entries [][]byte
	for seq := d.seq + 1; seq <= d.seq+120; seq++ {
		entries = append(entries, entry(seq))
	}
	next := 0
	apply := func() {
		d.index++
		d.state.Apply(d.index, entries[next])
		next++
	}
	for range 15 {
		apply()
	}
	if perEntry := testing.AllocsPerRun(100, apply); perEntry > messages/10 {
		t.Errorf("allocations = %.0f for %d messages, want at most one per 10 messages", perEntry, messages)
	}
	if d.state.Stats().Entries != 0 {
		t.Errorf("messages left = %d, want 0", d.state.Stats().Entries)
	}
}

func TestBatchesApplyOnceAndInOrder(t *testing.T) {
	d := newDriver(t)
	d.declare("q", nil)
	batch := func(seq uint64) []byte {
		return command.AppendBatch(nil, driverOrigin, seq, publishTo("q", 0, "m").Append(nil))
	}
	steps := []struct {
		seq  uint64
		kind EffectKind // the expected effect; 0 means none
	}{
		{d.seq, 0}, {1, 0}, {d.seq + 2, BatchGap}, {d.seq + 1, BatchApplied}, {d.seq + 1, 0}, {d.seq + 2, BatchApplied},
	}
	for _, step := range steps {
		last, _ := d.state.Origin("n1")
		d.applyItems(batch(step.seq))
		switch {
		case step.kind == 0 && len(d.effects) == 0:
		case len(d.effects) != 1 || d.effects[0].Kind != step.kind || d.effects[0].Seq != last.Last+1:
			t.Fatalf("effects of batch %d after batch %d = %+v, want kind %d (0 means no effect)", step.seq, last.Last, d.effects, step.kind)
		}
	}
	if n := d.queue("q").Ready; n != 2 {
		t.Fatalf("ready messages after 2 batches = %d, want 2", n)
	}
}
