package cluster

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/bulk"
)

// proposal is data that is waiting to be put into a log entry. It is either a batch of commands
// from a node, which is called its origin, or comes from one of the leader's own tasks. Package
// replicated calls it an item.
type proposal struct {
	data   []byte
	buffer *[]byte // pooled buffer that backs data, or nil if the caller owns data
}

// canShareEntry reports whether p may share a log entry with other proposals. A command that is
// large enough for SendAhead needs its own entry, because bulk.Cache can find and release it only
// there.
func (p proposal) canShareEntry() bool { return len(p.data) < bulk.MinAheadBytes }

func (p proposal) free(g *Group) {
	if p.buffer != nil {
		g.buffers.Put(p.buffer)
	}
}

// queueBytesMax limits the size of the leader's queue. A single proposal may exceed it.
const queueBytesMax = 8 << 20

// enqueue adds a proposal to the leader's queue, and blocks while the queue is full. No proposal is
// dropped until the leaderState ends. in is the stream that the proposal came from, or nil for the
// leader's own proposals.
func (ls *leaderState) enqueue(done <-chan struct{}, in *inboundStream, p proposal) error {
	size := int64(len(p.data))
	for {
		ls.mu.Lock()
		switch {
		case in != nil && in.closed:
			ls.mu.Unlock()
			return ErrStreamOver
		case !ls.ready:
			ls.mu.Unlock()
			return ErrNotLeader
		case len(ls.queue) == 0 || ls.queueBytes+size <= queueBytesMax:
			ls.queue, ls.queueBytes = append(ls.queue, p), ls.queueBytes+size
			ls.mu.Unlock()
			ls.wakeProposer()
			return nil
		}
		shrunk := ls.queueShrunk
		ls.mu.Unlock()
		select {
		case <-shrunk:
		case <-ls.done:
		case <-done:
			return ErrStreamOver
		}
	}
}

func (ls *leaderState) wakeProposer() {
	select {
	case ls.wake <- struct{}{}:
	default:
	}
}

// dequeueEntry removes the proposals for the next log entry from the queue, and returns them in
// dst.
func (ls *leaderState) dequeueEntry(dst []proposal, limitBytes int) []proposal {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	n, bytes := 0, 0
	for n < len(ls.queue) && (n == 0 || bytes+len(ls.queue[n].data) <= limitBytes && ls.queue[0].canShareEntry() && ls.queue[n].canShareEntry()) {
		bytes += len(ls.queue[n].data)
		n++
	}
	dst = append(dst[:0], ls.queue[:n]...)
	rest := copy(ls.queue, ls.queue[n:])
	clear(ls.queue[rest:])
	ls.queue, ls.queueBytes = ls.queue[:rest], ls.queueBytes-int64(bytes)
	if n > 0 {
		close(ls.queueShrunk)
		ls.queueShrunk = make(chan struct{})
	}
	return dst
}

// peek returns the data of the proposal at position i in the queue.
func (ls *leaderState) peek(i int) (data []byte, ok bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if i >= len(ls.queue) {
		return nil, false
	}
	return ls.queue[i].data, true
}

func (ls *leaderState) queueSize() (count int, bytes int64) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return len(ls.queue), ls.queueBytes
}

// runProposer turns queued proposals into log entries until the leaderState ends. Only one entry is
// in flight at a time.
//
// Any error ends the leaderState, because it is then unknown whether the entry is in the log. The
// origins find that out from the entries that they apply.
func (ls *leaderState) runProposer() error {
	p := proposer{leaderState: ls, timer: time.NewTimer(time.Hour)}
	p.timer.Stop()
	for {
		select {
		case <-ls.done:
			return nil
		case <-ls.wake:
		}
		for count, _ := ls.queueSize(); count > 0; count, _ = ls.queueSize() {
			p.linger()
			p.awaitExpectedBytes()
			if err := p.proposeEntry(); err != nil {
				return err
			}
		}
	}
}

// proposer holds the state and the reusable buffers of runProposer.
type proposer struct {
	*leaderState
	timer     *time.Timer
	proposals []proposal
	data      [][]byte
	batching  entryBatching
}

