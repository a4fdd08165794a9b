package pipeline

import "time"

// WhenApplied returns a channel that is closed when this node has applied all commands of a lane (a
// connection's command queue), or nil if it already has. It returns ErrClosed if the lane or the
// node's current boot (incarnation) has ended.
func (p *Pipeline) WhenApplied(l *Lane) (<-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.closed || p.ended {
		return nil, ErrClosed
	}
	if l.pendingBytes() == 0 && l.lastSeq <= p.appliedSeq {
		return nil, nil
	}
	if l.drained == nil {
		l.drained = make(chan struct{})
		p.drainWaiters = append(p.drainWaiters, l)
		p.flushAcks()
	}
	return l.drained, nil
}

// WhenIdle returns a channel that is closed when no commands are pending or unapplied, or when the
// boot ends.
func (p *Pipeline) WhenIdle() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle == nil {
		p.idle = make(chan struct{})
	}
	c := p.idle
	p.notifyIfIdle()
	return c
}

func (p *Pipeline) notifyIfIdle() {
	if p.idle != nil && (p.ended || p.pendingBytes == 0 && len(p.window) == 0) {
		close(p.idle)
		p.idle = nil
	}
}

// BatchApplied records that this node has applied the batches up to seq. It removes them from the
// window, which holds the unapplied batches so that they can be resent.
func (p *Pipeline) BatchApplied(seq uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := 0
	for k < len(p.window) && p.window[k].seq <= seq {
		b := p.window[k]
		p.windowBytes -= b.ringBytes
		p.ackBytes -= b.ackBytes
		p.returnShares(b)
		b.applied, p.lastBatchSlow = true, time.Since(b.cutTime) > applyTimeTarget
		p.recycle(b)
		k++
	}
	if k > 0 {
		p.progressAt = p.uptimeMillis()
	}
	n := copy(p.window, p.window[k:])
	clear(p.window[n:])
	p.window = p.window[:n]
	p.appliedSeq = max(p.appliedSeq, seq)
	p.entryHadBatch = true
	p.sendSeq = max(p.sendSeq, p.appliedSeq+1)
	p.notifyDrainWaiters()
	p.advanceBarriers()
	p.notifyIfIdle()
	if p.shouldCut() || p.downWanted || p.partialSeq != 0 {
		p.unparkSender()
	}
	p.partialSeq = 0
}

// BatchBegun handles a batch that an entry applied only in part, because it reached the entry's
// work limit (fsm.BatchBegun). The batch is sent again. Later batches wait, because they would
// arrive out of sequence.
func (p *Pipeline) BatchBegun(seq uint64, sizeBytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partialSeq, p.partialBytes = seq, sizeBytes
	p.entryHadBatch = true
	p.progressAt = p.uptimeMillis()
	p.sendSeq, p.gapSeq = seq, seq
	p.unparkSender()
}

func (p *Pipeline) notifyDrainWaiters() {
	kept := p.drainWaiters[:0]
	for _, l := range p.drainWaiters {
		switch {
		case l.drained == nil:
		case l.pendingBytes() == 0 && l.lastSeq <= p.appliedSeq:
			close(l.drained)
			l.drained = nil
		default:
			kept = append(kept, l)
		}
	}
	clear(p.drainWaiters[len(kept):])
	p.drainWaiters = kept
}

// BatchGap handles a batch that reached the log out of sequence. It resends the batches from the
// number that this node's state machine expected, but at most once per stream and number. If the
// first batch of a full window is lost, every batch after it reports the same gap, and one resend
// is enough.
func (p *Pipeline) BatchGap(expected uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stream == nil || p.gapSeq == expected || expected <= p.appliedSeq {
		return
	}
	p.gapSeq = expected
	p.sendSeq = expected
	p.unparkSender()
}

// OldestBatchSince returns the uptime at which the oldest unapplied batch became the next one to be
// applied. That is when it was cut or when the log last made progress, whichever is later. ok is
// false if the window is empty.
//
// The batch's age alone would not indicate a fault, because a full window can take a long time to
// cross a slow link.
func (p *Pipeline) OldestBatchSince() (sinceMillis int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.window) == 0 {
		return 0, false
	}
	return max(p.window[0].cutAtMillis, p.progressAt), true
}

// IsIdle reports whether no commands are pending or unapplied.
func (p *Pipeline) IsIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pendingBytes == 0 && len(p.window) == 0
}
