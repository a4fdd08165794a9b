package broker

// barriers lets callers wait until everything that is in the lanes now has been applied, whatever
// is added later. All fields are guarded by pipeline.mu.
//
// Lanes take turns, so no batch number is known for a command that is still in its lane. A barrier
// therefore notes how many bytes each lane owes it, and gets the number of the batch that takes the
// last of them. Only one barrier is counted at a time. Callers that arrive meanwhile share the next
// one, so the lanes are walked once per barrier and not once per caller.
type barriers struct {
	counting  chan struct{} // the barrier to which lanes owe bytes, or nil
	owedBytes int           // the sum of lane.owedBytes
	following chan struct{} // the barrier that is counted next, or nil
	numbered  []numberedBarrier
}

// numberedBarrier is closed when batch seq has been applied.
type numberedBarrier struct {
	seq  uint64
	done chan struct{}
}

func (p *pipeline) isIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waiting == 0 && len(p.window) == 0
}

// barrier returns a channel that is closed when all commands submitted so far have been applied or
// dropped. It returns nil if there are none.
func (p *pipeline) barrier() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := &p.barriers
	switch {
	case b.counting != nil:
		if b.following == nil {
			b.following = make(chan struct{})
		}
		return b.following
	case p.waiting == 0 && len(p.window) == 0:
		return nil
	case p.waiting == 0 && len(b.numbered) > 0 && b.numbered[len(b.numbered)-1].seq == p.next-1:
		return b.numbered[len(b.numbered)-1].done
	}
	done := make(chan struct{})
	b.following = done
	p.advanceBarriers()
	return done
}

// repay notes that the first bytes of a lane have left it.
func (p *pipeline) repay(l *lane, sizeBytes int) {
	paid := min(l.owedBytes, sizeBytes)
	l.owedBytes -= paid
	p.barriers.owedBytes -= paid
}

// advanceBarriers is called after a batch was cut or applied, and after a lane was dropped.
func (p *pipeline) advanceBarriers() {
	b := &p.barriers
	for b.owedBytes == 0 && (b.counting != nil || b.following != nil) {
		if b.counting != nil {
			b.numbered = append(b.numbered, numberedBarrier{p.next - 1, b.counting})
		}
		if b.counting, b.following = b.following, nil; b.counting != nil {
			for l := p.first; l != nil; l = l.next {
				l.owedBytes = l.waiting()
				b.owedBytes += l.owedBytes
			}
		}
	}
	for len(b.numbered) > 0 && (b.numbered[0].seq <= p.applied || p.ended) {
		close(b.numbered[0].done)
		b.numbered = b.numbered[1:]
	}
}
