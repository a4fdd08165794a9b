package sqs

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/triagemq/triagemq/transport/descriptor"
	"github.com/triagemq/triagemq/transport/httpport"
)

const (
	// bodyBytesMax limits the body of a request. The messages of a request have at most 1 MiB, and
	// JSON can spell each of their bytes with six.
	bodyBytesMax = 7 << 20
	// bodyCopies is how many times its size a body takes in addition while it is served: as a
	// request struct, as messages, and as a command.
	bodyCopies = 3
	// pollBodyBytesMax limits the body of a long poll, so that a waiting poll holds none of the
	// memory that sends need.
	pollBodyBytesMax = 7 << 10
)

// portLimits returns the management port's limits, with room for the connections of consumers: a
// node with 512 MiB admits 8,192 that have logged in.
func portLimits(memoryBytes int) httpport.Limits {
	limits := httpport.LimitsFor(memoryBytes)
	limits.TrustedMax, limits.Use = min(memoryBytes/(4<<10), 32<<10), descriptor.Messaging
	return limits
}

// pollLimit bounds the long polls that are waiting. They leave a quarter of the connections to
// other requests, and one user leaves an eighth of the polls to other users.
type pollLimit struct {
	totalMax, userMax int

	mu     sync.Mutex // guards the fields below
	total  int
	byUser map[string]int
}

func newPollLimit(connectionsMax int) *pollLimit {
	totalMax := connectionsMax * 3 / 4
	return &pollLimit{totalMax: totalMax, userMax: totalMax * 7 / 8, byUser: map[string]int{}}
}

// enter reports whether there is room for a poll. If so, the caller must call leave.
func (l *pollLimit) enter(user string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.totalMax || l.byUser[user] >= l.userMax {
		return false
	}
	l.total++
	l.byUser[user]++
	return true
}

func (l *pollLimit) leave(user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.byUser[user]--; l.byUser[user] == 0 {
		delete(l.byUser, user)
	}
}

func (l *pollLimit) waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// failingSourcesMax bounds the addresses whose failures are counted. Beyond it, every failure from
// another address counts as one too many.
const failingSourcesMax = 4096

// failureLimit counts the failed logins of each client address. It slows down a misconfigured
// client and protects the log. Unlike the management port's throttle, it never delays a valid
// request, because a secret has 200 random bits and cannot be guessed. The zero value is ready to
// use.
type failureLimit struct {
	mu      sync.Mutex // guards the fields below
	buckets map[netip.Addr]httpport.FailureBucket
	sweptAt time.Time
}

// allow records a failure, and reports whether the address is within its limit.
func (l *failureLimit) allow(source netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.buckets == nil {
		l.buckets = map[netip.Addr]httpport.FailureBucket{}
	}
	if now := time.Now(); now.Sub(l.sweptAt) >= time.Second {
		l.sweptAt = now
		maps.DeleteFunc(l.buckets, func(_ netip.Addr, b httpport.FailureBucket) bool { return b.Full() })
	}
	bucket, known := l.buckets[source]
	if bucket.Wait() > 0 || !known && len(l.buckets) >= failingSourcesMax {
		return false
	}
	bucket.Spend()
	l.buckets[source] = bucket
	return true
}
