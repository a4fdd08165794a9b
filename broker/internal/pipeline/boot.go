package pipeline

import (
	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// BeginBoot starts a new boot, which is one incarnation of this node as an origin (a source of
// commands). The log items OriginOpen and OriginDown mark a boot's beginning and end. Batch numbers
// restart at 1, and the first item on the next stream is the boot's OriginOpen.
func (p *Pipeline) BeginBoot(o command.Origin) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.origin, p.originOpen, p.ended = o, false, false
	p.nextSeq, p.appliedSeq, p.partialSeq, p.openEverSent, p.downWanted = 1, 0, 0, false, false
	p.windowLimit = min(command.BatchBytesTarget, p.windowBytesMax)
	notify.Signal(p.bootChanged)
}

// OriginOpened records that the boot's OriginOpen has been applied. Batches are sent from now on.
func (p *Pipeline) OriginOpened() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.originOpen = true
	p.unparkSender()
}

// EndBoot discards the boot's pending commands and its window of unapplied batches, and marks its
// stream as stale. The window's buffers are not reused, because the stream may still refer to them.
func (p *Pipeline) EndBoot() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropAll()
	for _, b := range p.window {
		p.returnShares(b)
	}
	clear(p.window)
	p.window, p.windowBytes, p.ackBytes = p.window[:0], 0, 0
	clear(p.drainWaiters)
	p.drainWaiters = p.drainWaiters[:0]
	p.originOpen, p.ended, p.downWanted = false, true, false
	p.advanceBarriers()
	p.notifyIfIdle()
	if p.stream != nil {
		p.staleStream, p.stream = p.stream, nil
	}
	p.unparkSender()
	notify.Signal(p.bootChanged)
}

// CloseStaleStream closes the stream of an ended boot, which also unblocks a pending Send. It is
// separate from EndBoot because closing a connection can be slow, and EndBoot may run during apply.
func (p *Pipeline) CloseStaleStream() {
	p.mu.Lock()
	s := p.staleStream
	p.staleStream = nil
	p.mu.Unlock()
	if s != nil {
		s.Close()
	}
}

// Origin returns the origin of the current or most recent boot.
func (p *Pipeline) Origin() command.Origin {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.origin
}

// StopAccepting makes Submit refuse further commands. Pending commands are still sent.
func (p *Pipeline) StopAccepting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping = true
}

// CloseOrigin sends the boot's OriginDown after all numbered batches. Commands that are not yet in
// a batch are discarded.
func (p *Pipeline) CloseOrigin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropAll()
	p.downWanted = true
	p.unparkSender()
}

// HasBoot reports whether a boot has begun and not yet ended.
func (p *Pipeline) HasBoot() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.ended
}

// BootChanged returns a channel that is signaled when a boot begins or ends. It supports one
// receiver.
func (p *Pipeline) BootChanged() <-chan struct{} { return p.bootChanged }

// OverdueStream returns the current stream if OriginOpen was sent on it by the given uptime and has
// not been applied. Otherwise it returns nil.
func (p *Pipeline) OverdueStream(sentBeforeMillis int64) replicated.Stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended || p.originOpen || !p.openSent || p.openSentAt > sentBeforeMillis {
		return nil
	}
	return p.stream
}

// OpenWasSent reports whether the current boot's OriginOpen was passed to any stream.
func (p *Pipeline) OpenWasSent() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.ended && p.openEverSent
}
