// Package handover implements leadership transfer. A leader transfers its leadership when it stops
// or leaves, when an operator asks it to, when its disk is slow, and when it makes no progress.
//
// It does not use raft.LeadershipTransfer. That call rejects new entries until the chosen voter
// responds, which takes ten seconds if the voter hangs. A second call in that time blocks forever
// on a full channel, and the leader then keeps its leadership but accepts no more entries. This
// package checks the candidate first:
//
//  1. While it still serves clients, the leader looks for a voter whose Raft goroutine and disk are
//     responsive and that has the current last entry. If there is none, the transfer fails and
//     clients notice nothing.
//  2. The leader stops proposing and waits until that voter has the final entry. If that fails, the
//     leader resumes.
//  3. The leader sends the voter a TimeoutNow, and the voter starts an election immediately.
//
// Start reading at Handover.To. WatchDisk (slowdisk.go) calls it when the measurements of a Disk
// (disk.go) show that the leader is slowing the cluster down. Package cluster provides the Node.
// Background goroutines are started through Node.Go, and all locks are leaf locks.
package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// candidateTimeout is how long the leader looks for a ready voter while it still serves
	// clients.
	candidateTimeout = time.Second
	// catchUpTimeout is how long the chosen voter may take to get the final entry. No clients are
	// served during this time.
	catchUpTimeout      = 500 * time.Millisecond
	catchUpPollInterval = 2 * time.Millisecond
)

// HaltBound is how long the leader waits for the entry in flight after it has stopped proposing.
const HaltBound = 2 * time.Second

// ErrNoSuccessor means that no voter was ready, so this node remains the leader.
var ErrNoSuccessor = errors.New("no other voter is reachable, up to date and able to write to its disk")

// Node holds the callbacks through which a Handover controls the local node.
type Node struct {
	// Leads returns the current term and whether this node leads it.
	Leads func() (term uint64, leads bool)
	// Changed returns a channel that is closed when the result of Leads may have changed.
	Changed func() <-chan struct{}
	// Election is Raft's election timeout.
	Election time.Duration
	// Others returns the other voters.
	Others func() []string
	// Stalled reports whether this node is making no progress.
	Stalled func() bool

	// Last returns the last entry in this node's log.
	Last func() Entry
	// Has reports whether a voter has the entry e. It sends an empty AppendEntries request for
	// term, with e as the previous entry. A response also shows that the voter's main Raft
	// goroutine is free, which is the goroutine that writes the log, restores snapshots and runs
	// elections.
	Has func(voter string, term uint64, e Entry) bool
	// WriteTime asks a voter how long its disk takes for a write, or how long it has made no
	// progress if that is longer. Older versions do not report it, and the result is then 0.
	WriteTime func(ctx context.Context, voter string) (time.Duration, error)
	// Elect sends Raft's TimeoutNow request to a voter.
	Elect func(voter string) error

	// Halt stops proposing and waits for the entry in flight. It returns an error if the context is
	// done first.
	Halt func(context.Context) error
	// Resume undoes Halt, and must be called even if Halt has failed.
	Resume func()
	// Go runs a function in a goroutine that the node waits for when it closes.
	Go func(run func()) error
}

// Entry identifies a log entry.
type Entry struct{ Index, Term uint64 }

// Handover transfers this node's leadership to another voter.
type Handover struct {
	node Node
	disk *Disk
	log  hclog.Logger
	// transferLock is held during a transfer, because two concurrent transfers would start two
	// elections. Its capacity is 1.
	transferLock chan struct{}
	// cooldownUntil is the time before which a slow disk causes no transfer. Only WatchDisk uses
	// it.
	cooldownUntil time.Time
}

// New returns a Handover for a node and its disk.
func New(node Node, disk *Disk, log hclog.Logger) *Handover {
	return &Handover{node: node, disk: disk, log: log, transferLock: make(chan struct{}, 1)}
}

