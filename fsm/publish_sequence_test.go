package fsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// sequencedPublish returns a publish with a producer sequence, which consists of the headers for
// the producer's ID, its epoch and the message's number.
func sequencedPublish(queue, producer string, epoch, number int64, confirm uint64) *command.Publish {
	p := content.Properties{Has: content.HasHeaders, Headers: content.Table{
		{Name: content.HeaderProducerID, Value: producer}, {Name: content.HeaderProducerEpoch, Value: epoch}, {Name: content.HeaderProducerSeq, Value: number},
	}}
	return &command.Publish{
		Ref: driverChannel, RoutingKey: []byte(queue), Properties: p.Append(nil), Confirm: confirm, Body: fmt.Appendf(nil, "%s-%d-%d", producer, epoch, number),
	}
}

// newSequenceDriver returns a driver at the feature level that introduced sequences.
func newSequenceDriver(t testing.TB) *driver {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.LevelExactlyOnce))
	return d
}

// sequenceModel models the guarantee to producers with a plain set of the applied sequences.
type sequenceModel struct {
	applied map[string]bool  // "id-epoch-number"
	epochs  map[string]int64 // newest epoch of each producer
	highest map[string]int64 // highest number in that epoch
}

// publish records a publish and returns its expected outcome: "enqueued", "repeated" for a
// duplicate, or the start of the text of the refusal. room says whether the queue can accept the
// message.
func (m *sequenceModel) publish(producer string, epoch, number int64, room bool) (outcome string) {
	present, known := m.epochs[producer]
	key := fmt.Sprintf("%s-%d-%d", producer, epoch, number)
	switch {
	case known && epoch < present:
		return "producer fenced"
	case known && epoch == present && number <= m.highest[producer]-SequenceWindow:
		return "sequence too old"
	case known && epoch == present && m.applied[key]:
		return "repeated"
	case !room:
		return "queue"
	}
	if epoch > present {
		m.highest[producer] = 0
	}
	m.epochs[producer], m.highest[producer], m.applied[key] = epoch, max(m.highest[producer], number), true
	return "enqueued"
}

// TestSequencesAgainstModel publishes random sequences to a queue that has room and to one that is
// full.
func TestSequencesAgainstModel(t *testing.T) {
	seen := map[string]int{}
	for seed := range seeds.Range(t, 40) {
		random := rand.New(rand.NewPCG(seed, 5))
		d := newSequenceDriver(t)
		d.declare("open", nil)
		d.declare("full", content.Table{{Name: argMaxLength, Value: int32(0)}, {Name: argOverflow, Value: "reject-publish"}})
		m := sequenceModel{applied: map[string]bool{}, epochs: map[string]int64{}, highest: map[string]int64{}}
		enqueued := 0
		for step := range 600 {
			producer, epoch := fmt.Sprint("p", random.IntN(2)), int64(step/200+random.IntN(2))
			number := max(1, m.highest[producer]+int64(random.IntN(200)-120))
			if random.IntN(60) == 0 {
				number += int64(random.IntN(2 * SequenceWindow))
			}
			if random.IntN(40) == 0 {
				number = max(1, number-SequenceWindow)
			}
			room := random.IntN(8) > 0
			queue := map[bool]string{true: "open", false: "full"}[room]
			want := m.publish(producer, epoch, number, room)
			seen[want]++
			if want == "enqueued" {
				enqueued++
			}
			d.apply(sequencedPublish(queue, producer, epoch, number, uint64(step+1)))
			got := d.effects[len(d.effects)-2]
			confirmed := want == "enqueued" || want == "repeated"
			if got.Kind != Published || confirmed != (got.Code == OK) || !confirmed && !strings.HasPrefix(got.Text, want) {
				t.Fatalf("seed %d, step %d: effect of a publish by %s with epoch %d and number %d = %+v, want the outcome %q", seed, step, producer, epoch, number, got, want)
			}
			if n := d.queue("open").Ready; n != enqueued {
				t.Fatalf("seed %d, step %d: ready messages = %d, want %d", seed, step, n, enqueued)
			}
		}
		d.check()
	}
	for _, outcome := range []string{"enqueued", "repeated", "producer fenced", "sequence too old", "queue"} {
		if seen[outcome] < 50 {
			t.Errorf("%d publishes had the outcome %q, want at least 50", seen[outcome], outcome)
		}
	}
}

