// Package handover has another node lead: when the leader is told to stop or to leave, when somebody orders it, and when the leader's disk is slow.
//
// Raft has a call for that, which is not used. It refuses entries from the moment on at which it is asked, and goes on refusing until the chosen voter has answered: ten seconds
// where that one hangs. A second order meanwhile blocks for good on a full channel of the first, and the leader, whose heartbeats are all answered, leads a cluster that takes
// nothing any more. So the leader does it by itself, and asks first:
//
//	leading ──▶ is a candidate's raft free, its disk too, and its log as long as ours is now? ──no──▶ error; nobody has noticed
//	              └─yes─▶ nothing more is proposed ──▶ does it have the last entry? ──no──▶ leading again
//	                                                     └─yes─▶ TimeoutNow ──▶ it stands for election, and the others vote at once
//
// Handover.To is that; WatchDisk calls it where this leader's disk holds the cluster up (slowdisk.go), by what a Disk has measured (disk.go). Package cluster calls both, and is behind
// Node. Goroutines are started by Node.Go alone, which joins them; locks are leaves.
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
	candidateBound = time.Second            // for a candidate to answer, while this node leads on
	successorBound = 500 * time.Millisecond // for the last entry to arrive, while nobody is served
	successorPause = 2 * time.Millisecond   // before a voter that lags is asked again
)

// HaltBound is how long the entry that is on its way may take when nothing more is proposed.
const HaltBound = 2 * time.Second

// ErrNoSuccessor says that this node leads on.
var ErrNoSuccessor = errors.New("cluster: no voter that could lead answers, has the whole log and a disk that writes")

// Node is what a hand-over needs of this node.
type Node struct {
	Leads    func() (term uint64, leads bool)
	Changed  func() <-chan struct{} // closed when that may have changed
	Election time.Duration          // raft's time-out
	Others   func() []string        // that have a vote

	Last func() Entry // of this node's log, now
	// Has asks a voter whether it has an entry, in the name of the leader of a term. Raft's main goroutine answers, the one that writes to the log, restores snapshots and
	// stands for election: an AppendEntries without entries, whose previous one that is.
	Has func(voter string, term uint64, e Entry) bool
	// WriteTime asks a voter how long its disk takes for a write; 0 is the word of an earlier version, which does not tell.
	WriteTime func(ctx context.Context, voter string) (time.Duration, error)
	Elect     func(voter string) error // raft's TimeoutNow

	Halt   func(context.Context) error // nothing more is proposed, and what was is committed, or stays behind with an error
	Resume func()                      // ends that, in any case, where this node leads still
	Go     func(run func()) error      // the node's end waits for run
}

// Entry is the place of an entry in the log.
type Entry struct{ Index, Term uint64 }

// Handover hands leadership over.
type Handover struct {
	node  Node
	disk  *Disk
	log   hclog.Logger
	turn  chan struct{} // held by an order: two at a time would call two elections; capacity 1
	rests time.Time     // until then a slow disk is no reason; WatchDisk's
}

// New is for a node with this disk.
func New(node Node, disk *Disk, log hclog.Logger) *Handover {
	return &Handover{node: node, disk: disk, log: log, turn: make(chan struct{}, 1)}
}

