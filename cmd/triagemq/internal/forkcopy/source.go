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
func listSources(s *fsm.State) (sources []source) {
	for _, q := range s.Queues("") {
		src := source{object: fsm.ObjectName{VHost: q.VHost, Name: q.Name}, serial: q.Serial, exclusive: q.Exclusive}
		switch {
		case fsm.IsOwnQueue(q.Name) && q.Name != fsm.DeadQueue, strings.HasPrefix(q.Name, journalPrefix):
		case q.Stream != nil:
			views := append([]stream.View{q.Stream.View}, q.Stream.Further...)
			for i := range views {
				src.serial, src.partition = views[i].Serial, &views[i]
				src.partitionIndex, src.partitions = i, len(views)
				sources = append(sources, src)
			}
		case q.Ready+q.Held+q.Delayed > 0:
			sources = append(sources, src)
		}
	}
	for _, x := range s.Exchanges("") {
		if x.Delayed > 0 {
			object := fsm.ObjectName{VHost: x.VHost, Name: fsm.DelayedPrefix + x.Name}
			sources = append(sources, source{object: object, serial: x.Serial})
		}
	}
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

// message is a message that has entered its source after the fork.
type message struct {
	position             position
	exchange, routingKey string
	properties           content.Properties
	body                 []byte // valid until the next message is read
	// These are Unix times in milliseconds, or 0.
	dueMillis, expiresMillis int64
}

// queued returns the messages of a queue or a delayed exchange in order of arrival, and their
// number.
func (old *Old) queued(src *source) (iter.Seq2[*message, error], int) {
	type slot struct {
		id    store.ID
		entry store.Entry
	}
	var slots []slot
	walk(old.State, src.object, func(m *fsm.MessageView) {
		if m.ID.Index > old.Shared {
			slots = append(slots, slot{m.ID, m.Entry})
		}
	})
	slices.SortFunc(slots, func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.id.Index, b.id.Index), cmp.Compare(a.id.Ordinal, b.id.Ordinal))
	})
	return func(yield func(*message, error) bool) {
		for _, s := range slots {
			view, _ := old.State.MessageAt(src.object, s.id, s.entry) // The state does not change.
			if !yield(messageOf(&view)) {
				return
			}
		}
	}, len(slots)
}

func messageOf(view *fsm.MessageView) (*message, error) {
	properties, err := content.DecodeProperties(view.Properties)
	m := &message{
		position: position{view.ID.Index, uint64(view.ID.Ordinal)},
		exchange: string(view.Exchange), routingKey: string(view.RoutingKey), properties: properties, body: view.Body,
		expiresMillis: view.ExpiresMillis,
	}
	if view.Delayed {
		m.dueMillis = view.Delay.DueMillis
	}
	return m, err
}
