package pipeline

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// ErrClosed is returned if a lane (a connection's command queue) accepts no more commands. Either
// its session or the node's current boot (incarnation) has ended, or the node is stopping.
var ErrClosed = errors.New("the session is closed")

// Config configures a Pipeline.
type Config struct {
	// WindowBytes limits the batches that have been formed ("cut") but not applied. One batch
	// always fits.
	WindowBytes int
	// LaneBytes limits the pending commands of one lane. One call of Submit always fits.
	LaneBytes int
	// PendingBytes limits the pending commands of all lanes together.
	PendingBytes int
	// UptimeMillis is the clock for OldestBatchSince and OverdueStream. It must not block.
	UptimeMillis func() int64
}

// Pipeline turns the pending commands of all lanes into numbered batches, and keeps each batch in a
// window until this node has applied it. Its methods are safe for concurrent use.
type Pipeline struct {
	windowBytesMax, laneBytesMax, pendingBytesMax int // from Config
	uptimeMillis                                  func() int64

	mu         sync.Mutex
	origin     command.Origin
	originOpen bool // OriginOpen has been applied, so batches may be cut
	stopping   bool // Submit accepts no more commands
	ended      bool // there is no current boot

	// These fields divide the window among the lanes (share.go).
	leaderShare int      // from the latest stream
	busy        []*Lane  // lanes that have commands pending or in the window, apart from ackLane
	ring        laneList // lanes whose next command may go into a batch
	pools       [2]pool  // lanes whose next command exceeds a share; see poolFor

	ackLane       Lane // shared by all connections, and never in the ring (acks.go)
	pendingBytes  int  // total of all lanes
	window        []*batch
	windowBytes   int    // size of the commands in the window that came from the ring
	ackBytes      int    // unapplied bytes that are in or came from the ack lane
	windowLimit   int    // current limit for windowBytes (windowlimit.go)
	entryHadBatch bool   // the entry being applied contains a batch of this node
	lastBatchSlow bool   // the last batch took over applyTimeTarget from cut to apply
	nextSeq       uint64 // number of the next batch to be cut
	appliedSeq    uint64 // number of the last batch that this node has applied
	partialSeq    uint64 // number of the batch that is partly applied, or 0
	partialBytes  int    // how much of that batch the current entry has applied
	progressAt    int64  // uptime when a batch was last applied, in whole or in part
	drainWaiters  []*Lane
	barriers      barriers
	spaceWaiters  []*Lane       // lanes whose large command does not fit within pendingBytesMax
	idle          chan struct{} // closed when the pipeline is idle; nil if no one is waiting
	parts         [][]byte      // scratch: the commands of the batch being cut
	partWeights   []laneWeight  // scratch: their lanes and weights
	freeBatches   []*batch
	freeBuffers   [][]byte

	// These fields describe the current stream to the leader.
	stream       replicated.Stream
	staleStream  replicated.Stream // stream of an ended boot that still has to be closed
	sendSeq      uint64            // number of the next batch to send
	gapSeq       uint64            // number from which batches were last resent after a gap
	openSent     bool              // OriginOpen was sent on this stream
	downSent     bool
	openEverSent bool  // this boot's OriginOpen was passed to any stream
	openSentAt   int64 // uptime when OriginOpen was last sent
	downWanted   bool  // CloseOrigin was called
	senderParked bool  // the sender is waiting on senderWake
	senderWake   chan struct{}
	bootChanged  chan struct{} // signaled when a boot begins or ends; capacity 1
}

// New returns a Pipeline without a boot. It accepts no commands before BeginBoot.
func New(cfg Config) *Pipeline {
	return &Pipeline{
		windowBytesMax:  cfg.WindowBytes,
		laneBytesMax:    cfg.LaneBytes,
		pendingBytesMax: cfg.PendingBytes,
		uptimeMillis:    cfg.UptimeMillis,
		ended:           true,
		senderWake:      make(chan struct{}, 1),
		bootChanged:     make(chan struct{}, 1),
	}
}

