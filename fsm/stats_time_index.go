package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// timeIndex maps log indexes to the times at which they were applied. A message records the index
// of the log entry that enqueued it but no time, which would take 8 MB per million messages. The
// timeIndex gives the age of a message to within a second for the last minute, and to within a
// thirtieth of the age for older messages.
type timeIndex []timeSample

// timeSample is the index and the virtual time of an entry that enqueued messages.
type timeSample struct {
	index  uint64
	millis int64
}

const (
	timeSamplesMax       = 1024 // after thinning, a year needs less than half of this
	timeSampleStepMillis = 1000
	timeSampleGrain      = 32 // a gap between samples is at most 1/32 of its age
)

// record adds a sample for an entry that enqueued messages, unless the last sample is recent.
func (x *timeIndex) record(index uint64, nowMillis int64) {
	if n := len(*x); n > 0 && nowMillis-(*x)[n-1].millis < timeSampleStepMillis {
		return
	}
	if len(*x) >= timeSamplesMax {
		x.thin(nowMillis)
	}
	*x = append(*x, timeSample{index, nowMillis})
}

// thin removes the samples whose neighbors are close enough together for their age. It keeps the
// first sample, which gives a lower bound for the age of older messages.
func (x *timeIndex) thin(nowMillis int64) {
	all := *x
	kept := all[:1]
	for i := 1; i < len(all)-1; i++ {
		if gap := all[i+1].millis - kept[len(kept)-1].millis; gap > (nowMillis-all[i+1].millis)/timeSampleGrain {
			kept = append(kept, all[i])
		}
	}
	*x = append(kept, all[len(all)-1])
	// If the clock behaved abnormally, lose precision rather than exceed the limit.
	if len(*x) >= timeSamplesMax {
		*x = slices.Delete(*x, 1, len(*x)/2)
	}
}

// timeOf returns the time at which an entry was applied, or a slightly earlier time. It returns 0
// if there are no samples.
func (x timeIndex) timeOf(index uint64) int64 {
	if len(x) == 0 {
		return 0
	}
	return x[x.sampleOf(index)].millis
}

// latestTimeOf returns a time that is not before the one at which an entry was applied, provided
// that the entry is at most ageMillis old. The entry must have been recorded.
func (x timeIndex) latestTimeOf(index uint64, ageMillis int64) int64 {
	if len(x) == 0 {
		return 0
	}
	i, errorMillis := x.sampleOf(index), int64(timeSampleStepMillis)
	if i+1 < len(x) { // samples in between may have been removed
		errorMillis = max(errorMillis, min(x[i+1].millis-x[i].millis, ageMillis/timeSampleGrain))
	}
	return kernel.AddMillis(x[i].millis, errorMillis)
}

// postponeAfter adds a duration to the times of the entries after a log index.
func (x timeIndex) postponeAfter(index uint64, byMillis int64) {
	for i := range x {
		if x[i].index > index {
			x[i].millis = kernel.AddMillis(x[i].millis, byMillis)
		}
	}
}

// setBack gives all entries that are later than a time that time.
func (x *timeIndex) setBack(millis int64) {
	first := slices.IndexFunc(*x, func(m timeSample) bool { return m.millis >= millis })
	if first >= 0 {
		(*x)[first].millis = millis
		*x = (*x)[:first+1]
	}
}

// sampleOf returns the position of the last sample at or before a log index, or else 0.
func (x timeIndex) sampleOf(index uint64) int {
	if index >= x[len(x)-1].index {
		return len(x) - 1
	}
	i, found := slices.BinarySearchFunc(x, index, func(m timeSample, index uint64) int { return cmp.Compare(m.index, index) })
	if !found {
		i--
	}
	return max(i, 0)
}

func (x timeIndex) encode(dst []byte) []byte {
	dst = record.PutUint(dst, uint64(len(x)))
	var last timeSample
	for _, m := range x {
		dst = record.PutInt(record.PutUint(dst, m.index-last.index), m.millis-last.millis)
		last = m
	}
	return dst
}

func (r *restorer) timeIndex() {
	var last timeSample
	r.Each(func() {
		next := timeSample{last.index + r.Uint(math.MaxUint64-last.index), last.millis + r.Int()}
		if r.Err != nil || len(r.s.timeIndex) > 0 && (next.index <= last.index || next.millis <= last.millis) || len(r.s.timeIndex) >= timeSamplesMax {
			r.Fail(record.ErrValue)
			return
		}
		r.s.timeIndex = append(r.s.timeIndex, next)
		last = next
	})
}

// oldestReadyMillis returns the time at which a queue's oldest ready message was enqueued, in
// virtual Unix milliseconds. It ignores limited messages, and returns 0 if no other is ready.
func (s *State) oldestReadyMillis(q *queue) int64 {
	first := s.oldestUnlimitedIndex(q)
	if first == 0 {
		return 0
	}
	return s.timeIndex.timeOf(first)
}
