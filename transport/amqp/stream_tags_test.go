package amqp

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
	"github.com/triagemq/triagemq/transport/wire"
)

var tagSeeds = flag.Uint64("tag-seeds", 24, "the number of seeds for TestMixedTagsAgainstModel")

// TestMixedTagsAgainstModel settles at random on one channel that has deliveries from a queue, from
// basic.get and from a stream. The name of each subtest is its seed.
func TestMixedTagsAgainstModel(t *testing.T) {
	f := newStreamFixture(t, testConfig())
	for seed := range seeds.Range(t, *tagSeeds) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			m := newTagModel(&streamFixture{t, f.node, f.server}, seed)
			for range tagModelSteps {
				m.step()
			}
			m.settleUnknownTag()
			m.do("channel.close-ok", "channel.open")
			m.do("queue.delete Queue=" + m.queue)
			m.do("queue.delete Queue=" + m.stream)
		})
	}
}

const (
	tagModelSteps    = 40
	tagModelPrefetch = 4
	tagModelMessages = tagModelSteps*(tagModelPrefetch+1) + 10 // The consumers never run out.
)

// tagModel is a client that knows what the broker must do.
type tagModel struct {
	*streamClient
	fixture       *streamFixture
	random        *rand.Rand
	queue, stream string
	consumers     []string // "queue", "named" and "unnamed", as far as they have started

	unacked  map[uint64]streamMessage // by tag
	removed  map[string]bool          // bodies that have left the queue
	next     map[string]uint64        // the next new offset of each stream consumer
	requeued []uint64                 // offsets of the named consumer

	transactional bool
	held          map[uint64]bool // tags that the transaction has settled; true means requeue
	mustRecover   bool
}

func newTagModel(f *streamFixture, seed uint64) *tagModel {
	m := &tagModel{
		streamClient: f.connect(), fixture: f, random: rand.New(rand.NewPCG(seed, 0)),
		queue: fmt.Sprint("queue", seed), stream: fmt.Sprint("stream", seed), transactional: seed%2 == 1,
		unacked: map[uint64]streamMessage{}, removed: map[string]bool{}, next: map[string]uint64{}, held: map[uint64]bool{},
	}
	m.fill(m.queue, "classic", tagModelMessages)
	m.fill(m.stream, "stream", tagModelMessages)
	m.do(fmt.Sprint("basic.qos PrefetchCount=", tagModelPrefetch))
	if m.transactional {
		m.do("tx.select")
	}
	return m
}

func (m *tagModel) step() {
	switch n := m.random.IntN(20); {
	case n < 4 && len(m.consumers) < 3:
		m.startConsumer()
	case n < 6:
		m.get(n%2 == 0)
	case n == 6:
		m.recover()
	case n < 11 && m.transactional:
		m.endTx(n > 7)
	default:
		m.settle()
	}
	m.check()
}

func (m *tagModel) startConsumer() {
	waiting := slices.DeleteFunc([]string{"queue", "named", "unnamed"}, func(tag string) bool { return slices.Contains(m.consumers, tag) })
	tag := waiting[m.random.IntN(len(waiting))]
	if m.consumers = append(m.consumers, tag); tag == "queue" {
		m.do("basic.consume ConsumerTag=queue Queue=" + m.queue)
	} else {
		m.consume(m.stream, tag)
	}
}

func (m *tagModel) get(noAck bool) {
	if !noAck {
		m.do("basic.get Queue=" + m.queue)
		m.receive(m.take())
		return
	}
	m.do("basic.get NoAck Queue=" + m.queue)
	m.removed[m.take().body] = true
}

// openTags returns the tags that the client may settle, in order.
func (m *tagModel) openTags() []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.unacked)), func(tag uint64) bool { _, held := m.held[tag]; return held })
}

func (m *tagModel) settle() {
	tags := m.openTags()
	if len(tags) == 0 {
		return
	}
	at := m.random.IntN(len(tags))
	method := []string{"basic.ack", "basic.ack", "basic.nack", "basic.nack-because", "basic.reject"}[m.random.IntN(5)]
	arguments := fmt.Sprint(" DeliveryTag=", tags[at])
	switch n := m.random.IntN(8); {
	case method == "basic.reject" || n > 2:
		tags = tags[at : at+1]
	case n == 0:
		arguments = " Multiple"
	default:
		arguments, tags = arguments+" Multiple", tags[:at+1]
	}
	requeue := method != "basic.ack" && m.random.IntN(2) == 0
	if requeue {
		arguments += " Requeue"
	}
	m.post(method + arguments)
	for _, tag := range tags {
		if m.transactional {
			m.held[tag] = requeue
		} else {
			m.apply(tag, requeue)
		}
	}
}

