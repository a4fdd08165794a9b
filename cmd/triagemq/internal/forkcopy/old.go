package forkcopy

import (
	"crypto/sha256"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Old is the superseded cluster, as one of its nodes has stored it.
type Old struct {
	State *fsm.State // after the node's last log entry
	// Shared is the index of the last entry that the new cluster has too.
	Shared uint64
	// AtFork is nil if the node no longer has the log from before the fork.
	AtFork      *Baseline
	SegmentPath func(stream.SegmentID) string
}

// Baseline describes the state that both clusters share.
type Baseline struct {
	messages map[fingerprint]int32 // how many messages have each fingerprint
	ends     map[uint64]uint64     // the next offset of each partition, by serial
}

// NewBaseline describes the state after the entry Old.Shared.
func NewBaseline(s *fsm.State) *Baseline {
	b := &Baseline{messages: map[fingerprint]int32{}, ends: map[uint64]uint64{}}
	for _, view := range s.Streams() {
		b.ends[view.Serial] = view.Next
	}
	b.count(s, math.MaxUint64, 1)
	return b
}

// count adds delta for each message that entered its queue up to the log entry at index.
func (b *Baseline) count(s *fsm.State, index uint64, delta int32) {
	for _, src := range listSources(s) {
		if src.partition != nil {
			continue
		}
		walk(s, src.object, func(m *fsm.MessageView) {
			if m.ID.Index <= index {
				properties, _ := content.DecodeProperties(m.Properties) // validated when it was published
				b.messages[fingerprintOf(&properties, m.Body)] += delta
			}
		})
	}
}

// fingerprint is a hash of the parts of a message that stay the same when it changes its queue.
type fingerprint [16]byte

func fingerprintOf(p *content.Properties, body []byte) fingerprint {
	headers := slices.DeleteFunc(slices.Clone(p.Headers), func(f content.Field) bool {
		return strings.HasPrefix(f.Name, "x-") || f.Name == "CC" || f.Name == "BCC"
	})
	slices.SortFunc(headers, func(a, b content.Field) int { return strings.Compare(a.Name, b.Name) })
	stable := content.Table{
		{Name: "id", Value: p.MessageID}, {Name: "correlation", Value: p.CorrelationID}, {Name: "type", Value: p.Type},
		{Name: "time", Value: p.Timestamp}, {Name: "headers", Value: headers},
	}
	h := sha256.New()
	h.Write(stable.Append(nil))
	h.Write(body)
	return fingerprint(h.Sum(nil))
}
