package offline

import (
	"fmt"
	"io"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm/stream"
)

// streamLoss lists the offsets that one stream has lost.
type streamLoss struct {
	VHost    string        `json:"vhost"`
	Stream   string        `json:"stream"`
	Messages uint64        `json:"messages"`
	Offsets  []offsetRange `json:"offsets"`
	// Partition is nil unless the stream has several.
	Partition *int `json:"partition,omitempty"`
	// IsUpperBound says that Messages may include markers and compacted offsets.
	IsUpperBound bool `json:"messages_is_upper_bound,omitempty"`
	// UnknownAborts is nil unless the outcomes of aborted transactions are among the losses.
	UnknownAborts *unknownAborts `json:"unknown_aborts,omitempty"`
}

// offsetRange includes both of its ends.
type offsetRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// unknownAborts describes aborted Kafka transactions whose records can no longer be told from
// committed ones.
type unknownAborts struct {
	Transactions int    `json:"transactions"`
	FromOffset   uint64 `json:"from_offset"` // none of their records is earlier
}

// add records what the stream's next segment has lost.
func (s *streamLoss) add(segment stream.Segment, done *stream.Salvaged) {
	var offsets uint64
	for _, g := range done.Lost {
		offsets += g.Last - g.First + 1
		if n := len(s.Offsets); n > 0 && s.Offsets[n-1].Last+1 == g.First {
			s.Offsets[n-1].Last = g.Last
		} else {
			s.Offsets = append(s.Offsets, offsetRange(g))
		}
	}
	s.Messages += min(offsets, segment.Messages())
	s.IsUpperBound = s.IsUpperBound || offsets > 0 && segment.Vacant > 0
	if done.UnknownAborts == 0 {
		return
	}
	if s.UnknownAborts == nil {
		s.UnknownAborts = &unknownAborts{FromOffset: segment.AbortedFrom}
	}
	s.UnknownAborts.Transactions += done.UnknownAborts
	s.UnknownAborts.FromOffset = min(s.UnknownAborts.FromOffset, segment.AbortedFrom)
}

func (s *streamLoss) print(w io.Writer) {
	for _, r := range s.Offsets {
		output.Printf(w, "LOST: offsets %d to %d of %s are corrupt or missing\n", r.First, r.Last, s.label())
	}
	bound := ""
	if s.IsUpperBound {
		bound = "up to "
	}
	output.Printf(w, "Messages lost from %s: %s%d. All others keep their offsets.\n", s.label(), bound, s.Messages)
	if u := s.UnknownAborts; u != nil {
		output.Printf(w, "LOST: the markers of aborted transactions in %s: %d. Their records, from offset %d on, now count as committed, "+
			"also for feeds and compaction.\n", s.label(), u.Transactions, u.FromOffset)
	}
}

func (s *streamLoss) label() string {
	label := fmt.Sprintf("stream \"%s\" in \"%s\"", s.Stream, s.VHost)
	if s.Partition != nil {
		return fmt.Sprintf("partition %d of %s", *s.Partition, label)
	}
	return label
}
