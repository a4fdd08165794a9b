package offline

import (
	"io"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm"
)

// streamInfo is what the JSON output of inspect adds to a queue that is a stream.
type streamInfo struct {
	FirstOffset uint64       `json:"first_offset"`
	NextOffset  uint64       `json:"next_offset"`
	Bytes       int64        `json:"bytes"`
	Segments    int          `json:"segments"`
	Offsets     []offsetInfo `json:"offsets"`
}

// offsetInfo describes the stored offset of a consumer name.
type offsetInfo struct {
	Name   string `json:"name"`
	Offset uint64 `json:"offset"`
	Lag    uint64 `json:"lag"`
}

// describeStream returns nil if v is.
func describeStream(s *fsm.State, name fsm.ObjectName, v *fsm.StreamView) *streamInfo {
	if v == nil {
		return nil
	}
	info := &streamInfo{FirstOffset: v.First(), NextOffset: v.Next, Bytes: v.Bytes, Segments: v.Len(), Offsets: []offsetInfo{}}
	for _, o := range s.StoredOffsets(name) {
		info.Offsets = append(info.Offsets, offsetInfo{o.Name, o.Offset, o.Lag})
	}
	return info
}

// printStreams writes the tables of the streams and their stored offsets, unless they are empty.
func (i *stateInfo) printStreams(w io.Writer) {
	streams := output.NewTable("VHOST", "STREAM", "FIRST OFFSET", "NEXT OFFSET", "BYTES", "SEGMENTS", "CONSUMERS")
	offsets := output.NewTable("VHOST", "STREAM", "CONSUMER NAME", "OFFSET", "LAG")
	var hasStreams, hasOffsets bool
	for _, v := range i.VHosts {
		for _, q := range v.Queues {
			if s := q.Stream; s != nil {
				streams.Row(v.Name, q.Name, s.FirstOffset, s.NextOffset, s.Bytes, s.Segments, q.Consumers)
				hasStreams, hasOffsets = true, hasOffsets || len(s.Offsets) > 0
				for _, o := range s.Offsets {
					offsets.Row(v.Name, q.Name, o.Name, o.Offset, o.Lag)
				}
			}
		}
	}
	if hasStreams {
		output.Println(w)
		streams.Print(w)
	}
	if hasOffsets {
		output.Println(w)
		offsets.Print(w)
	}
}
