package segment

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// withoutDescriptors calls f under simulated time, in which the process cannot open a file for a
// duration. A test that calls it must not be parallel.
func withoutDescriptors(t *testing.T, d time.Duration, f func()) {
	var usual syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
	check(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: usual.Max}))
	restore := func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual) }
	defer restore()
	defer time.AfterFunc(d, restore).Stop()
	f()
}

// inWrittenStream runs a test under simulated time, on a node whose stream 1 has one message.
func inWrittenStream(t *testing.T, test func(*testing.T, *node)) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode(t, stream.Retention{})
		n.apply(1, 10, 1)
		check(t, n.flush())
		test(t, n)
	})
}

func TestBriefLackOfDescriptorsOnlyDelays(t *testing.T) {
	inWrittenStream(t, func(t *testing.T, n *node) {
		withoutDescriptors(t, 5*time.Second, func() {
			n.apply(1, 10, 1, 2) // needs an existing file and a new one
			check(t, n.flush())
		})
		withoutDescriptors(t, 5*time.Second, func() { n.expectAll(1) })
		n.expectFiles()
	})
}

func TestLongLackOfDescriptorsFailsAReadButIsNoDamage(t *testing.T) {
	inWrittenStream(t, func(t *testing.T, n *node) {
		r := n.reader(1, stream.Position{})
		withoutDescriptors(t, time.Hour, func() {
			if _, _, err := r.TryNext(t.Context()); !errors.Is(err, syscall.EMFILE) {
				t.Errorf("TryNext() = %v, want %v", err, syscall.EMFILE)
			}
		})
		if logged := n.logged.String(); logged != "" {
			t.Errorf("the store logged %q, want nothing", logged)
		}
		expect(t, r, 1, 0, 1)
	})
}

func TestReadThatWaitsForADescriptorIsNoStalledDisk(t *testing.T) {
	inWrittenStream(t, func(t *testing.T, n *node) {
		r, watch := n.reader(1, stream.Position{}), stall.NewWatch(time.Second, n.Tasks()...)
		withoutDescriptors(t, 5*time.Second, func() {
			read := make(chan error, 1)
			go func() {
				_, _, err := r.TryNext(t.Context())
				read <- err
			}()
			for len(read) == 0 {
				time.Sleep(stall.Interval)
				if stalled := watch.Sample(time.Now()).Stalled; stalled != "" {
					t.Fatalf("the task %q counts as stalled", stalled)
				}
			}
			check(t, <-read)
		})
	})
}

func TestLongLackOfDescriptorsIsFatalForTheWriter(t *testing.T) {
	inWrittenStream(t, func(t *testing.T, n *node) {
		withoutDescriptors(t, time.Hour, func() {
			n.apply(1, 10, 1)
			if err := n.flush(); !errors.Is(err, syscall.EMFILE) {
				t.Fatalf("the write ended with %v, want %v", err, syscall.EMFILE)
			}
		})
		if err := <-n.fatal; !strings.Contains(err.Error(), "no confirmed message is lost") {
			t.Errorf("fatal error = %v", err)
		}
	})
}

func TestMissingFileIsNotWaitedFor(t *testing.T) {
	inWrittenStream(t, func(t *testing.T, n *node) {
		began := time.Now()
		_, err := n.dir.readAt(stream.SegmentID{Stream: 2}, make([]byte, 1), 0)
		if !errors.Is(err, syscall.ENOENT) {
			t.Errorf("readAt() = %v, want %v", err, syscall.ENOENT)
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("readAt() has waited for %v", waited)
		}
	})
}