// TestSequencesInTransactions checks that either all sequences of a transaction are recorded or
// none. Duplicates are skipped, whether they repeat the same transaction or an earlier one.
func TestSequencesInTransactions(t *testing.T) {
	for seed := range seeds.Range(t, 200) {
		random := rand.New(rand.NewPCG(seed, 6))
		d := newSequenceDriver(t)
		d.state.limits.producers = 3
		d.declare("open", nil)
		d.declare("full", content.Table{{Name: argMaxLength, Value: int32(1)}, {Name: argOverflow, Value: "reject-publish"}})
		m := sequenceModel{applied: map[string]bool{}, epochs: map[string]int64{}, highest: map[string]int64{}}
		for range 30 {
			tx := &command.Tx{Ref: driverChannel}
			next := sequenceModel{applied: map[string]bool{}, epochs: map[string]int64{}, highest: map[string]int64{}}
			copyModel(&next, &m)
			refused := ""
			for range random.IntN(5) {
				producer, epoch := fmt.Sprint("p", random.IntN(5)), int64(random.IntN(2))
				number := int64(1 + random.IntN(12))
				if random.IntN(20) == 0 {
					number += SequenceWindow
				}
				tx.Commands = sequencedPublish("open", producer, epoch, number, 0).Append(tx.Commands)
				if _, known := next.epochs[producer]; !known && len(next.epochs) == 3 && refused == "" {
					refused = "too many producers"
				}
				if got := next.publish(producer, epoch, number, true); got != "enqueued" && got != "repeated" && refused == "" {
					refused = got
				}
			}
			d.apply(tx)
			if e := d.effects[len(d.effects)-2]; (refused == "") != (e.Kind == Replied) || !strings.HasPrefix(e.Text, refused) {
				t.Fatalf("seed %d: effect of the transaction = %+v, want the refusal %q (empty means success)", seed, e, refused)
			}
			if refused == "" {
				m = next
			} else {
				d.reopen()
			}
			if n := d.queue("open").Ready; n != len(m.applied) {
				t.Fatalf("seed %d: ready messages = %d, want %d", seed, n, len(m.applied))
			}
		}
		d.check()
	}
}

func copyModel(to, from *sequenceModel) {
	for k, v := range from.applied {
		to.applied[k] = v
	}
	for k, v := range from.epochs {
		to.epochs[k] = v
	}
	for k, v := range from.highest {
		to.highest[k] = v
	}
}

// reopen opens the channel again after an exception.
func (d *driver) reopen() {
	d.apply(&command.CloseChannel{Ref: driverChannel}, &command.OpenChannel{Ref: driverChannel})
}

// TestProducersAreForgotten checks that producers are removed a day after their last message,
// within the budget of each entry.
func TestProducersAreForgotten(t *testing.T) {
	d := newSequenceDriver(t)
	d.state.limits.bulkBudget = 10
	d.declare("q", nil)
	for i := range 35 {
		d.apply(sequencedPublish("q", fmt.Sprint("p", i), 0, 1, 0))
	}
	d.nowMillis += producerIdleMillis - 1
	d.apply(sequencedPublish("q", "p7", 0, 1, 1)) // a duplicate also counts as activity
	if ticks := d.tickAll(); ticks != 0 || d.queue("q").Ready != 35 {
		t.Fatalf("ticks before the producers expire = %d, want 0 and 35 ready messages", ticks)
	}
	d.nowMillis++
	d.applyItems(command.AppendMark(nil))
	if ticks := d.tickAll(); ticks != 4 {
		t.Errorf("ticks = %d, want 4", ticks)
	}
	if n := len(d.state.vhosts["/"].producers); n != 1 {
		t.Errorf("producers left = %d, want 1", n)
	}
	d.apply(sequencedPublish("q", "p7", 0, 1, 1), sequencedPublish("q", "p8", 0, 1, 2))
	if n := d.queue("q").Ready; n != 36 {
		t.Errorf("%d messages after a retry from a known and from an expired producer, want 36", n)
	}
	d.check()
}

// TestProducersExpireSoonerNearTheLimit checks that short-lived programs do not fill a virtual
// host's table of producers.
func TestProducersExpireSoonerNearTheLimit(t *testing.T) {
	d := newSequenceDriver(t)
	d.state.limits.producers = 10
	d.declare("q", nil)
	for i := range 100 {
		d.apply(sequencedPublish("q", fmt.Sprint("p", i), 0, 1, 0))
		d.nowMillis += producerIdleCrowdedMillis / 4
		d.tickAll()
	}
	if n := d.queue("q").Ready; n != 100 {
		t.Errorf("ready messages = %d, want 100", n)
	}
	d.check()
}

// TestOrderedSequencesAllocateNothing checks that recording consecutive numbers does not allocate.
func TestOrderedSequencesAllocateNothing(t *testing.T) {
	var known sequenceWindow
	q := Sequence{}
	if n := testing.AllocsPerRun(10_000, func() {
		q.Number++
		known.record(&q)
	}); n != 0 || cap(known.words) > 1 {
		t.Errorf("record made %v allocations and keeps %d words, want 0 and at most 1", n, cap(known.words))
	}
}

func TestSequenceOfNamesTheInvalidHeader(t *testing.T) {
	valid := table(content.HeaderProducerID, "p", content.HeaderProducerEpoch, int32(0), content.HeaderProducerSeq, int32(1))
	for name, values := range map[string][]any{
		content.HeaderProducerID:    {"", strings.Repeat("p", command.ShortStringBytesMax+1), int32(1)},
		content.HeaderProducerEpoch: {"1", nil, int32(-1)},
		content.HeaderProducerSeq:   {"1", int32(0)},
	} {
		for _, value := range values {
			if _, fault := SequenceOf(valid.With(name, value).Append(nil)); !strings.HasPrefix(fault, name) {
				t.Errorf("%s = %#v: the fault is %q, want one that names the header", name, value, fault)
			}
		}
	}
}
