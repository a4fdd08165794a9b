package broker

import (
	"bytes"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

const (
	dutyEvery     = time.Second
	dutyEveryBusy = 250 * time.Millisecond // while a Mark is due or under comparison
	proposeBound  = 5 * time.Second
	clocksBound   = 500 * time.Millisecond // what a new leader waits for voters' clocks that it does not know
)

// duties is what a leader does in one term: the clock, Ticks, closing the origins of nodes that are gone, comparing replicas. One goroutine between Lead and
// Follow does it, beside those that look after nodes whose streams broke, after the feature level and after long moves, which it joins; Seal and Apply tell it what they see.
type duties struct {
	node  *Node
	term  uint64
	clock *leaderClock
	stop  context.CancelFunc
	done  chan struct{}
	wake  chan struct{} // capacity 1
	lost  chan string   // nodes to be looked at; capacity lostMax
	moves chan struct{} // a long move has begun; capacity 1
	ctx   context.Context

	opening []byte // items that the first entry begins with; the proposer's after Lead

	armedMillis atomic.Int64 // state time at which the goroutine looks at deadlines next; the end of time while a Tick is under way

	changes changes
	silence silence
	mark    marking // the goroutine's own
}

// Lead is called once this node leads term and has applied everything before it, and returns before any item is admitted. leads ends with the leadership.
func (n *Node) Lead(leads context.Context, term uint64) {
	opening := n.beginRun(leads, term)
	ctx, stop := context.WithCancel(context.Background())
	d := &duties{node: n, term: term, opening: opening, ctx: ctx, stop: stop, done: make(chan struct{}), wake: make(chan struct{}, 1), moves: make(chan struct{}, 1), lost: make(chan string, lostMax)}
	d.clock = newLeaderClock(n.startMillis(ctx))
	if n.isAttached() {
		d.opening = append(d.opening, d.lagItem(n.medianMillis())...)
	}
	d.armedMillis.Store(math.MaxInt64)
	d.changes.dirty = true // what the predecessor wrote may lack its Mark
	d.changes.last = time.Now()
	n.flow.inherit()
	n.dutiesNow.Store(d)
	go d.run()
}

// Follow ends what Lead began and waits for it.
func (n *Node) Follow() {
	if d := n.dutiesNow.Swap(nil); d != nil {
		d.stop()
		<-d.done
		if n.isAttached() {
			n.reckoning.heard(d.clockWord(), n.medianMillis())
		}
	}
}

func (n *Node) voters() []string {
	var out []string
	for _, m := range n.log.Members() {
		if m.Voter {
			out = append(out, m.Node)
		}
	}
	return out
}

// Seal appends to dst the log entry that carries the items, stamped with the leader's time. Only between Lead and Follow, from one goroutine.
func (n *Node) Seal(dst []byte, items [][]byte) []byte {
	d := n.dutiesNow.Load()
	if d == nil { // leadership has just ended: the entry will hardly commit, and if it does, time stands still for it
		return command.AppendEntry(dst, n.stateMillis(), items)
	}
	if len(d.opening) > 0 {
		items = slices.Concat([][]byte{d.opening}, items)
		d.opening = nil
	}
	before := len(dst)
	dst = command.AppendEntry(dst, d.clock.nowMillis(), items)
	if d.changes.sealed(items, len(dst)-before) {
		notify(d.wake)
	}
	return dst
}

// run is the goroutine of a term.
func (d *duties) run() {
	defer close(d.done)
	select {
	case <-d.node.attached:
	case <-d.ctx.Done():
		return
	}
	var looks sync.WaitGroup
	defer looks.Wait()
	looks.Go(d.lookAfterLost)
	looks.Go(d.watchLevel)
	looks.Go(d.carryOutMoves)
	d.silence.since = time.Now()
	next := time.Now()
	for {
		if now := time.Now(); !now.Before(next) {
			d.node.flow.heardLeader(d.node.flow.word(d.term)) // the leader heeds its own word
			d.steerClock()
			d.closeSilent(now)
			next = now.Add(d.compare(now))
		}
		wait := min(time.Until(next), d.tick())
		timer := time.NewTimer(max(wait, time.Millisecond))
		select {
		case <-timer.C:
		case <-d.wake:
			next = minTime(next, time.Now().Add(dutyEveryBusy))
		case <-d.ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
	}
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// propose hands an item to the log; what becomes of it shows in the state.
func (d *duties) propose(item []byte, what string) bool {
	ctx, cancel := context.WithTimeout(d.ctx, proposeBound)
	defer cancel()
	if err := d.node.log.Propose(ctx, item); err != nil {
		d.node.logger.Debug("proposal not admitted", "item", what, "error", err)
		return false
	}
	return true
}

// beacon is the leader's part of this node's beacon.
func (d *duties) beacon(wallMillis int64) *leaderBeacon {
	n := d.node
	b := &leaderBeacon{leaderWord: n.flow.word(d.term), Ahead: map[string]int64{}}
	for node, millis := range n.clocks.known(n.voters()) {
		b.Ahead[node] = millis - wallMillis
	}
	return b
}

// changes is what Seal tells the goroutine: whether the log holds anything that no Mark covers.
type changes struct {
	mu    sync.Mutex
	dirty bool
	last  time.Time // of the last change
	bytes int       // of entries since the last Mark
	quiet []byte    // the Verify that was proposed last: it changes nothing that a Mark covers
}

var markItem = command.AppendMark(nil)

// sealed reports whether the log was clean before.
func (c *changes) sealed(items [][]byte, sizeBytes int) (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed, marked := false, false
	for _, item := range items {
		switch {
		case bytes.Equal(item, markItem):
			marked = true
		case len(c.quiet) > 0 && bytes.Equal(item, c.quiet):
		default:
			changed = true
		}
	}
	switch {
	case marked: // it covers the whole entry
		c.dirty, c.bytes = false, 0
	case changed:
		first = !c.dirty
		c.dirty, c.last, c.bytes = true, time.Now(), c.bytes+sizeBytes
	}
	return first
}
