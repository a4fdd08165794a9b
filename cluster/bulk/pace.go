package bulk

import (
	"slices"
	"time"
)

// Data travels in pieces, and the receiver confirms each. What is sent and not confirmed is the window: it grows while confirmations come as quickly as the quickest,
// and is halved when they take queueMax longer, which means that the pieces wait in a queue. In a thin link's queue the heartbeats of raft wait behind them, and a
// leader that hears of no majority for 250 ms steps down.
//
// On a busy machine confirmations are late as well, because a process waits for its turn. So the window is never less than what the link carries in queueMax, as far as that is
// proven: 64 KiB that were confirmed within 1 ms crossed the link within it. Less would prove nothing: where a link is thin by decree, a bucket of some 32 KiB passes at once.
const (
	pieceBytes = 512 << 10 // the largest piece, and the least that gets a deadline of its own
	// PieceLeast is the smallest piece, in bytes, unless there is no more.
	PieceLeast = 8 << 10
	windowMin  = 2 * PieceLeast // 13 ms at 10 Mbit/s
	windowMax  = 4 << 20
	queueMax   = 30 * time.Millisecond
	paceIdle   = time.Second      // a window that was not used for so long says nothing of the link any more
	paceAge    = 10 * time.Second // and a quickest confirmation of so long ago may be that of another route
	proofBytes = 64 << 10         // whose speed counts
	proofsKept = 16
)

// Pace decides when the next piece goes, and how large it is. The zero value is ready; one goroutine at a time.
type Pace struct {
	window  int // bytes
	flying  int
	pieces  []flight // sent and not confirmed, the oldest first
	least   time.Duration
	number  int // of the next piece
	settled int // pieces before this one were sent before the window was halved last: they say nothing new
	began   time.Time
	used    time.Time
	proof   int             // bytes confirmed since the last proof
	proofAt time.Time       // when the first of them were sent
	proven  [proofsKept]int // bytes that the link carries in queueMax, at least
}

type flight struct {
	number, size int
	at           time.Time
}

// Begin prepares for more after all has been confirmed, or will not be.
func (p *Pace) Begin(now time.Time) {
	if now.Sub(p.used) > paceIdle || now.Sub(p.began) > paceAge {
		*p = Pace{window: windowMin, least: time.Hour, pieces: p.pieces, began: now}
	}
	p.pieces, p.flying = p.pieces[:0], 0
}

// Next is the size of the piece that may go now, 0 where a confirmation must come first.
func (p *Pace) Next(left int) int {
	size := min(left, max(PieceLeast, min(p.window/4, pieceBytes)))
	if p.flying > 0 && p.flying+size > p.window {
		return 0
	}
	return size
}

// Sent says that a piece goes now.
func (p *Pace) Sent(size int, now time.Time) {
	p.pieces = append(p.pieces, flight{p.number, size, now})
	p.number++
	p.flying += size
	p.used = now
}

// Confirmed takes the confirmation of the oldest piece; false where there is none to confirm.
func (p *Pace) Confirmed(now time.Time) bool { return p.Arrived(now, now) }

// Arrived is Confirmed for those who look at times whether the oldest piece has arrived: it had not at the one, and has by the other.
func (p *Pace) Arrived(after, by time.Time) bool {
	if len(p.pieces) == 0 {
		return false
	}
	f := p.pieces[0]
	p.pieces = p.pieces[:copy(p.pieces, p.pieces[1:])]
	p.flying -= f.size
	p.used = by
	took := by.Sub(f.at)
	p.least = min(p.least, took)
	p.prove(f, by)
	switch queued := after.Sub(f.at) - p.least; {
	case queued > queueMax:
		if f.number >= p.settled {
			p.window, p.settled = max(windowMin, slices.Max(p.proven[:]), p.window/2), p.number
		}
	case queued <= queueMax/2:
		p.window = min(windowMax, p.window+f.size)
	}
	return true
}

func (p *Pace) prove(f flight, by time.Time) {
	if p.proof == 0 {
		p.proofAt = f.at
	}
	if p.proof += f.size; p.proof < proofBytes {
		return
	}
	copy(p.proven[1:], p.proven[:])
	p.proven[0] = int(min(windowMax, int64(p.proof)*int64(queueMax)/int64(max(by.Sub(p.proofAt), time.Microsecond))))
	p.proof = 0
}
