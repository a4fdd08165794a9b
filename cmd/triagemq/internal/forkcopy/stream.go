package forkcopy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// batchBudgetBytes limits the memory for decompressing Kafka record batches.
const batchBudgetBytes = 64 << 20

// forkOffset returns an offset of a partition below which the new cluster has all records.
func (old *Old) forkOffset(src *source) uint64 {
	if old.atFork != nil {
		return old.atFork.offsets[src.serial]
	}
	for segment := range src.partition.Segments() {
		if segment.LastMillis >= old.sharedMillis {
			return segment.First
		}
	}
	return src.partition.Next
}

// appended returns the messages of a partition from an offset on, except those whose time shows
// that they were appended before the fork.
func (c *copier) appended(ctx context.Context, view *stream.View, from uint64) iter.Seq2[*message, error] {
	return func(yield func(*message, error) bool) {
		for segment := range view.Segments() {
			if segment.Next <= from {
				continue
			}
			for record, err := range readSegment(c.old.SegmentPath(segment.SegmentID), segment) {
				if err != nil {
					yield(nil, fmt.Errorf("cannot read the segment %s: %w", segment.Name(), err))
					return
				}
				if c.old.atFork == nil && record.TimeMillis < c.old.sharedMillis {
					continue
				}
				if record.Lost == 0 && record.Next() > from && !c.expand(ctx, &record, from, yield) {
					return
				}
			}
		}
	}
}

// expand yields the messages of a record from an offset on. It returns false if the caller must
// stop.
func (c *copier) expand(ctx context.Context, r *stream.Record, from uint64, yield func(*message, error) bool) bool {
	if !r.IsBatch() {
		return yield(c.streamMessage(r.Offset, r.TimeMillis, r.Message))
	}
	records, err := c.batches.Open(ctx, r.Body)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer records.Release()
	for offset := r.Offset; records.More(); offset++ {
		var record kafkabatch.Record
		if err := records.Next(&record); err != nil {
			yield(nil, err)
			return false
		}
		m := stream.Message{Properties: record.AppendProperties(nil), Body: record.Value}
		if offset >= from && !yield(c.streamMessage(offset, r.TimeMillis, m)) {
			return false
		}
	}
	return true
}

func (c *copier) streamMessage(offset uint64, timeMillis int64, m stream.Message) (*message, error) {
	properties, err := content.DecodeProperties(m.Properties)
	return &message{
		position: position{offset + 1}, exchange: string(m.Exchange), routingKey: string(m.RoutingKey),
		properties: properties, body: m.Body, mayBeShared: c.old.atFork == nil && timeMillis <= c.fork.ClockMillis,
	}, err
}

// readSegment returns the verified records of a segment file. It stops after an error.
func readSegment(path string, segment stream.Segment) iter.Seq2[stream.Record, error] {
	return func(yield func(stream.Record, error) bool) {
		f, err := os.Open(path)
		if err != nil {
			yield(stream.Record{}, err)
			return
		}
		defer f.Close()
		start := int64(len(stream.SegmentHead))
		left := int64(segment.RecordsEnd) - start
		in := bufio.NewReaderSize(io.NewSectionReader(f, start, left), 256<<10)
		for left > 0 {
			record, sizeBytes, err := readRecord(in, left)
			if !yield(record, err) || err != nil {
				return
			}
			left -= sizeBytes
		}
	}
}

func readRecord(in *bufio.Reader, bytesMax int64) (record stream.Record, sizeBytes int64, err error) {
	prefix, err := in.Peek(stream.RecordPrefixBytes)
	if err != nil {
		return record, 0, err
	}
	sizeBytes = min(int64(stream.RecordBytes(prefix)), bytesMax) // ParseRecord rejects a wrong length.
	encoded := make([]byte, sizeBytes)
	if _, err := io.ReadFull(in, encoded); err != nil {
		return record, 0, err
	}
	record, err = stream.ParseRecord(encoded)
	return record, sizeBytes, err
}
