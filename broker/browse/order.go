package browse

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// Start returns the position at which a new move starts, which also fixes the order in which it
// takes its messages. limited says whether it moves only a given number of them.
func (p *Picker) Start(limited bool) (start Position) {
	p.View(func(s *fsm.State) {
		start.Message.ByArrival = s.MovesByArrival(p.VHost, p.command(), limited)
		start.MayCatchUp = s.FeatureLevel() >= feature.MovesCatchUp
		if p.Way == command.WayNow {
			start.CatchUp.skipLaterDelays(s)
		}
	})
	return start
}

// KeyOrder keeps the later messages of an ordered key from overtaking one that a move has left
// behind, usually because its destination was full. It is part of the Position, so it survives a
// change of leader.
type KeyOrder struct {
	// Unverified has the messages that the last step picked, unless all of them are known to have
	// been moved. The next step first looks for those that are still in their queue.
	Unverified IDRange `json:",omitzero"`
	// Stalled has the low 32 bits of the fsm.OrderKey of each message that was left behind. If it
	// is full, all ordered keys count as stalled.
	Stalled []byte `json:",omitempty"`
}

// These constants keep an encoded Position small enough for a command and for a URL.
const (
	stalledKeysMax  = 512
	stalledKeyBytes = 4
)

// IDRange holds the IDs that are greater than After, up to and including Last.
type IDRange struct{ After, Last store.ID }

// extendTo adds an ID that is greater than all in the range.
func (r *IDRange) extendTo(id store.ID) {
	if *r == (IDRange{}) {
		r.After = store.ID{Index: id.Index, Ordinal: id.Ordinal - 1} // Ordinals are never 0.
	}
	r.Last = id
}

func (o *KeyOrder) stall(key fsm.OrderKey) {
	if key != 0 && !o.isStalled(key) {
		// Earlier positions share the array.
		o.Stalled = binary.BigEndian.AppendUint32(slices.Clip(o.Stalled), uint32(key))
	}
}

func (o *KeyOrder) isStalled(key fsm.OrderKey) bool {
	if key == 0 {
		return false
	}
	for b := o.Stalled; len(b) >= stalledKeyBytes; b = b[stalledKeyBytes:] {
		if binary.BigEndian.Uint32(b) == uint32(key) {
			return true
		}
	}
	return len(o.Stalled) >= stalledKeysMax*stalledKeyBytes
}

// SendsToQueues reports whether the move takes its messages to ordinary queues, which may be full.
// A deletion or the end of a delay does not.
func (p *Picker) SendsToQueues() bool {
	return p.Way == command.WayTo || p.Way == command.WayHome || p.Way == command.WayBack
}

func (p *Picker) orderKey(m *fsm.MessageView) fsm.OrderKey { return m.OrderKey(p.command(), p.Task) }

// stallLeftKeys stalls the keys of the unverified messages that are still in their queue. It
// reports whether it has finished before ctx ended.
func (p *Picker) stallLeftKeys(
	ctx context.Context, queue fsm.ObjectName, scope *fsm.UndoScope, order *KeyOrder,
) (done bool) {
	left := &order.Unverified
	if *left == (IDRange{}) {
		return true
	}
	now := time.Now().UnixMilli()
	from := fsm.MessagePosition{Position: store.Position{After: left.After}, ByArrival: true}
	next, exists := p.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool {
		if m.Held || left.Last.Less(m.ID) {
			done = true
			return false
		}
		if _, wanted := p.pick(m, scope, now, &Picked{}); wanted {
			order.stall(p.orderKey(m))
		}
		left.After = m.ID
		return true
	})
	return done || !exists || next.Section != store.SectionReady
}
