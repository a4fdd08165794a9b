package pipeline

import (
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// To cut a batch is to take pending commands from the lanes (the connections' command queues)
	// and give them the next number. The batch then stays in the window until this node has applied
	// it.
	//
	// The first eagerBatches batches in the window are cut immediately. Beyond that, a batch is cut
	// only once fullBatchBytes are pending. Per byte, a write of 64 KiB costs a twentieth of a
	// write of 1 KiB, and the leader combines the batches that wait for its one entry in flight
	// anyway. A smaller amount is cut when an earlier batch is applied, so no timer is needed.
	//
	// With fewer eager batches, acks miss an entry that they could have joined, and consumers hold
	// up bulk publishers. With more, many slow clients cause more writes.
	fullBatchBytes = 64 << 10
	eagerBatches   = 10

	freeBatchesMax     = 32        // batches kept for reuse
	freeBatchBytesMax  = 512 << 10 // larger ones are not kept
	freeBuffersMax     = 32        // lane buffers kept for reuse
	freeBufferBytesMax = 512 << 10
)

// batch is a numbered group of commands. Once it has a number, item does not change until this node
// has applied it.
type batch struct {
	seq         uint64
	item        []byte
	cutAtMillis int64     // uptime when the batch was cut
	cutTime     time.Time // the same moment, at a finer resolution
	sends       int       // number of times it was sent
	sending     bool      // the sender is in Stream.Send with it
	applied     bool      // this node has applied it

	// These are the batch's parts of the pipeline's windowBytes and ackBytes.
	ringBytes, ackBytes int
	weights             []laneWeight // of the commands that came from the ring
}

// recycle keeps an applied batch for reuse if no stream can still refer to its memory. That is the
// case if the batch was sent exactly once, so that the only copy is in the log, and Send has
// returned.
func (p *Pipeline) recycle(b *batch) {
	if b.applied && b.sends == 1 && !b.sending && len(p.freeBatches) < freeBatchesMax && cap(b.item) <= freeBatchBytesMax {
		*b = batch{item: b.item[:0], weights: b.weights[:0]}
		p.freeBatches = append(p.freeBatches, b)
	}
}

// shouldCut reports whether a batch should be cut now. With few batches in the window, any pending
// command is enough. Otherwise the batch must be well filled.
func (p *Pipeline) shouldCut() bool {
	ready := p.ackLane.pendingBytes()
	if p.windowHasRoom() {
		ready += p.ring.pendingBytes
	}
	return p.originOpen && ready > 0 && (len(p.window) < eagerBatches || ready >= fullBatchBytes)
}

// windowHasRoom reports whether the window has room for a batch from the ring, which is the list of
// lanes whose commands may go into a batch. An empty window always has room.
func (p *Pipeline) windowHasRoom() bool {
	next := min(p.ring.pendingBytes, command.BatchBytesTarget)
	return p.windowBytes == 0 || p.windowBytes+next <= p.windowLimit
}

// cut adds up to two batches to the window: first the acks, and then one from the ring if there is
// room.
func (p *Pipeline) cut() {
	if p.ackLane.pendingBytes() > 0 {
		p.cutAcks()
	}
	if p.windowHasRoom() {
		p.cutRing()
	}
}

// cutRing forms a batch from the lanes in the ring. It forms no batch if the next command is too
// large to share the window with the batches already in it. The lanes take turns by deficit round
// robin, so they move equal amounts when the window cannot hold all of their shares.
func (p *Pipeline) cutRing() {
	limit := min(command.BatchBytesTarget, p.windowLimit-p.windowBytes)
	size := 0
	for p.ring.front != nil && size < limit {
		l := p.ring.front
		if !l.gotQuantum {
			l.deficit, l.gotQuantum = l.deficit+quantumBytes, true
		}
		alone := l == p.ring.back
		share := max(p.share(), l.turn.weight)
		part, partWeight := l.take(limit-size, share, alone, size == 0 && p.windowBytes == 0)
		if len(part) > 0 {
			size += len(part)
			p.parts = append(p.parts, part)
			p.partWeights = append(p.partWeights, laneWeight{l, partWeight, l.turn})
			l.turn = poolTurn{}
			l.lastSeq = p.nextSeq
			p.countTowardBarrier(l, len(part))
		}
		if l.pendingBytes() == 0 || l.windowWeight+weight(l.nextCommand()) > share {
			l.leaveList()
			p.schedule(l)
			continue
		}
		if alone || len(l.nextCommand()) <= l.deficit {
			break // the lane stays at the front, but the batch or the window is full
		}
		// The lane keeps the deficit that was too small for its next command.
		l.gotQuantum = false
		p.ring.remove(l)
		p.ring.pushBack(l)
	}
	if size == 0 {
		return
	}
	b := p.newBatch(size)
	b.ringBytes = size
	p.windowBytes += size
	b.weights, p.partWeights = p.partWeights, b.weights
	for _, part := range b.weights {
		p.releaseLane(part.lane) // The batch has its own copy of the commands.
	}
}

// newBatch copies p.parts into a batch, gives it the next number and adds it to the window. The
// batch's content is final from here on.
func (p *Pipeline) newBatch(size int) *batch {
	b := &batch{}
	if k := len(p.freeBatches); k > 0 {
		b = p.freeBatches[k-1]
		p.freeBatches[k-1] = nil // The slot would keep b alive if it grows too large for reuse.
		p.freeBatches = p.freeBatches[:k-1]
	}
	if cap(b.item) < size {
		b.item = make([]byte, 0, size+size/8+128)
	}
	b.item = command.AppendBatch(b.item[:0], p.origin, p.nextSeq, p.parts...)
	b.seq, b.cutAtMillis, b.cutTime = p.nextSeq, p.uptimeMillis(), time.Now()
	clear(p.parts)
	p.parts = p.parts[:0]
	p.nextSeq++
	p.window = append(p.window, b)
	p.pendingBytes -= size
	p.wakeSpaceWaiters()
	p.advanceBarriers()
	return b
}

// releaseLane recycles the buffer of an empty lane, and wakes the lane's blocked Submit once the
// lane is down to half of its limit or is closed.
func (p *Pipeline) releaseLane(l *Lane) {
	if l.pendingBytes() == 0 && l.buf != nil {
		if len(p.freeBuffers) < freeBuffersMax && cap(l.buf) <= freeBufferBytesMax {
			p.freeBuffers = append(p.freeBuffers, l.buf[:0])
		}
		l.buf, l.head = nil, 0
	}
	if l.blocked && (l.pendingBytes() <= p.laneLimit()/2 || l.closed || l.closing) {
		l.blocked = false
		notify.Signal(l.space)
	}
}

// dropLane discards a lane's pending commands.
func (p *Pipeline) dropLane(l *Lane) {
	l.leaveList()
	l.turn.end()
	p.pendingBytes -= l.pendingBytes()
	p.countTowardBarrier(l, l.pendingBytes())
	l.head = len(l.buf)
	p.schedule(l)
	p.releaseLane(l)
	p.wakeSpaceWaiters()
	p.advanceBarriers()
}

func (p *Pipeline) dropAll() {
	p.ackBytes -= p.ackLane.pendingBytes()
	p.dropLane(&p.ackLane)
	for _, l := range slices.Clone(p.busy) {
		p.dropLane(l)
	}
}
