package pipeline

import (
	"context"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// Feed sends the log items of the current boot (this node's incarnation) on a stream to the leader,
// until the stream, the boot or ctx ends. It reports whether anything was sent, and returns the
// error of a failed Send. Only one call may be in progress at a time, and the caller must close the
// stream afterwards.
func (p *Pipeline) Feed(ctx context.Context, stream replicated.Stream) (sentAny bool, err error) {
	if !p.attach(stream) {
		return false, nil
	}
	defer p.detach(stream)
	for {
		item, b, bootEnded := p.nextItem(stream)
		switch {
		case bootEnded:
			return sentAny, nil
		case item != nil:
			err := stream.Send(item)
			p.sendDone(b)
			if err != nil {
				return sentAny, err
			}
			sentAny = true
		default:
			select {
			case <-p.senderWake:
			case <-stream.Done():
				return sentAny, nil
			case <-ctx.Done():
				return sentAny, nil
			}
		}
	}
}

// attach makes s the current stream. Sending restarts after the last batch that this node has
// applied, regardless of what earlier streams carried. Liveness depends on this.
func (p *Pipeline) attach(s replicated.Stream) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return false
	}
	p.stream, p.sendSeq, p.gapSeq, p.openSent, p.downSent = s, p.appliedSeq+1, 0, false, false
	return true
}

func (p *Pipeline) detach(s replicated.Stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stream == s {
		p.stream = nil
	}
	p.senderParked = false
}

// nextItem returns the next item to send on s. That is OriginOpen until it has been applied, then
// the batches, and finally OriginDown if CloseOrigin was called. If there is nothing to send, the
// sender is parked until senderWake is signaled.
func (p *Pipeline) nextItem(s replicated.Stream) (item []byte, b *batch, bootEnded bool) {
	share := s.Share()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.senderParked = false
	p.leaderShare = share
	switch {
	case p.stream != s:
		return nil, nil, true
	case !p.originOpen && !p.openSent:
		p.openSent, p.openEverSent, p.openSentAt = true, true, p.uptimeMillis()
		return command.AppendOriginOpen(nil, p.origin), nil, false
	case p.originOpen && (p.partialSeq == 0 || p.sendSeq == p.partialSeq):
		if b = p.nextBatch(); b != nil {
			b.sends++
			b.sending = true
			p.sendSeq = b.seq + 1
			return b.item, b, false
		}
		if p.downWanted && !p.downSent {
			p.downSent = true
			return command.AppendOriginDown(nil, p.origin), nil, false
		}
	}
	p.senderParked = true
	return nil, nil, false
}

// nextBatch returns the next batch to send, and forms a new one if needed. Forming it at the last
// moment lets commands accumulate until the stream is ready for them.
func (p *Pipeline) nextBatch() *batch {
	if p.sendSeq >= p.nextSeq && p.shouldCut() {
		p.cut()
	}
	if unsent := int(p.nextSeq - p.sendSeq); unsent > 0 && unsent <= len(p.window) {
		return p.window[len(p.window)-unsent]
	}
	return nil
}

// sendDone records that Stream.Send has returned. b is nil if the item was not a batch.
func (p *Pipeline) sendDone(b *batch) {
	if b == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	b.sending = false
	p.recycle(b)
}

// unparkSender wakes the sender if it is waiting.
func (p *Pipeline) unparkSender() {
	if p.senderParked {
		p.senderParked = false
		notify.Signal(p.senderWake)
	}
}
