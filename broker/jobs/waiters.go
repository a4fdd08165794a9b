package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// One goroutine reads the new events of the virtual hosts that have waiting requests, and wakes the
// requests whose jobs have left their queues. A request joins the table and then looks at its job,
// so no end can fall between the two. The events are the same on all nodes and survive a restore,
// so neither a failover nor a snapshot needs a rule of its own.

const (
	// These constants limit the requests that wait on one node.
	waitersMax         = 4000
	waitersPerVHostMax = 2000

	watchInterval = 20 * time.Millisecond
	// recheckInterval is how often all requests look at their jobs anyway. That finds what has no
	// event, such as a revoked permission or an end that was not recorded because a disk was full.
	recheckInterval = 2 * time.Second
)

// waiterTable holds the requests that wait for their jobs.
type waiterTable struct {
	max, perVHostMax int
	recheckAfter     time.Duration
	joined           chan struct{} // signals that the table is no longer empty; capacity 1
	stopped          chan struct{} // closed when the node stops

	mu     sync.Mutex // guards the following fields and the waiters of each watch; a leaf
	vhosts map[string]*watch
	count  int
}

// watch holds the waiters of one virtual host.
type watch struct {
	waiters map[string][]*waiter // by the job's ID
	count   int
	// serial and next are the position in the records. Only watchRecords uses them.
	serial, next uint64
}

type waiter struct {
	*query
	wake chan struct{} // capacity 1
}

func newWaiterTable() *waiterTable {
	return &waiterTable{
		max: waitersMax, perVHostMax: waitersPerVHostMax, recheckAfter: recheckInterval,
		joined: make(chan struct{}, 1), stopped: make(chan struct{}), vhosts: map[string]*watch{},
	}
}

// join adds a waiter, which must then look at its job.
func (t *waiterTable) join(q *query) (*waiter, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.vhosts[q.VHost]
	switch {
	case w != nil && w.count >= t.perVHostMax:
		return nil, &StatusError{StatusBusy, fmt.Sprintf("%d requests of this virtual host are already waiting on this node", w.count)}
	case t.count >= t.max:
		return nil, &StatusError{StatusBusy, fmt.Sprintf("%d requests are already waiting on this node", t.count)}
	case w == nil:
		w = &watch{waiters: map[string][]*waiter{}}
		t.vhosts[q.VHost] = w
		notify.Signal(t.joined)
	}
	one := &waiter{query: q, wake: make(chan struct{}, 1)}
	w.waiters[q.id] = append(w.waiters[q.id], one)
	w.count++
	t.count++
	return one, nil
}

func (t *waiterTable) leave(one *waiter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.vhosts[one.VHost]
	w.waiters[one.id] = slices.DeleteFunc(w.waiters[one.id], func(other *waiter) bool { return other == one })
	if len(w.waiters[one.id]) == 0 {
		delete(w.waiters, one.id)
	}
	w.count--
	t.count--
	if w.count == 0 {
		delete(t.vhosts, one.VHost)
	}
}

func (t *waiterTable) wakeAll(w *watch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, waiters := range w.waiters {
		for _, one := range waiters {
			notify.Signal(one.wake)
		}
	}
}

func (t *waiterTable) wakeJob(w *watch, id *job.Identity) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, text := range statusIDs(id) {
		for _, one := range w.waiters[string(text)] {
			notify.Signal(one.wake)
		}
	}
}

// Waiting returns the number of requests that are waiting for their jobs.
func (f *Finder) Waiting() int {
	f.waiters.mu.Lock()
	defer f.waiters.mu.Unlock()
	return f.waiters.count
}

// watchRecords wakes waiters until ctx ends. It sleeps while there are none.
func (f *Finder) watchRecords(ctx context.Context) {
	t := f.waiters
	defer close(t.stopped)
	for recheckedAt := time.Now(); ; {
		t.mu.Lock()
		vhosts := maps.Clone(t.vhosts)
		t.mu.Unlock()
		recheck := time.Since(recheckedAt) >= t.recheckAfter
		if recheck {
			recheckedAt = time.Now()
		}
		for name, w := range vhosts {
			if !f.followRecords(ctx, name, w) || recheck {
				t.wakeAll(w)
			}
		}
		var tick <-chan time.Time
		if len(vhosts) > 0 {
			tick = time.After(watchInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-t.joined:
		case <-tick:
		}
	}
}

// followRecords reads the new events of a virtual host, and wakes the waiters of the jobs that have
// left a queue. It returns false if any job may have done so.
func (f *Finder) followRecords(ctx context.Context, vhost string, w *watch) (isExact bool) {
	var v stream.View
	f.node.View(func(s *fsm.State) {
		records, _ := s.JobRecords(vhost)
		v = records.Stream
	})
	unread := span{w.next, v.Next}
	isExact = v.Serial == w.serial && unread.first >= v.First()
	w.serial, w.next = v.Serial, v.Next
	if !isExact || unread.first >= unread.next {
		return isExact
	}
	// Records that cannot be read now must not hold up other virtual hosts.
	ctx, cancel := context.WithTimeout(ctx, recheckInterval)
	defer cancel()
	err := f.scan(ctx, v.Serial, unread, func(_ *stream.Record, e *job.Event) bool {
		if e.Kind == job.KindEnd {
			f.waiters.wakeJob(w, &e.Identity)
		}
		isExact = e.Kind != job.KindBulk
		return isExact
	})
	return isExact && err == nil
}

// awaitEnd waits for the end of a job that had the status last when the records ended at the offset
// since. If the time passes first, it returns the job's status then.
func (f *Finder) awaitEnd(ctx context.Context, q *query, last Status, since uint64, wait time.Duration) (Status, error) {
	one, err := f.waiters.join(q)
	if err != nil {
		return Status{}, err
	}
	defer f.waiters.leave(one)
	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	for isLast := false; ; {
		isCutOff, _ := f.node.CutOff()
		if isLast || isCutOff || !f.isPending(ctx, q) {
			status, seen, err := f.lookUp(ctx, q)
			failure, _ := errors.AsType[*StatusError](err)
			isEarlierJob := seen.end != nil && seen.end.Record.Offset < since // It had the same ID.
			switch {
			case failure != nil && failure.Code == StatusNoJob, isEarlierJob:
				return f.vanished(ctx, q, &seen, last, since), nil
			case failure != nil && failure.Code == StatusUnavailable && !isLast && !isCutOff:
				// The node has no leader or is loading a snapshot. The next recheck tries again.
			case err != nil || isLast || status.Finished || !status.Records:
				return status, err
			}
		}
		select {
		case <-one.wake:
		case <-timeout.C:
			isLast = true
		case <-f.waiters.stopped:
			return Status{}, &StatusError{StatusUnavailable, "this node is stopping; use another node"}
		case <-ctx.Done():
			return Status{}, ctx.Err()
		}
	}
}

// isPending reports whether this replica has a job that can be waited for. It reads no records.
func (f *Finder) isPending(ctx context.Context, q *query) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	seen, err := f.locator.locate(ctx, q)
	return err == nil && seen.recorded && seen.job != nil && seen.job.State != Dead
}

// vanished returns the status of a job that has left its queue without an event of its own, at some
// time after the offset since.
func (f *Finder) vanished(ctx context.Context, q *query, seen *sighting, last Status, since uint64) Status {
	last.State, last.Finished, last.Progress = Purged, true, ""
	bulk := f.searchAt(ctx, q, seen).findBulk()
	if len(bulk) == 0 || bulk[0].Record.Offset < since {
		last.State, last.Note = Unknown, noteUnrecordedEnd
	}
	return last
}