// To transfers leadership to the first candidate that is ready, and waits for the transfer to
// finish. It returns nil if this node is not the leader. Clients are paused only after a voter has
// proved to be ready, and after an error this node remains the leader.
//
// If ctx is done first, a transfer that has already begun continues in the background for up to
// about three seconds.
func (h *Handover) To(ctx context.Context, candidates []string) error {
	select {
	case h.transferLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	err := h.node.Go(func() {
		defer func() { <-h.transferLock }()
		term, leads := h.node.Leads()
		if !leads {
			done <- nil
			return
		}
		done <- transfer{h, term}.run(ctx, candidates)
	})
	if err != nil {
		<-h.transferLock
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// transfer is one attempt to transfer the leadership of a term.
type transfer struct {
	*Handover
	term uint64
}

// run tries the candidates until one takes over or ctx is done. A voter that was ready can fail
// just before it takes over, and the remaining candidates are then tried.
func (t transfer) run(ctx context.Context, candidates []string) error {
	err := ErrNoSuccessor
	for len(candidates) > 0 && ctx.Err() == nil {
		chosen, pickErr := t.firstReady(ctx, candidates, candidateTimeout, t.awaitDisk)
		if pickErr != nil {
			return pickErr
		}
		if err = t.transferTo(chosen); err == nil {
			return nil
		}
		t.log.Info("the leadership transfer failed; this node remains the leader", "server", chosen, "error", err)
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(x string) bool { return x == chosen })
	}
	return err
}

// transferTo stops proposing and makes a voter that was just found ready start an election.
func (t transfer) transferTo(voter string) error {
	defer t.node.Resume()
	hung, err := t.stopProposing()
	if err != nil {
		return fmt.Errorf("the last log entry was not committed: %w", err)
	}
	if _, err := t.firstReady(context.Background(), []string{voter}, catchUpTimeout, nil); err != nil {
		return err
	}
	electResult := make(chan error, 1)
	if err := t.node.Go(func() { electResult <- t.node.Elect(voter) }); err != nil {
		return err
	}
	if hung { // Raft cannot store the new term, so it may never step down
		return <-electResult
	}
	return t.awaitStepDown(voter, electResult)
}

// stopProposing halts the proposer and waits for the entry in flight. It stops waiting if the write
// of that entry hangs (see slowdisk.go), or if the node makes no progress.
func (t transfer) stopProposing() (hung bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), HaltBound)
	var stalled bool
	var watch sync.WaitGroup
	watch.Go(func() {
		defer cancel()
		// The first wait lets a node that is stalled elsewhere finish the entry, which the next
		// leader needs in order to get all votes.
		for !hung && !stalled && wait(ctx, hungWrite/10) == nil {
			hung, stalled = t.disk.isHung(time.Now(), hungWrite), t.node.Stalled()
		}
	})
	err = t.node.Halt(ctx)
	cancel()
	watch.Wait()
	hung = hung || t.disk.isHung(time.Now(), hungWrite)
	if hung || stalled {
		return hung, nil
	}
	return false, err
}

// awaitStepDown waits until this node no longer leads the term.
func (t transfer) awaitStepDown(voter string, electResult <-chan error) error {
	timeout := time.NewTimer(t.node.Election)
	defer timeout.Stop()
	for {
		changed := t.node.Changed()
		if t.steppedDown() {
			return nil
		}
		select {
		case <-changed:
		case err := <-electResult:
			if err != nil {
				return err
			}
			electResult = nil // the voter has started its election
		case <-timeout.C:
			return fmt.Errorf("%s did not start an election", voter)
		}
	}
}

// steppedDown reports whether this node no longer leads the term.
func (t transfer) steppedDown() bool {
	term, leads := t.node.Leads()
	return !leads || term != t.term
}

// firstReady returns the first candidate that has the current last entry and then passes check,
// which may be nil.
func (t transfer) firstReady(ctx context.Context, candidates []string, timeout time.Duration, check func(context.Context, string) error) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ready, last := make(chan string, len(candidates)), t.node.Last()
	for _, voter := range candidates {
		// The goroutine can outlive this call, because a hung voter blocks it until the transport
		// times out.
		err := t.node.Go(func() {
			if t.awaitEntry(ctx, voter, last) && (check == nil || check(ctx, voter) == nil) {
				ready <- voter
			}
		})
		if err != nil {
			return "", err
		}
	}
	select {
	case voter := <-ready:
		return voter, nil
	case <-ctx.Done():
		return "", fmt.Errorf("%w (tried %s)", ErrNoSuccessor, strings.Join(candidates, ", "))
	}
}

// awaitEntry polls a voter until it has the entry. Only the leader of the term may send such a
// request. A deposed leader does no harm, because voters reject older terms and no other node can
// lead this term.
func (t transfer) awaitEntry(ctx context.Context, voter string, last Entry) bool {
	for ctx.Err() == nil && !t.steppedDown() {
		if t.node.Has(voter, t.term, last) {
			return true
		}
		wait(ctx, catchUpPollInterval)
	}
	return false
}

// awaitDisk asks a voter for its disk's write time and then waits that long, so that the voter with
// the fastest disk tends to be ready first. The disk matters because a candidate must write its
// term and its vote.
func (t transfer) awaitDisk(ctx context.Context, voter string) error {
	took, err := t.node.WriteTime(ctx, voter)
	if err != nil {
		return err
	}
	return wait(ctx, took)
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
