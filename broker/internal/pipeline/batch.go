package pipeline

import (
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

	// These are the batch's shares of the pipeline's windowBytes, windowPublishes and ackBytes.
	ringBytes, publishes, ackBytes int
}

// recycle keeps an applied batch for reuse if no stream can still refer to its memory. That is the
// case if the batch was sent exactly once, so that the only copy is in the log, and Send has
// returned.
func (p *Pipeline) recycle(b *batch) {
	if b.applied && b.sends == 1 && !b.sending && len(p.freeBatches) < freeBatchesMax && cap(b.item) <= freeBatchBytesMax {
		*b = batch{item: b.item[:0]}
		p.freeBatches = append(p.freeBatches, b)
	}
}

// shouldCut reports whether a batch should be cut now. With few batches in the window, any pending
// command is enough. Otherwise the batch must be well filled.
func (p *Pipeline) shouldCut() bool {
	ready := p.ackLane.pendingBytes()
	if p.windowHasRoom() {
		ready = p.pendingBytes
	}
	return p.originOpen && ready > 0 && (len(p.window) < eagerBatches || ready >= fullBatchBytes)
}

// windowHasRoom reports whether the window has room for a batch from the ring, which is the list of
// lanes with pending commands. An empty window always has room.
func (p *Pipeline) windowHasRoom() bool {
	next := min(p.pendingBytes-p.ackLane.pendingBytes(), command.BatchBytesTarget)
	return p.windowBytes == 0 || p.windowBytes+next <= p.windowLimit && p.windowPublishes < p.publishLimit.max()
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

// cutRing forms a batch from the lanes in the ring, using deficit round robin. It forms no batch if
// the next command is too large to share the window with the batches already in it.
//
// A lane's turn ends when it has used its quantum of bytes or its share of the publish limit. If
// only bytes counted, a turn would carry a hundred small messages or one large message. The lanes
// with small messages would then take nearly all of a low publish limit.
func (p *Pipeline) cutRing() {
	limit, publishRoom := min(command.BatchBytesTarget, p.windowLimit-p.windowBytes), p.publishLimit.max()-p.windowPublishes
	size, publishes := 0, 0
	for p.front != nil && size < limit && publishes < publishRoom {
		l := p.front
		if !l.gotQuantum {
			l.deficit, l.gotQuantum = l.deficit+quantumBytes, true
			l.turnPublishes = max(1, p.publishLimit.max()/p.ringLen)
		}
		alone := p.front == p.back
		part, count := l.take(limit-size, publishRoom-publishes, alone, size == 0 && p.windowBytes == 0)
		if len(part) > 0 {
			size, publishes = size+len(part), publishes+count
			p.parts, p.partLanes = append(p.parts, part), append(p.partLanes, l)
			l.lastSeq = p.nextSeq
			p.countTowardBarrier(l, len(part))
		}
		if l.pendingBytes() == 0 {
			p.dequeue()
			continue
		}
		encoded, _, ok := command.Next(l.buf[l.head:])
		if !ok {
			panic("broker: a connection submitted a malformed command sequence")
		}
		if alone || l.turnPublishes > 0 && len(encoded) <= l.deficit {
			break // the lane stays at the front, but the batch or the window is full
		}
		if l.turnPublishes <= 0 {
			// A lane that is limited by publishes must not accumulate a deficit.
			l.deficit = min(l.deficit, len(encoded))
		}
		l.gotQuantum = false
		p.rotate()
	}
	if size > 0 {
		b := p.newBatch(size)
		b.ringBytes, b.publishes = size, publishes
		p.windowBytes, p.windowPublishes = p.windowBytes+size, p.windowPublishes+publishes
	}
}

// newBatch copies p.parts into a batch, gives it the next number and adds it to the window. The
// batch's content is final from here on.
func (p *Pipeline) newBatch(size int) *batch {
	b := &batch{}
	if k := len(p.freeBatches); k > 0 {
		b, p.freeBatches = p.freeBatches[k-1], p.freeBatches[:k-1]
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
	p.releasePartLanes()
	p.wakeSpaceWaiters()
	p.advanceBarriers()
	return b
}

// releasePartLanes calls releaseLane for each lane that contributed to the last batch. The batch
// has its own copy of their commands by now.
func (p *Pipeline) releasePartLanes() {
	for i, l := range p.partLanes {
		p.releaseLane(l)
		p.partLanes[i] = nil
	}
	p.partLanes = p.partLanes[:0]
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
	if l.inRing {
		p.unlink(l)
	}
	p.pendingBytes -= l.pendingBytes()
	p.countTowardBarrier(l, l.pendingBytes())
	l.head = len(l.buf)
	p.releaseLane(l)
	p.wakeSpaceWaiters()
	p.advanceBarriers()
}

func (p *Pipeline) dropAll() {
	p.ackBytes -= p.ackLane.pendingBytes()
	p.dropLane(&p.ackLane)
	for p.front != nil {
		p.dropLane(p.front)
	}
}
