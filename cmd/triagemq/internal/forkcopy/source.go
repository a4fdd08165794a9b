package forkcopy

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// source is a queue, a delayed exchange or a partition of a stream in the old cluster.
type source struct {
	object    fsm.ObjectName // a delayed exchange has fsm.DelayedPrefix
	serial    uint64
	exclusive bool
	length    int // the number of messages, unless it is a stream

	plainHeaders bool // its virtual host treats the job headers as ordinary headers

	partition      *stream.View // nil unless it is a stream
	partitionIndex int
	partitions     int
}

// delayedExchange returns the name of the source if it is a delayed exchange.
func (src *source) delayedExchange() (name string, ok bool) {
	return strings.CutPrefix(src.object.Name, fsm.DelayedPrefix)
}

// label names the source in the report.
func (src *source) label() string {
	if name, ok := src.delayedExchange(); ok {
		return name + " (delayed exchange)"
	}
	if src.partitions > 1 {
		return fmt.Sprintf("%s (partition %d)", src.object.Name, src.partitionIndex)
	}
	return src.object.Name
}

// listSources returns the sources that have messages, sorted by virtual host. It omits job records
// and deleted messages.
//
// Streams come last. A feed makes jobs of the records that are copied, and these must not overtake
// the copies of older jobs.
func listSources(s *fsm.State) (sources []source) {
	var partitions []source
	for _, q := range s.Queues("") {
		src := source{object: fsm.ObjectName{VHost: q.VHost, Name: q.Name}, serial: q.Serial, exclusive: q.Exclusive}
		src.length = q.Ready + q.Held + q.Delayed
		src.plainHeaders = s.HasPlainHeaders(q.VHost)
		switch {
		case fsm.IsOwnQueue(q.Name) && q.Name != fsm.DeadQueue:
		case q.Stream != nil && strings.HasPrefix(q.Name, journalPrefix):
		case q.Stream != nil:
			views := append([]stream.View{q.Stream.View}, q.Stream.Further...)
			for i := range views {
				src.serial, src.partition = views[i].Serial, &views[i]
				src.partitionIndex, src.partitions = i, len(views)
				partitions = append(partitions, src)
			}
		case src.length > 0:
			sources = append(sources, src)
		}
	}
	for _, x := range s.Exchanges("") {
		if x.Delayed > 0 {
			object := fsm.ObjectName{VHost: x.VHost, Name: fsm.DelayedPrefix + x.Name}
			sources = append(sources, source{object: object, serial: x.Serial, length: x.Delayed})
		}
	}
	sources = append(sources, partitions...)
	slices.SortStableFunc(sources, func(a, b source) int { return cmp.Compare(a.object.VHost, b.object.VHost) })
	return sources
}

// walk calls f for each message of a queue or a delayed exchange.
func walk(s *fsm.State, object fsm.ObjectName, f func(*fsm.MessageView)) {
	const step = 1 << 16
	for at, ok := (fsm.MessagePosition{}), true; ok && !at.AtEnd(); {
		at, ok = s.WalkMessages(object, at, step, func(m *fsm.MessageView) bool {
			f(m)
			return true
		})
	}
}

// position orders the messages of a source. It is a message ID, or an offset plus one. The zero
// value precedes all messages.
type position [2]uint64

func (p position) after(other position) bool { return slices.Compare(p[:], other[:]) > 0 }

// message is a message that may have entered its source after the fork.
type message struct {
	position             position
	exchange, routingKey string
	properties           content.Properties
	body                 []byte // valid until the next message is read

	mayBeShared        bool // in a stream: it may have been appended before the fork
	mayBeTransactional bool // in a stream: it may have been written in a Kafka transaction

	// The other fields are set only in a queue or a delayed exchange.
	provenance fsm.Provenance
	key        string
	ordered    bool // its key is ordered
	// awaitedBatch is the batch for which it waits as a completion job, or "".
	awaitedBatch string
	// These are Unix times in milliseconds, or 0.
	dueMillis, expiresMillis int64
}

// slot locates a message in 16 bytes.
type slot struct {
	index   uint64
	ordinal uint32
	entry   store.Entry
}

// queued returns the messages of a queue or a delayed exchange in order of arrival, and their
// number. It omits those that have been in their place since before the fork. hidden is the number
// of messages that the state does not show.
func (old *Old) queued(src *source) (messages iter.Seq2[*message, error], total, hidden int) {
	var slots []slot
	hidden = src.length
	walk(old.State, src.object, func(m *fsm.MessageView) {
		hidden--
		if max(m.ID.Index, old.lineage.Of(m.Message).Placed) > old.Shared {
			slots = append(slots, slot{m.ID.Index, m.ID.Ordinal, m.Entry})
		}
	})
	slices.SortFunc(slots, func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.index, b.index), cmp.Compare(a.ordinal, b.ordinal))
	})
	return func(yield func(*message, error) bool) {
		for _, s := range slots {
			id := store.ID{Index: s.index, Ordinal: s.ordinal}
			view, _ := old.State.MessageAt(src.object, id, s.entry) // The state does not change.
			if !yield(old.messageOf(&view)) {
				return
			}
		}
	}, len(slots), hidden
}

func (old *Old) messageOf(view *fsm.MessageView) (*message, error) {
	properties, err := content.DecodeProperties(view.Properties)
	key, _ := view.Key()
	m := &message{
		position: position{view.ID.Index, uint64(view.ID.Ordinal)},
		exchange: string(view.Exchange), routingKey: string(view.RoutingKey), properties: properties, body: view.Body,
		provenance: old.lineage.Of(view.Message), key: string(key), ordered: view.IsOrdered(),
		expiresMillis: view.ExpiresMillis,
	}
	if view.Delayed {
		m.dueMillis = view.Delay.DueMillis
	}
	if b := view.AwaitedBatch(); b != nil {
		m.awaitedBatch = b.Name
	}
	return m, err
}
