package kafka

import (
	"context"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
)

// timeSearch finds records of a partition by their timestamps, which can be in any order. It
// decompresses only the batch with the result, and the oldest batch if some of its records are
// deleted.
type timeSearch struct {
	ctx  context.Context
	call *call
	view *fsm.PartitionView
	end  uint64 // later records are not searched
}

// searchTurnBytes is how much a search reads before it lets the node's consumers read.
const searchTurnBytes = 1 << 20

// firstAt returns the first record whose timestamp is at least the given one.
func (s *timeSearch) firstAt(timestamp int64) (timedOffset, error) {
	start, err := s.start(timestamp)
	if err != nil {
		return noOffset, err
	}
	found := noOffset
	err = s.scan(start, func(r *stream.Record) (more bool, err error) {
		if maxTimestamp(r) < timestamp {
			return true, nil
		}
		err = s.visit(r, func(record timedOffset) bool {
			if record.timestamp >= timestamp {
				found = record
			}
			return found == noOffset
		})
		return found == noOffset, err
	})
	return found, err
}

// start returns a position before which all timestamps are lower than the given one.
func (s *timeSearch) start(timestamp int64) (stream.Position, error) {
	summary := s.view.Timestamps
	if !summary.HasBatches {
		return s.view.Since(timestamp), nil
	}
	if timestamp > summary.MaxMillis {
		return stream.Position{Offset: s.end}, nil
	}
	low, high := s.view.First(), s.end
	for low < high {
		middle := low + (high-low)/2
		bounded := false
		err := s.scan(stream.Position{Offset: middle}, func(r *stream.Record) (bool, error) {
			bounded = summary.Bound(r) < timestamp
			if bounded {
				low = r.Next()
			} else {
				middle = min(middle, r.Offset)
			}
			return false, nil
		})
		if err != nil {
			return stream.Position{}, err
		}
		if !bounded {
			high = middle
		}
	}
	return stream.Position{Offset: low}, nil
}

// greatest returns the first record that has the greatest timestamp.
func (s *timeSearch) greatest() (timedOffset, error) {
	if s.view.Messages() == 0 {
		return noOffset, nil
	}
	known := s.view.LastMillis()
	if s.view.Timestamps.HasBatches {
		known = s.view.Timestamps.MaxMillis
	}
	found, err := s.firstAt(max(known, 0))
	if found != noOffset || err != nil {
		return found, err
	}
	// That record is gone or not stable yet, so only a scan can find the next best. The header of a
	// batch is enough for that, unless some of its records have been deleted too.
	greatest := int64(0)
	err = s.scan(stream.Position{Offset: s.view.First()}, func(r *stream.Record) (bool, error) {
		if r.Offset >= s.view.First() {
			greatest = max(greatest, maxTimestamp(r))
			return true, nil
		}
		return true, s.visit(r, func(record timedOffset) bool {
			greatest = max(greatest, record.timestamp)
			return true
		})
	})
	if err != nil {
		return noOffset, err
	}
	return s.firstAt(greatest)
}

func maxTimestamp(r *stream.Record) int64 {
	if r.IsBatch() {
		return kafkabatch.Batch(r.Body).MaxTimestamp()
	}
	return r.TimeMillis
}

// scan calls f for the stored messages and batches from a position on, until it returns false or an
// error.
func (s *timeSearch) scan(from stream.Position, f func(*stream.Record) (more bool, err error)) (err error) {
	reader := s.call.storedCursor(s.view.Serial, from, false)
	reader.StopAt(s.end)
	oneTurn := func() (more bool, err error) {
		if err := reader.AwaitTurn(s.ctx); err != nil {
			return false, err
		}
		defer reader.EndTurn()
		defer reader.Release()
		for reader.WorkBytes() < searchTurnBytes {
			e, err := reader.Next(s.ctx)
			if e == nil {
				return false, err
			}
			if e.Gap != cursor.NoGap {
				continue
			}
			more, err := f(&e.Record)
			if !more || err != nil {
				return false, err
			}
		}
		return true, nil
	}
	for more := from.Offset < s.end; more; {
		more, err = oneTurn()
	}
	return err
}

// visit calls f for each Kafka record of a stored record that has not been deleted, until it
// returns false.
func (s *timeSearch) visit(r *stream.Record, f func(timedOffset) (more bool)) error {
	if !r.IsBatch() {
		f(timedOffset{int64(r.Offset), r.TimeMillis})
		return nil
	}
	records, err := s.call.server.batches.Open(s.ctx, r.Body)
	if err != nil {
		return err
	}
	defer records.Release()
	var record kafkabatch.Record
	for records.More() {
		if err := records.Next(&record); err != nil {
			return err
		}
		offset := r.Offset + uint64(record.OffsetDelta)
		if offset >= s.view.First() && !f(timedOffset{int64(offset), record.TimestampMillis}) {
			break
		}
	}
	return nil
}
