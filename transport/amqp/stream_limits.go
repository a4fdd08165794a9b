package amqp

import (
	"runtime"
	"time"
)

// streamLimits bounds the CPU time and memory that the stream consumers of all connections use.
type streamLimits struct {
	// encoders holds a token for each batch that may be read and encoded at once. A replay has
	// unlimited work, so it would otherwise keep the apply and network goroutines from running.
	encoders chan struct{}
	// parked holds a token for each feed that may keep its reader's buffer while it waits.
	parked chan struct{}
	// replays limits the rate at which consumers read old messages.
	replays replayLimiter
}

const (
	// encoderLease is how long a batch keeps its token. One that takes longer is waiting for the
	// disk or for a repair, and must not hold up the other consumers.
	encoderLease = 100 * time.Millisecond

	parkedFeedsMax = 64
	parkedTimeMax  = 100 * time.Millisecond
	// The buffer of a larger record is never kept, because other readers may be waiting for it.
	parkedRecordBytesMax = 64 << 10
)

func newStreamLimits(config *Config) *streamLimits {
	return &streamLimits{
		encoders: newTokens(max(runtime.GOMAXPROCS(0)/2, 1)),
		parked:   newTokens(parkedFeedsMax),
		replays:  replayLimiter{bytesPerSecond: config.ReplayBytesPerSecond},
	}
}

// newTokens returns a semaphore. A goroutine receives a token, and later returns it with notify.
func newTokens(n int) chan struct{} {
	tokens := make(chan struct{}, n)
	for range n {
		notify(tokens)
	}
	return tokens
}

// tryReceive receives from a channel if that does not block.
func tryReceive(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
