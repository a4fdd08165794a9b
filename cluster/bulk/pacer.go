package bulk

import (
	"slices"
	"time"
)

// Pacing is delay-based congestion control. Data is sent in chunks, and the receiver acknowledges
// each one. The window limits the unacknowledged bytes. It grows while round trips stay close to
// the fastest one seen, and is halved when they take maxQueueDelay longer, which shows that chunks
// are waiting in a queue. Raft's heartbeats wait in the same queue, and a leader steps down after
// 250 ms without a quorum.
//
// Acknowledgments are also late on a busy machine, where a process waits for a CPU. The window is
// therefore never reduced below what the link has been measured to carry in maxQueueDelay. For
// example, 64 KiB that were acknowledged within 1 ms must have crossed the link in that time.
// Smaller samples would be misleading, because a rate-limited link lets a burst of about 32 KiB
// pass at once.
//
// The transfers to two followers often share the leader's link. Entries are committed at the speed
// of the faster transfer, so on a saturated link the other follower would fall ever further behind.
// A transfer to a follower that is behind therefore tolerates a queue that is longer by
// catchUpDelay. The other transfer then slows down first, so that follower gets the larger share.
const (
	// maxChunkBytes is the size of the largest chunk, and thus the most data under one deadline.
	maxChunkBytes = 512 << 10
	// MinChunkBytes is the size of the smallest chunk, except for the last one of a request.
	MinChunkBytes = 8 << 10
	windowMin     = 2 * MinChunkBytes // 13 ms at 10 Mbit/s
	windowMax     = 4 << 20
	maxQueueDelay = 30 * time.Millisecond
	catchUpDelay  = 15 * time.Millisecond
	// distantDelay takes the place of catchUpDelay between sites. On a long route, jitter and TCP's
	// own slow start exceed maxQueueDelay although the link is not full, and a halved window takes
	// long to recover. Heartbeats still return well within their timeout.
	distantDelay = 150 * time.Millisecond
	// distantWindowMin is the least to which delay reduces a window between sites, where windowMin
	// would allow only 200 kB/s at 80 ms. It is 21 ms at 100 Mbit/s.
	distantWindowMin = 256 << 10
	// pacerIdleReset is how long an unused window is trusted to describe the link.
	pacerIdleReset = time.Second
	// pacerMaxAge is how long the fastest round trip is trusted, because the route may change.
	pacerMaxAge = 10 * time.Second
	sampleBytes = 64 << 10 // minimum size of a bandwidth sample
	samplesKept = 16
)

// Pacer decides when the next chunk may be sent and how large it is. The zero value is ready to
// use. It is not safe for concurrent use.
type Pacer struct {
	window        int // in bytes
	inFlightBytes int
	inFlight      []chunk // unacknowledged chunks, oldest first
	minRTT        time.Duration
	extraDelay    time.Duration // catchUpDelay, distantDelay or 0
	nextSeq       int
	// recoverySeq is the first chunk that was sent after the window was last halved. Delays of
	// earlier chunks do not halve it again.
	recoverySeq  int
	began        time.Time
	lastUsed     time.Time
	sampledBytes int       // bytes acknowledged in the current sample
	sampleStart  time.Time // when the first of those bytes were sent
	// samples holds recent lower bounds on the bytes that the link carries in maxQueueDelay.
	samples [samplesKept]int
}

type chunk struct {
	seq, size int
	sentAt    time.Time
}

// Begin starts a new transfer. All earlier chunks must have been acknowledged or abandoned.
func (p *Pacer) Begin(now time.Time) {
	if now.Sub(p.lastUsed) > pacerIdleReset || now.Sub(p.began) > pacerMaxAge {
		*p = Pacer{window: windowMin, minRTT: time.Hour, inFlight: p.inFlight, began: now}
	}
	p.inFlight, p.inFlightBytes, p.extraDelay = p.inFlight[:0], 0, 0
}

// BeginDistant is like Begin, but keeps half of the window when only the round trip has to be
// measured again. From the minimum, a link with 80 ms would need more than half a second to reach
// its speed, and would do so every pacerMaxAge.
func (p *Pacer) BeginDistant(now time.Time) {
	window, isBusy := p.window, now.Sub(p.lastUsed) <= pacerIdleReset
	p.Begin(now)
	p.extraDelay = distantDelay
	if isBusy {
		p.window = max(p.window, window/2)
	}
}

// catchUp marks the current transfer as one to a follower that is behind.
func (p *Pacer) catchUp() { p.extraDelay = max(p.extraDelay, catchUpDelay) }

// Next returns the size of the chunk that may be sent now, or 0 if an acknowledgment must arrive
// first. left is the number of bytes that remain to be sent.
func (p *Pacer) Next(left int) int {
	size := min(left, max(MinChunkBytes, min(p.window/4, maxChunkBytes)))
	if p.inFlightBytes > 0 && p.inFlightBytes+size > p.window {
		return 0
	}
	return size
}

// Sent records that a chunk is being sent.
func (p *Pacer) Sent(size int, now time.Time) {
	p.inFlight = append(p.inFlight, chunk{p.nextSeq, size, now})
	p.nextSeq++
	p.inFlightBytes += size
	p.lastUsed = now
}

// Confirmed records the acknowledgment of the oldest chunk. It returns false if no chunk is in
// flight.
func (p *Pacer) Confirmed(now time.Time) bool { return p.Arrived(now, now) }

// Arrived is like Confirmed, for callers that poll. The oldest chunk arrived at some time between
// after and by.
func (p *Pacer) Arrived(after, by time.Time) bool {
	if len(p.inFlight) == 0 {
		return false
	}
	c := p.inFlight[0]
	p.inFlight = p.inFlight[:copy(p.inFlight, p.inFlight[1:])]
	p.inFlightBytes -= c.size
	p.lastUsed = by
	took := by.Sub(c.sentAt)
	p.minRTT = min(p.minRTT, took)
	p.sampleBandwidth(c, by)
	switch queued := after.Sub(c.sentAt) - p.minRTT - p.extraDelay; {
	case queued > maxQueueDelay:
		if c.seq >= p.recoverySeq {
			p.window, p.recoverySeq = max(p.windowFloor(), slices.Max(p.samples[:]), p.window/2), p.nextSeq
		}
	case queued <= maxQueueDelay/2:
		p.window = min(windowMax, p.window+c.size)
	}
	return true
}

func (p *Pacer) windowFloor() int {
	if p.extraDelay == distantDelay {
		return distantWindowMin
	}
	return windowMin
}

func (p *Pacer) sampleBandwidth(c chunk, by time.Time) {
	if p.sampledBytes == 0 {
		p.sampleStart = c.sentAt
	}
	if p.sampledBytes += c.size; p.sampledBytes < sampleBytes {
		return
	}
	copy(p.samples[1:], p.samples[:])
	p.samples[0] = int(min(windowMax, int64(p.sampledBytes)*int64(maxQueueDelay)/int64(max(by.Sub(p.sampleStart), time.Microsecond))))
	p.sampledBytes = 0
}
