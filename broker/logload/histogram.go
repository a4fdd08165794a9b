package logload

import "slices"

// These are the upper bounds of the buckets, in bytes and in seconds.
var (
	sizeBounds = []float64{256, 1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}
	timeBounds = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1}
)

// bucketsMax is the largest number of bounds that a Histogram has.
const bucketsMax = 12

// Histogram counts values in buckets. A copy is independent of the original.
type Histogram struct {
	Count uint64
	Sum   float64

	bounds []float64 // never modified
	counts [bucketsMax]uint64
}

func (h *Histogram) add(value float64) {
	h.Count++
	h.Sum += value
	bucket, _ := slices.BinarySearch(h.bounds, value)
	if bucket < len(h.bounds) {
		h.counts[bucket]++
	}
}

// Buckets returns the number of values up to each bound.
func (h *Histogram) Buckets() map[float64]uint64 {
	buckets := make(map[float64]uint64, len(h.bounds))
	var total uint64
	for i, bound := range h.bounds {
		total += h.counts[i]
		buckets[bound] = total
	}
	return buckets
}
