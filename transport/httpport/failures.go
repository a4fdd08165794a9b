package httpport

import "time"

// A client may fail FailuresBurst logins at once, and then one per FailureInterval.
const (
	FailuresBurst   = 20
	FailureInterval = 500 * time.Millisecond
)

// FailureBucket is a token bucket for failed logins, stored as the time at which it is full again.
// The zero value is full. It is not safe for concurrent use.
type FailureBucket struct{ fullAt time.Time }

// Wait returns the time until the bucket has a token. The result is not positive if it has one.
func (b *FailureBucket) Wait() time.Duration {
	return max(time.Until(b.fullAt), 0) - (FailuresBurst-1)*FailureInterval
}

// Spend takes a token.
func (b *FailureBucket) Spend() {
	b.fullAt = time.Now().Add(max(time.Until(b.fullAt), 0) + FailureInterval)
}

// Full reports whether the bucket is the same as a new one.
func (b *FailureBucket) Full() bool { return b.fullAt.Before(time.Now()) }
