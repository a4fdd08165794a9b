package offline

import (
	"fmt"
	"io"
	"iter"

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
	// Further describes the partitions from 1 on. The other fields describe only partition 0.
	Further []streamInfo `json:"further_partitions,omitempty"`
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
	info := describePartition(s, name, &v.View)
	for i := range v.Further {
		info.Further = append(info.Further, describePartition(s, name, &v.Further[i]))
	}
	return &info
}

func describePartition(s *fsm.State, name fsm.ObjectName, v *fsm.PartitionView) streamInfo {
	info := streamInfo{FirstOffset: v.First(), NextOffset: v.Next, Segments: v.Len(), Offsets: []offsetInfo{}}
	for segment := range v.Segments() {
		info.Bytes += int64(segment.Bytes)
	}
	name.Serial = v.Serial
	for _, o := range s.StoredOffsets(name) {
		info.Offsets = append(info.Offsets, offsetInfo{o.Name, o.Offset, o.Lag})
	}
	return info
}

// partitions iterates over the partitions of a stream, which may be nil, with their names in a
// table.
func (s *streamInfo) partitions(name string) iter.Seq2[string, streamInfo] {
	return func(yield func(string, streamInfo) bool) {
		if s == nil {
			return
		}
		for i, p := range append([]streamInfo{*s}, s.Further...) {
			label := name
			if len(s.Further) > 0 {
				label = fmt.Sprintf("%s[%d]", name, i)
			}
			if !yield(label, p) {
				return
			}
		}
	}
}

// printStreams writes the tables of the streams and their stored offsets, unless they are empty.
func (i *stateInfo) printStreams(w io.Writer) {
	streams := output.NewTable("VHOST", "STREAM", "FIRST OFFSET", "NEXT OFFSET", "BYTES", "SEGMENTS", "CONSUMERS")
	offsets := output.NewTable("VHOST", "STREAM", "CONSUMER NAME", "OFFSET", "LAG")
	var hasStreams, hasOffsets bool
	for _, v := range i.VHosts {
		for _, q := range v.Queues {
			for name, s := range q.Stream.partitions(q.Name) {
				streams.Row(v.Name, name, s.FirstOffset, s.NextOffset, s.Bytes, s.Segments, q.Consumers)
				hasStreams, hasOffsets = true, hasOffsets || len(s.Offsets) > 0
				for _, o := range s.Offsets {
					offsets.Row(v.Name, name, o.Name, o.Offset, o.Lag)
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
