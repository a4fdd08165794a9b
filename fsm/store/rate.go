package store

import (
	"math"
	"math/bits"
)

// Rate limits how often messages are delivered, using the generic cell rate algorithm (GCRA). In
// any span T it allows at most burst + (T + 50 ms)/step deliveries, where step is the period
// divided by the count. The zero Rate allows everything.
type Rate struct {
	stepNanos  int64
	aheadNanos int64 // how far a Bucket may be ahead of the clock and still allow a delivery
}

// Bucket is the state of one rate limit. It is the time in nanoseconds at which the whole burst is
// available again, which GCRA calls the theoretical arrival time. The zero Bucket is full.
type Bucket int64

const (
	nanosPerMilli = 1_000_000

	// toleranceNanos lets deliveries be early. The clock advances only with log entries, so every
	// wake-up is a little late, and without a tolerance the lost time could never be made up.
	toleranceNanos = 50 * nanosPerMilli
)

// NewRate returns the Rate of count deliveries per period, of which burst may happen at once. A
// count of 0 means no limit.
func NewRate(count, periodMillis, burst int64) Rate {
	if count <= 0 {
		return Rate{}
	}
	step := max(divideUp(toNanos(periodMillis), count), 1)
	return Rate{stepNanos: step, aheadNanos: addCapped(multiplyCapped(max(burst, 1)-1, step), toleranceNanos)}
}

// Allows reports whether a delivery is allowed at the given time.
func (r Rate) Allows(b Bucket, nowMillis int64) bool { return r.Available(b, nowMillis) > 0 }

// Available returns how many deliveries are allowed at the given time.
func (r Rate) Available(b Bucket, nowMillis int64) int64 {
	if r.stepNanos == 0 {
		return math.MaxInt64
	}
	now := toNanos(nowMillis)
	ahead := max(int64(b), now) - now
	if ahead > r.aheadNanos {
		return 0
	}
	return addCapped((r.aheadNanos-ahead)/r.stepNanos, 1)
}

// AllowedMillis returns the earliest time at which a delivery is allowed.
func (r Rate) AllowedMillis(b Bucket) int64 {
	if r.stepNanos == 0 || int64(b) <= r.aheadNanos {
		return 0
	}
	return divideUp(int64(b)-r.aheadNanos, nanosPerMilli)
}

// Charge returns the bucket after a delivery at the given time.
func (r Rate) Charge(b Bucket, nowMillis int64) Bucket {
	if r.stepNanos == 0 {
		return 0
	}
	return Bucket(addCapped(max(int64(b), toNanos(nowMillis)), r.stepNanos))
}

// Clamp adapts a bucket that was charged at another rate, so that the next delivery waits for at
// most one step of this rate. It does not change a bucket that was charged at this rate.
func (r Rate) Clamp(b Bucket, nowMillis int64) Bucket {
	if r.stepNanos == 0 {
		return 0
	}
	return min(b, Bucket(addCapped(addCapped(toNanos(nowMillis), r.aheadNanos), r.stepNanos)))
}

// fullMillis returns the time from which the bucket is equivalent to the zero Bucket.
func (b Bucket) fullMillis() int64 { return divideUp(int64(b), nanosPerMilli) }

// The functions below take numbers that are not negative, and cap their results instead of
// overflowing.

func toNanos(millis int64) int64 { return multiplyCapped(max(millis, 0), nanosPerMilli) }

func addCapped(a, b int64) int64 { return int64(min(uint64(a)+uint64(b), math.MaxInt64)) }

func multiplyCapped(a, b int64) int64 {
	if high, low := bits.Mul64(uint64(a), uint64(b)); high == 0 && low <= math.MaxInt64 {
		return int64(low)
	}
	return math.MaxInt64
}

func divideUp(a, b int64) int64 { return a/b + min(a%b, 1) }
