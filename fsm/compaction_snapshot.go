package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// encodeCompaction appends the progress of a stream's compaction, and the generations of its sealed
// segments.
func encodeCompaction(dst []byte, v *stream.View) []byte {
	c := v.Compaction
	if c == nil {
		return dst
	}
	var value []byte
	for _, n := range [...]uint64{
		c.Version, c.Cleaned, c.Swapped, c.FreedBytes, c.Pass.End, c.Pass.At, c.Pass.TombstonesBefore,
		c.Staging.First, c.Staging.Generation, uint64(c.Staging.Bytes), uint64(c.Staging.CRC),
	} {
		value = record.PutUint(value, n)
	}
	value = record.PutInt(record.PutInt(value, c.CleanedMillis), c.Pass.BeganMillis)
	value = record.PutText(value, c.Failure)
	value = record.PutUint(value, uint64(len(c.Tombstones)))
	for _, m := range c.Tombstones {
		value = record.PutInt(record.PutUint(value, m.Before), m.CleanedMillis)
	}
	for _, s := range v.Sealed {
		value = record.PutUint(value, s.Generation)
	}
	return record.PutField(dst, fieldQueueCompaction, value)
}

// compaction reads what encodeCompaction wrote. stream.RestoreLog checks the values.
func (r *restorer) compaction(v *stream.View) {
	r.Field(fieldQueueCompaction, func() {
		c := new(stream.Compaction)
		for _, n := range [...]*uint64{
			&c.Version, &c.Cleaned, &c.Swapped, &c.FreedBytes, &c.Pass.End, &c.Pass.At, &c.Pass.TombstonesBefore,
			&c.Staging.First, &c.Staging.Generation,
		} {
			*n = r.Uint(math.MaxInt64)
		}
		c.Staging.Bytes, c.Staging.CRC = r.Uint32(), r.Uint32()
		if c.HasStaging() {
			c.Staging.Stream = v.Serial
		}
		c.CleanedMillis, c.Pass.BeganMillis = r.Int(), r.Int()
		c.Failure = r.Text()
		for n := r.Uint(stream.TombstoneMarksMax); n > 0; n-- {
			c.Tombstones = append(c.Tombstones, stream.TombstoneMark{Before: r.Uint(math.MaxInt64), CleanedMillis: r.Int()})
		}
		for i := range v.Sealed {
			v.Sealed[i].Generation = r.Uint(math.MaxInt64)
		}
		if r.s.env.Level < feature.Level6 {
			r.Fail(record.ErrField)
		}
		v.Compaction = c
	})
}