// lingerMax is how long the leader delays proposals that no client is waiting for.
const lingerMax = 5 * time.Millisecond

// linger waits while the queue holds only proposals that can wait, which in practice are acks. In
// an entry of their own, they would occupy the disks just when the next publish arrives, and make
// it wait for two fsyncs. No entry is in flight meanwhile, so the state on which CanWait bases its
// answer does not change.
func (p *proposer) linger() {
	defer p.timer.Stop()
	for checked := 0; ; {
		data, ok := p.peek(checked)
		if ok && p.canWait(data) {
			if checked++; checked == 1 {
				p.timer.Reset(lingerMax)
			}
		} else if ok || checked == 0 || !p.awaitProposal() {
			return
		}
	}
}

func (p *proposer) canWait(data []byte) bool {
	p.g.proposing.BeginSized(0)
	defer p.g.proposing.End()
	return p.g.machine.CanWait(data)
}

// awaitExpectedBytes waits until the clients of the last entry have sent again, but at most for
// batchingWait. propose_batching.go explains why.
func (p *proposer) awaitExpectedBytes() {
	expected := p.batching.expected(time.Now())
	if _, bytes := p.queueSize(); bytes >= expected {
		return
	}
	p.timer.Reset(batchingWait)
	defer p.timer.Stop()
	for p.awaitProposal() {
		if _, bytes := p.queueSize(); bytes >= expected {
			return
		}
	}
}

// awaitProposal returns true when a proposal may have been queued, and false when the timer has
// fired or the leadership has ended.
func (p *proposer) awaitProposal() bool {
	select {
	case <-p.wake:
		return true
	case <-p.timer.C:
	case <-p.done:
	}
	return false
}

// proposeEntry encodes queued proposals as one log entry, passes it to Raft, and waits until this
// node has applied it.
func (p *proposer) proposeEntry() error {
	report := replicated.EntryReport{Began: time.Now(), LimitBytes: p.batching.entryLimit()}
	p.proposals = p.dequeueEntry(p.proposals, report.LimitBytes)
	if len(p.proposals) == 0 {
		return nil
	}
	left, _ := p.queueSize()
	bytes := 0
	p.data = p.data[:0]
	for _, prop := range p.proposals {
		p.data = append(p.data, prop.data)
		bytes += len(prop.data)
	}
	p.g.proposing.BeginSized(bytes)
	entry := p.g.machine.Seal(make([]byte, 0, bytes+64+16*len(p.proposals)), p.data)
	p.g.proposing.End()
	for _, prop := range p.proposals {
		prop.free(p.g)
	}
	clear(p.proposals)
	clear(p.data)
	began := time.Now()
	future := p.raft.Apply(entry, 0)
	if err := future.Error(); err != nil {
		return err
	}
	if term, _ := future.Response().(uint64); term != p.term {
		return errTermChanged
	}
	now := time.Now()
	count, queuedBytes := p.queueSize()
	p.batching.recordEntry(now, entryStats{proposals: len(p.proposals), bytes: bytes, took: now.Sub(began), queued: count, queuedBytes: queuedBytes})
	p.notifyCommit(future.Index())
	report.Entry, report.Ended, report.LeftWaiting = entry, now, left > 0
	p.g.machine.Committed(report)
	return nil
}

// Propose queues a proposal from one of the leader's own tasks, such as a clock tick. Client
// commands go through a Stream instead. The caller must not modify data afterward, and learns the
// outcome only from Machine.Apply.
//
// A task may start while Machine.Lead is still running, and Propose then waits until Lead has
// returned. Propose returns ErrNotLeader if this node is not the leader, or the context's error.
func (g *Group) Propose(ctx context.Context, data []byte) error {
	g.mu.Lock()
	ls := g.leader
	g.mu.Unlock()
	if ls == nil {
		return ErrNotLeader
	}
	select {
	case <-ls.becameReady:
	case <-ls.done:
		return ErrNotLeader
	case <-ctx.Done():
		return ctx.Err()
	}
	err := ls.enqueue(ctx.Done(), nil, proposal{data: data})
	if err == ErrStreamOver {
		return ctx.Err()
	}
	return err
}
