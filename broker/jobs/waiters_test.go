package jobs

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// sharedReplica is a replica for several goroutines, whose Finder runs its background work.
type sharedReplica struct {
	*replica
	mu       sync.Mutex
	views    atomic.Int64
	barriers atomic.Int64
	noLeader atomic.Bool
	cutOff   atomic.Bool
	stop     func()
}

// newSharedReplica returns a replica with the ready job "a".
func newSharedReplica(t *testing.T, recheckAfter time.Duration) *sharedReplica {
	r := &sharedReplica{replica: newReplica(t)}
	r.Finder = NewFinder(r)
	r.waiters.recheckAfter = recheckAfter
	r.each(publishID("earlier"), get, ack, publishID("a"))
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.RunStatus(ctx) })
	r.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(r.stop)
	return r
}

func (r *sharedReplica) View(f func(s *fsm.State)) {
	r.locked(func() { f(r.state) })
	r.views.Add(1)
}

func (r *sharedReplica) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *sharedReplica) ReadStream(serial uint64, from stream.Position) (*segment.Reader, error) {
	return r.segments.Read(serial, from)
}

func (r *sharedReplica) ReadBarrier(context.Context) error {
	defer r.barriers.Add(1)
	if r.noLeader.Load() {
		return errors.New("no leader")
	}
	return nil
}

func (r *sharedReplica) CutOff() (bool, <-chan struct{}) { return r.cutOff.Load(), nil }

func (r *sharedReplica) change(commands ...command.Command) { r.locked(func() { r.each(commands...) }) }

const patience = 30 * time.Second

func (r *sharedReplica) await(what string, done func() bool) {
	r.t.Helper()
	deadline := time.Now().Add(patience)
	for poll := time.Tick(time.Millisecond); !done(); <-poll {
		if time.Now().After(deadline) {
			r.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// wait starts a request for the job "a". It returns once the request is waiting, and the watcher
// has made its first rounds. The result returns the answer.
func (r *sharedReplica) wait() func() (Status, error) {
	var status Status
	var err error
	var done atomic.Bool
	before := r.Waiting()
	go func() {
		status, err = r.Status(r.t.Context(), asAdmin, "q", "a", StatusWaitMax)
		done.Store(true)
	}()
	r.await("the request waits", func() bool { return r.Waiting() > before })
	views := r.views.Load()
	r.await("the watcher has run", func() bool { return r.views.Load() >= views+5 })
	return func() (Status, error) {
		r.t.Helper()
		r.await("the request is answered", done.Load)
		return status, err
	}
}

func TestWaitEndsWithTheJob(t *testing.T) {
	cases := map[string]struct {
		commands []command.Command
		want     State
	}{
		"acked":               {[]command.Command{get, retry("timeout", 0), get, ack}, Succeeded},
		"rejected":            {[]command.Command{get, reject}, Dead},
		"purged":              {[]command.Command{purge}, Purged},
		"purged after a run":  {[]command.Command{get, retry("timeout", 0), purge}, Purged},
		"published as a copy": {[]command.Command{get, publishID("a"), ack, get, reject}, Dead},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newSharedReplica(t, time.Hour)
			answer := r.wait()
			r.change(c.commands...)
			if got, err := answer(); err != nil || got.State != c.want || !got.Finished || r.Waiting() != 0 {
				t.Errorf("status = %+v, %v, want the state %s", got, err, c.want)
			}
		})
	}
}

func TestWaitIsNotAnsweredByAnEarlierJob(t *testing.T) {
	r := newSharedReplica(t, time.Hour)
	r.change(get, ack, publishID("a"))
	answer := r.wait()
	r.change(purge)
	if got, err := answer(); err != nil || got.State != Purged {
		t.Errorf("status = %+v, %v, want a purged job", got, err)
	}
}

func TestWaitSurvivesARestore(t *testing.T) {
	r := newSharedReplica(t, 0)
	answer := r.wait()
	var kept *fsm.State
	r.locked(func() { kept, r.state = r.state, fsm.New(fsm.Options{}) })
	for _, noLeader := range []bool{false, true} {
		r.noLeader.Store(noLeader)
		barriers := r.barriers.Load()
		r.await("the request has tried again", func() bool { return r.barriers.Load() > barriers+1 })
	}
	r.locked(func() {
		r.state = kept
		r.each(get, ack)
		r.restore()
	})
	r.noLeader.Store(false)
	if got, err := answer(); err != nil || got.State != Succeeded {
		t.Errorf("status = %+v, %v, want a job that has succeeded", got, err)
	}
}

func TestWaitEndsWithoutAnEvent(t *testing.T) {
	r := newSharedReplica(t, 0)
	answer := r.wait()
	r.change(&command.KeepJobs{VHost: "/"})
	if got, err := answer(); err != nil || got.Records || got.State != Ready {
		t.Errorf("status = %+v, %v, want a ready job without records", got, err)
	}
	r.change(keepBodies)

	answer = r.wait()
	r.noLeader.Store(true)
	r.cutOff.Store(true)
	_, err := answer()
	wantCode(t, err, StatusUnavailable, "cannot reach the leader")
	r.cutOff.Store(false)
	r.noLeader.Store(false)

	answer = r.wait()
	r.change(&command.KeepJobs{VHost: "/"}, get, ack, keepBodies)
	if got, err := answer(); err != nil || got.State != Unknown || !got.Finished || got.Note != noteUnrecordedEnd {
		t.Errorf("status = %+v, %v, want an end that was not recorded", got, err)
	}
}

func TestWaitersAreLimited(t *testing.T) {
	r := newSharedReplica(t, time.Hour)
	r.waiters.max, r.waiters.perVHostMax = 2, 1
	answer := r.wait()
	_, err := r.Status(t.Context(), asAdmin, "q", "a", time.Minute)
	wantCode(t, err, StatusBusy, "of this virtual host")
	r.wantStatus(Status{State: Ready})
	if _, err := r.waiters.join(&query{Scope: Scope{VHost: "second"}}); err != nil {
		t.Errorf("another virtual host was refused: %v", err)
	}
	_, err = r.waiters.join(&query{Scope: Scope{VHost: "third"}})
	wantCode(t, err, StatusBusy, "2 requests are already waiting")

	r.stop()
	_, err = answer()
	wantCode(t, err, StatusUnavailable, "stopping")
}
