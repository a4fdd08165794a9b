package pipeline

// barriers lets callers wait until everything that is now in the lanes (the connections' command
// queues) has been applied, regardless of what is added later. All fields are guarded by
// Pipeline.mu.
//
// Lanes are served in round-robin order, so a command's batch number is unknown while it is in its
// lane. A barrier therefore records how many bytes must still leave each lane, and gets the number
// of the batch that takes the last of them. Only one barrier is counted at a time. Callers that
// arrive meanwhile share the next one, so the lanes are traversed once per barrier and not once per
// caller.
type barriers struct {
	current        chan struct{} // the barrier that is being counted, or nil
	remainingBytes int           // the sum of Lane.barrierBytes
	next           chan struct{} // the barrier that is counted next, or nil
	numbered       []numberedBarrier
}

// numberedBarrier is closed when batch seq has been applied.
type numberedBarrier struct {
	seq  uint64
	done chan struct{}
}

// Barrier returns a channel that is closed when all commands submitted so far have been applied or
// dropped. It returns nil if there are none.
func (p *Pipeline) Barrier() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.flushAcks()
	b := &p.barriers
	switch {
	case b.current != nil:
		if b.next == nil {
			b.next = make(chan struct{})
		}
		return b.next
	case p.pendingBytes == 0 && len(p.window) == 0:
		return nil
	case p.pendingBytes == 0 && len(b.numbered) > 0 && b.numbered[len(b.numbered)-1].seq == p.nextSeq-1:
		return b.numbered[len(b.numbered)-1].done
	}
	done := make(chan struct{})
	b.next = done
	p.advanceBarriers()
	return done
}

// countTowardBarrier records that the first sizeBytes of a lane have left it.
func (p *Pipeline) countTowardBarrier(l *Lane, sizeBytes int) {
	counted := min(l.barrierBytes, sizeBytes)
	l.barrierBytes -= counted
	p.barriers.remainingBytes -= counted
}

// advanceBarriers numbers the current barrier once all of its bytes have left the lanes, starts
// counting the next one, and releases the barriers whose batch has been applied. It is called after
// a batch is cut or applied, and after a lane is dropped.
func (p *Pipeline) advanceBarriers() {
	b := &p.barriers
	for b.remainingBytes == 0 && (b.current != nil || b.next != nil) {
		if b.current != nil {
			b.numbered = append(b.numbered, numberedBarrier{p.nextSeq - 1, b.current})
		}
		if b.current, b.next = b.next, nil; b.current != nil {
			p.ackLane.barrierBytes, b.remainingBytes = p.ackLane.pendingBytes(), p.ackLane.pendingBytes()
			for _, l := range p.busy {
				l.barrierBytes = l.pendingBytes()
				b.remainingBytes += l.barrierBytes
			}
		}
	}
	for len(b.numbered) > 0 && (b.numbered[0].seq <= p.appliedSeq || p.ended) {
		close(b.numbered[0].done)
		b.numbered = b.numbered[1:]
	}
}
