package cluster

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// runProposer turns queued proposals into log entries until the leaderState ends. Only one entry is
// in flight at a time.
//
// Any error ends the leaderState, because it is then unknown whether the entry is in the log. The
// origins find that out from the entries that they apply.
func (ls *leaderState) runProposer() error {
	p := proposer{leaderState: ls, timer: time.NewTimer(time.Hour), shares: newShareControl()}
	p.timer.Stop()
	for {
		select {
		case <-ls.done:
			return nil
		case <-ls.wake:
		}
		for count, _ := ls.queueSize(); count > 0; count, _ = ls.queueSize() {
			p.chooseProposals()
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
	shares    shareControl
}

// chooseProposals moves the proposals for the next entry from the queue to p.proposals.
func (p *proposer) chooseProposals() {
	p.linger()
	if p.batching.smallGoFirst {
		p.proposals = p.dequeueSmall(p.proposals, p.batching.entryLimit())
		if len(p.proposals) > 0 {
			return
		}
	}
	p.awaitExpectedBytes()
	p.proposals = p.dequeueEntry(p.proposals, p.batching.entryLimit())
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

// proposeEntry encodes p.proposals as one log entry, passes it to Raft, and waits until this
// node has applied it.
func (p *proposer) proposeEntry() error {
	report := replicated.EntryReport{Began: time.Now(), LimitBytes: p.batching.entryLimit()}
	if len(p.proposals) == 0 {
		return nil
	}
	_, leftBytes := p.queueSize()
	firstQueuedAt := p.proposals[0].queuedAt
	p.data = p.data[:0]
	for _, prop := range p.proposals {
		p.data = append(p.data, prop.data)
	}
	stats := p.describeEntry()
	p.g.proposing.BeginSized(stats.bytes)
	entry := p.g.machine.Seal(make([]byte, 0, stats.bytes+64+16*len(p.proposals)), p.data)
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
	stats.waited, stats.took = began.Sub(firstQueuedAt), now.Sub(began)
	stats.queued, stats.queuedBytes = p.queueSize()
	p.batching.recordEntry(now, stats)
	p.notifyCommit(future.Index())
	p.shares.recordEntry(now, stats)
	p.announceShare(p.shares.bytes)
	report.Entry, report.Ended = entry, now
	report.LeftWaiting = leftBytes > 0 && stats.bytes+int(leftBytes) > report.LimitBytes
	p.g.machine.Committed(report)
	return nil
}

// describeEntry returns the statistics that are known before p.proposals are committed.
func (p *proposer) describeEntry() entryStats {
	p.g.proposing.BeginSized(0)
	defer p.g.proposing.End()
	stats := entryStats{proposals: len(p.proposals), shareIsLowered: p.shares.isLowered()}
	for _, prop := range p.proposals {
		publishes, awaitedAcks := p.g.machine.CountWork(prop.data)
		stats.publishes += publishes
		stats.awaitedAcks += awaitedAcks
		stats.bytes += len(prop.data)
		if prop.isLarge() {
			stats.hasLargeProposal = true
		}
		if len(prop.data) >= largeCommandBytes && p.g.machine.LargestCommand(prop.data) >= largeCommandBytes {
			stats.hasLargeCommand = true
		}
	}
	return stats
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
