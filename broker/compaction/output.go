package compaction

import (
	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// mergedBytesMax limits the uncompressed size of a batch whose records come from several
	// batches.
	mergedBytesMax = 64 << 10
	// compressedBytesMax limits it if they all come from one compressed batch. They then stay
	// together, because smaller batches would not compress as well as they did.
	compressedBytesMax = 4 << 20
	// A merged batch has the append time of its last record, so a reader that starts at a time may
	// get some earlier records. Only batches from the same period are merged, which bounds that
	// error however often they are merged again.
	mergePeriodMillis = 60_000
)

// output encodes the messages that a rewrite keeps.
type output struct {
	file          *stream.Rewriter
	sentBytes     uint32 // the position of the next step
	batchBytesMax int

	merger      kafkabatch.Merger
	firstSource uint64        // the offset of the batch that the merger's first record came from
	merged      stream.Record // has the times of the batch that its last record came from
}

// newOutput starts the file that replaces a segment. topicBatchBytes is max.message.bytes.
func newOutput(first stream.Segment, topicBatchBytes int64) *output {
	return &output{
		file: stream.NewRewriter(first), sentBytes: uint32(len(stream.SegmentHead)),
		batchBytesMax: int(min(topicBatchBytes, mergedBytesMax)),
	}
}

func (o *output) add(m *message) error {
	if !m.stored.IsBatch() {
		if err := o.flush(); err != nil {
			return err
		}
		return o.file.Add(m.stored, 1)
	}
	if !o.fits(m) {
		if err := o.flush(); err != nil {
			return err
		}
	}
	if o.merger.Count() == 0 {
		o.firstSource = m.stored.Offset
	}
	o.merger.Add(m.stored.Body, int64(m.offset), &m.record)
	o.merged.TimeMillis, o.merged.MaxTimestampMillis = m.stored.TimeMillis, m.stored.MaxTimestampMillis
	return nil
}

// addWhole adds a batch without compressing it again.
func (o *output) addWhole(stored *stream.Record) error {
	if err := o.flush(); err != nil {
		return err
	}
	record, batch := *stored, kafkabatch.Batch(stored.Body)
	record.Body = batch.WithoutProducer()
	return o.file.Add(&record, uint32(batch.Count()))
}

// sizeBytes estimates the size of the file, including the batch that is being merged.
func (o *output) sizeBytes() int64 {
	return o.file.Bytes() + int64(o.merger.SizeWith(new(kafkabatch.Record)))
}

// fits reports whether a record may join the batch that is being merged.
func (o *output) fits(m *message) bool {
	source, bytesMax := kafkabatch.Batch(m.stored.Body), o.batchBytesMax
	if m.stored.Offset == o.firstSource && source.Codec() != kafkabatch.Uncompressed {
		bytesMax = compressedBytesMax
	}
	if !o.merger.KeepsCodec(source.Codec()) {
		return false // Another codec could make the records much larger.
	}
	samePeriod := m.stored.TimeMillis/mergePeriodMillis == o.merged.TimeMillis/mergePeriodMillis
	return samePeriod && o.merger.SizeWith(&m.record) <= bytesMax && o.merger.Accepts(source, int64(m.offset), &m.record)
}

// flush adds the batch that is being merged to the file.
func (o *output) flush() error {
	messages := o.merger.Count()
	if messages == 0 {
		return nil
	}
	batch, offsets, err := o.merger.Finish()
	if err != nil {
		return err
	}
	record := o.merged
	record.Offset, record.Count, record.Body = uint64(batch.BaseOffset()), uint32(offsets), batch
	return o.file.Add(&record, uint32(messages))
}