func (m *tagModel) apply(tag uint64, requeue bool) {
	switch d := m.unacked[tag]; {
	case d.consumer == "named" && requeue:
		m.requeued = append(m.requeued, d.offset)
	case !strings.HasSuffix(d.consumer, "named") && !requeue:
		m.removed[d.body] = true
	}
	delete(m.unacked, tag)
}

func (m *tagModel) recover() {
	m.do("basic.recover Requeue")
	if m.mustRecover = len(m.held) > 0; !m.mustRecover {
		m.requeueAll()
	}
}

func (m *tagModel) requeueAll() {
	for tag := range m.unacked {
		m.apply(tag, true)
	}
}

// endTx ends the transaction. It rolls back if a recover is pending, because the deliveries between
// a commit and that recover depend on timing.
func (m *tagModel) endTx(commit bool) {
	if commit && !m.mustRecover {
		m.do("tx.commit")
		for tag, requeue := range m.held {
			m.apply(tag, requeue)
		}
	} else {
		m.do("tx.rollback")
	}
	if clear(m.held); m.mustRecover {
		m.requeueAll()
		m.mustRecover = false
	}
}

// receive checks a delivery and records it.
func (m *tagModel) receive(d streamMessage) {
	want, again := m.next[d.consumer], d.consumer == "named" && len(m.requeued) > 0
	switch {
	case !strings.HasSuffix(d.consumer, "named"):
		isHeld := func(other streamMessage) bool {
			return other.body == d.body && !strings.HasSuffix(other.consumer, "named")
		}
		if m.removed[d.body] || slices.ContainsFunc(slices.Collect(maps.Values(m.unacked)), isHeld) {
			m.t.Fatalf("the queue delivered %+v, which is settled or unacked", d)
		}
		m.unacked[d.tag] = d
		return
	case again:
		slices.Sort(m.requeued)
		want, m.requeued = m.requeued[0], m.requeued[1:]
	default:
		m.next[d.consumer]++
	}
	if d.offset != want || d.body != fmt.Sprint(want) || d.redelivered != again {
		m.t.Fatalf("got %+v, want offset %d and redelivered %v", d, want, again)
	}
	m.unacked[d.tag] = d
}

// check waits until every consumer is at its prefetch limit, and compares the broker with the
// model.
func (m *tagModel) check() {
	count := func(consumers ...string) (n int) {
		for _, d := range m.unacked {
			if slices.Contains(consumers, d.consumer) {
				n++
			}
		}
		return n
	}
	for count(m.consumers...) < len(m.consumers)*tagModelPrefetch {
		d := m.take()
		if m.receive(d); count(d.consumer) > tagModelPrefetch {
			m.t.Fatalf("%+v exceeds the prefetch limit", d)
		}
	}
	got := m.do("queue.inspect Queue=" + m.queue).(*wire.QueueInspectOk)
	unacked := count("", "queue")
	if ready := tagModelMessages - len(m.removed) - unacked; int(got.Unacknowledged) != unacked || int(got.Ready) != ready || len(m.inbox) > 0 {
		m.t.Fatalf("got %+v and the further deliveries %v, want %d ready and %d unacked", got, m.inbox, ready, unacked)
	}
	if slices.Contains(m.consumers, "named") {
		want := m.next["named"]
		for _, d := range m.unacked {
			if d.consumer == "named" {
				want = min(want, d.offset)
			}
		}
		if got := m.fixture.stored(m.stream); got != want {
			m.t.Fatalf("the stored offset is %d, want %d", got, want)
		}
	}
}

// settleUnknownTag acks a tag that is settled or has not been delivered, after another request.
func (m *tagModel) settleUnknownTag() {
	tag := m.random.Uint64N(m.lastTag + 2)
	for slices.Contains(m.openTags(), tag) {
		tag++
	}
	m.post("queue.inspect Queue="+m.queue, fmt.Sprint("basic.ack DeliveryTag=", tag))
	if m.transactional {
		m.post("tx.commit")
	}
	first, second := m.call(), m.call()
	closed, _ := second.(*wire.ChannelClose)
	if want := fmt.Sprint("PRECONDITION_FAILED - unknown delivery tag ", tag); first.ID() != wire.IDQueueInspectOk || closed == nil || closed.ReplyText != want {
		m.t.Fatalf("got %v and %v%s, want queue.inspect-ok and the error %q", first.ID(), second.ID(), fields(second), want)
	}
}