// To hands leadership to the first of these voters that is ready, and waits for that; nil if this node does not lead. It costs service only once a voter has proved ready. After an
// error this node leads on. What has begun then goes on by itself when ctx ends, for about three seconds at most.
func (h *Handover) To(ctx context.Context, candidates []string) error {
	select {
	case h.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	err := h.node.Go(func() {
		defer func() { <-h.turn }()
		term, leads := h.node.Leads()
		if !leads {
			done <- nil
			return
		}
		done <- order{h, term}.carryOut(ctx, candidates)
	})
	if err != nil {
		<-h.turn
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// order is one to hand over the leadership of a term.
type order struct {
	*Handover
	term uint64
}

// carryOut asks until ctx ends. One that is found ready may end in the moment before it takes over: then another one is asked.
func (o order) carryOut(ctx context.Context, candidates []string) error {
	err := ErrNoSuccessor
	for len(candidates) > 0 && ctx.Err() == nil {
		chosen, none := o.readiest(ctx, candidates, candidateBound, o.awaitDisk)
		if none != nil {
			return none
		}
		if err = o.to(chosen); err == nil {
			return nil
		}
		o.log.Info("leadership was not taken over, leading on", "server", chosen, "error", err)
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(x string) bool { return x == chosen })
	}
	return err
}

// to stops proposing and has a candidate that was ready a moment ago elected.
func (o order) to(voter string) error {
	defer o.node.Resume()
	hangs, err := o.halt()
	if err != nil {
		return fmt.Errorf("the last entry does not commit: %w", err)
	}
	if _, err := o.readiest(context.Background(), []string{voter}, successorBound, nil); err != nil {
		return err
	}
	answered := make(chan error, 1)
	if err := o.node.Go(func() { answered <- o.node.Elect(voter) }); err != nil {
		return err
	}
	if hangs { // raft does not hear who is elected
		return <-answered
	}
	return o.awaitEnd(voter, answered)
}

// halt waits for the entry that is on its way, but not once its write hangs: then it stays here, see slowdisk.go.
func (o order) halt() (hangs bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), HaltBound)
	var watch sync.WaitGroup
	watch.Go(func() {
		defer cancel()
		for ctx.Err() == nil {
			if hangs = o.disk.hangs(time.Now(), hungWrite); hangs {
				return
			}
			_ = wait(ctx, hungWrite/10) // the loop looks
		}
	})
	err = o.node.Halt(ctx)
	cancel()
	watch.Wait()
	if hangs || o.disk.hangs(time.Now(), hungWrite) {
		return true, nil
	}
	return false, err
}

// awaitEnd waits until this node leads the term no more.
func (o order) awaitEnd(voter string, answered <-chan error) error {
	bound := time.NewTimer(o.node.Election)
	defer bound.Stop()
	for {
		changed := o.node.Changed()
		if o.isOver() {
			return nil
		}
		select {
		case <-changed:
		case err := <-answered:
			if err != nil {
				return err
			}
			answered = nil // it stands for election now
		case <-bound.C:
			return fmt.Errorf("%s did not call an election", voter)
		}
	}
}

// isOver tells whether this node leads that term no more.
func (o order) isOver() bool {
	term, leads := o.node.Leads()
	return !leads || term != o.term
}

// readiest is the first of these voters that confirms to have the entry that is the last one now, and then passes a further test; nil: there is none.
func (o order) readiest(ctx context.Context, candidates []string, bound time.Duration, test func(context.Context, string) error) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	ready, last := make(chan string, len(candidates)), o.node.Last()
	for _, voter := range candidates {
		// An answer of one that hangs may take as long as the transport waits for it.
		err := o.node.Go(func() {
			if o.awaitEntry(ctx, voter, last) && (test == nil || test(ctx, voter) == nil) {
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
		return "", fmt.Errorf("%w: asked %s", ErrNoSuccessor, strings.Join(candidates, ", "))
	}
}

// awaitEntry asks a voter until it has the entry. Only a leader may ask this: a request of an older term is refused, and a leader of this term is this node or nobody.
func (o order) awaitEntry(ctx context.Context, voter string, last Entry) bool {
	for ctx.Err() == nil && !o.isOver() {
		if o.node.Has(voter, o.term, last) {
			return true
		}
		wait(ctx, successorPause)
	}
	return false
}

// awaitDisk returns nil when the disk of a voter has answered, and later the slower it is: whoever stands for election writes its term first, and its vote.
func (o order) awaitDisk(ctx context.Context, voter string) error {
	took, err := o.node.WriteTime(ctx, voter)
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
