package forkcopy

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Old is the superseded cluster, as one of its nodes has stored it. The caller replays the node's
// log. It calls Follow once, and after that EndTerm for each term, including the last.
type Old struct {
	State *fsm.State // after the node's last log entry
	// Shared is the index of the last entry that the new cluster has too.
	Shared      uint64
	SegmentPath func(stream.SegmentID) string

	lineage *fsm.Lineage
	// atFork is the end of the entries that both clusters have. It is nil if the replay did not
	// pass that point. Stream records are then shared if they are older than sharedMillis.
	atFork       *logEnd
	sharedMillis int64
	terms        map[uint64]*logEnd // where the entries of each term end
	lastTerm     uint64
}

// logEnd describes the state after a log entry.
type logEnd struct {
	index   uint64
	offsets map[uint64]uint64 // the next offset of each partition, by serial
	open    map[uint64]uint64 // the readable end of each partition that has an open transaction
}

func newLogEnd(s *fsm.State, index uint64) *logEnd {
	end := &logEnd{index: index, offsets: map[uint64]uint64{}, open: map[uint64]uint64{}}
	for _, view := range s.Streams() {
		end.offsets[view.Serial] = view.Next
		if view.HasOpen {
			end.open[view.Serial] = view.ReadableEnd()
		}
	}
	return end
}

// readableEnd returns the offset below which the outcome of each record of a partition was known.
func (end *logEnd) readableEnd(serial uint64) uint64 {
	if offset, isOpen := end.open[serial]; isOpen {
		return offset
	}
	return end.offsets[serial]
}

// Start describes the point from which a replay is followed.
type Start struct {
	Index      uint64 // of the last entry that the state has applied
	ForkMillis int64  // the replicated clock at the fork
	// Disputed is set if a later leader may have replaced entries up to Old.Shared, and the log no
	// longer shows which.
	Disputed bool
	// Unmoved is set if the log shows that no operator moved a message between the fork and Index.
	Unmoved bool
}

// disputedPeriod is how long before the fork the standby may have received entries that were never
// committed. A leader that commits nothing steps down within seconds, so this mainly allows for
// pauses and for clocks that differ.
const disputedPeriod = 10 * time.Minute

// Follow begins to follow the messages of State, which must be the state at the fork if the node
// can still compute that, and otherwise a later one.
func (old *Old) Follow(start Start) {
	old.lineage, old.terms = fsm.NewLineage(old.State), map[uint64]*logEnd{}
	old.sharedMillis = start.ForkMillis
	if start.Disputed {
		old.sharedMillis -= disputedPeriod.Milliseconds()
	} else if start.Index <= old.Shared {
		old.atFork = newLogEnd(old.State, start.Index)
	}
	for _, src := range listSources(old.State) {
		if src.partition == nil {
			walk(old.State, src.object, func(m *fsm.MessageView) { old.adopt(m, start) })
		}
	}
}

// adopt records the provenance of a message that existed before the replay was followed.
func (old *Old) adopt(m *fsm.MessageView, start Start) {
	p := fsm.Provenance{Published: m.ID.Index, Placed: m.ID.Index}
	if old.atFork == nil {
		mayBeReplaced := !start.Unmoved && m.MayHaveOldID()
		isDisputed := start.Disputed && m.ID.Index <= old.Shared && !old.arrivedBeforeDispute(m)
		if mayBeReplaced || isDisputed {
			p.Placed = max(start.Index, old.Shared+1)
		}
		properties, _ := content.DecodeProperties(m.Properties) // validated when it was published
		if mayHaveMoved(properties.Headers) {
			p.Published = 0
		}
	}
	// Several queues can share a content, and a doubt about one of them must not be forgotten.
	p.Placed = max(p.Placed, old.lineage.Of(m.Message).Placed)
	old.lineage.Set(m.Message, p)
}

func (old *Old) arrivedBeforeDispute(m *fsm.MessageView) bool {
	// SinceMillis can be too early by a second, or by a thirtieth of the message's age.
	errorMillis := 1000 + (old.State.NowMillis()-m.SinceMillis)/30
	return m.SinceMillis+errorMillis < old.sharedMillis
}

// EndTerm records that State has applied the last entry of a term, which has the given index.
func (old *Old) EndTerm(term, index uint64) {
	old.terms[term], old.lastTerm = newLogEnd(old.State, index), term
}
