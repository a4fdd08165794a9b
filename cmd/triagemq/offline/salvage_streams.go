package offline

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/fsm/stream"
)

// placeholderSink keeps the placeholders of corrupt queue messages out of streams, which they reach
// as dead letters or through a move. It changes such a body, so that its record fails verification.
// The message then comes from the node's own copy of the segment, or is reported as lost.
type placeholderSink struct {
	*segmentFiles
	marker []byte
}

// Write implements stream.Sink. A body is always passed in a call of its own.
func (p placeholderSink) Write(id stream.SegmentID, position uint32, data []byte) {
	if bytes.HasPrefix(data, p.marker) {
		data = make([]byte, len(data))
	}
	p.segmentFiles.Write(id, position, data)
}

// salvageStreams verifies all segments, rewrites the corrupt ones, and records the lost offsets.
func (s *salvager) salvageStreams() error {
	names, dirs := s.state.StreamNames(), datadir.SegmentDirs(s.dataDir)
	for i, v := range s.state.Streams() {
		loss := streamLoss{VHost: names[i].VHost, Stream: names[i].Name}
		if index, ok := s.state.PartitionIndex(v.Serial); ok {
			loss.Partition = &index
		}
		for segment := range v.Segments() {
			done, err := s.salvageSegment(segment, v.Aborted, dirs)
			if err != nil {
				return err
			}
			loss.add(segment, &done)
		}
		if len(loss.Offsets) > 0 {
			s.losses.Streams = append(s.losses.Streams, loss)
		}
	}
	return nil
}

// salvageSegment makes sure that a segment has an intact file. dirs may hold other copies.
func (s *salvager) salvageSegment(
	segment stream.Segment, tailAborted []stream.AbortedRange, dirs []string,
) (done stream.Salvaged, err error) {
	files, id := s.segments, segment.SegmentID
	err = fileOf(segment).VerifyAt(files.path(id))
	if err == nil && !segment.Sealed() && !files.isOwn(id) {
		// The new node appends to this segment, which must not change the old files.
		return done, files.copyStart(id, segment.Bytes)
	}
	if !errors.Is(err, datafile.ErrDamaged) {
		return done, err
	}
	var copies []io.ReaderAt
	for _, path := range datafile.Copies(id.Name(), append([]string{files.scratch.Path}, dirs...)) {
		f, err := os.Open(path)
		if err != nil {
			return done, err
		}
		defer f.Close()
		copies = append(copies, f)
	}
	err = files.replace(id, func(to *os.File) (err error) {
		out := bufio.NewWriterSize(to, segmentBufferBytes)
		done, err = stream.Salvage(segment, tailAborted, copies, out)
		return cmp.Or(err, out.Flush())
	})
	if err == nil {
		s.state.ReplaceSegment(&done)
	}
	return done, err
}