// Submit copies a sequence of encoded commands into a lane, and blocks while the lane or the
// pipeline is full. It returns ErrClosed if the lane accepts no more commands or done is closed, or
// the context's error. Only one goroutine at a time may call it for a given lane.
func (p *Pipeline) Submit(ctx context.Context, l *Lane, commands []byte, done <-chan struct{}) error {
	for {
		accepted, space, err := p.offer(l, commands)
		if accepted || err != nil {
			return err
		}
		select {
		case <-space:
		case <-done:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// offer adds commands to a lane if the limits allow it. Otherwise it returns a channel that is
// signaled when the caller should try again.
func (p *Pipeline) offer(l *Lane, commands []byte) (accepted bool, space <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.closed || l.closing || p.stopping || p.ended {
		return false, nil, ErrClosed
	}
	laneFull := l.pendingBytes() > 0 && l.pendingBytes()+len(commands) > p.laneLimit()
	nodeFull := len(commands) > LaneBytesMin && p.pendingBytes > 0 && p.pendingBytes+len(commands) > p.pendingBytesMax
	if !laneFull && !nodeFull {
		p.appendToLane(l, commands)
		return true, nil, nil
	}
	if l.space == nil {
		l.space = make(chan struct{}, 1)
	}
	l.blocked = true
	if !laneFull && !slices.Contains(p.spaceWaiters, l) {
		p.spaceWaiters = append(p.spaceWaiters, l)
	}
	return false, l.space, nil
}

// wakeSpaceWaiters wakes the lanes that are waiting for space, once half of pendingBytesMax is
// free.
func (p *Pipeline) wakeSpaceWaiters() {
	if len(p.spaceWaiters) == 0 || p.pendingBytes > p.pendingBytesMax/2 {
		return
	}
	for _, l := range p.spaceWaiters {
		l.blocked = false
		notify.Signal(l.space)
	}
	clear(p.spaceWaiters)
	p.spaceWaiters = p.spaceWaiters[:0]
}

// laneLimit returns the number of bytes that one lane may currently have pending.
func (p *Pipeline) laneLimit() int {
	return max(LaneBytesMin, min(p.laneBytesMax, p.pendingBytesMax/max(1, len(p.busy))))
}

// Push adds commands to a lane regardless of the limits, and never blocks. It is meant for the few
// commands that the node itself creates.
func (p *Pipeline) Push(l *Lane, commands []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.closed && !l.closing && !p.ended {
		p.appendToLane(l, commands)
	}
}

// PushLast is like Push for the command that closes a session. The lane accepts nothing afterwards.
//
// After StopAccepting the command is dropped, and closing the origin ends the session instead. The
// client's unacked messages then do not count as failed deliveries.
func (p *Pipeline) PushLast(l *Lane, commands []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.closed && !l.closing && !p.ended && !p.stopping {
		p.appendToLane(l, commands)
	}
	l.closing = true
	p.releaseLane(l)
}

// appendToLane adds commands to l, or to the ack lane if they qualify, and wakes the sender if a
// batch should be cut.
func (p *Pipeline) appendToLane(l *Lane, commands []byte) {
	if p.canUseAckLane(l, commands) {
		l.lastSeq, p.ackBytes = p.nextSeq, p.ackBytes+len(commands)
		l = &p.ackLane
	}
	wasEmpty := l.pendingBytes() == 0
	if l.buf == nil {
		if k := len(p.freeBuffers); k > 0 {
			l.buf, p.freeBuffers = p.freeBuffers[k-1], p.freeBuffers[:k-1]
		}
	}
	l.add(commands)
	p.pendingBytes += len(commands)
	if wasEmpty && l != &p.ackLane {
		p.schedule(l)
	}
	if p.shouldCut() {
		p.unparkSender()
	}
}

// CloseLane discards the pending commands of a session that has ended.
func (p *Pipeline) CloseLane(l *Lane) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.closed = true
	if l.pendingBytes() > 0 {
		p.dropLane(l)
	}
	if p.shouldCut() { // The lane may have made room for one from a pool.
		p.unparkSender()
	}
	p.notifyIfIdle()
}
