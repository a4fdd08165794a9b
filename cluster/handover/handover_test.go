package handover

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// fakeLeader simulates the leader of three nodes, whose other voters are b and c.
type fakeLeader struct {
	*Handover
	wg sync.WaitGroup

	mu              sync.Mutex // guards the fields below
	leads           bool
	changed         chan struct{}
	halted          int                      // number of Halt calls
	behind          map[string]bool          // voters that lack the last entry
	disks           map[string]time.Duration // write time of each voter
	stallsAfterHalt map[string]bool          // voters that stop responding after Halt
	electing        []string                 // voters that received a TimeoutNow
}

func newFakeLeader() *fakeLeader {
	f := &fakeLeader{leads: true, changed: make(chan struct{}), behind: map[string]bool{}, disks: map[string]time.Duration{}, stallsAfterHalt: map[string]bool{}}
	run := func(do func()) error { f.wg.Go(do); return nil }
	f.Handover = New(Node{
		Leads: func() (uint64, bool) { f.mu.Lock(); defer f.mu.Unlock(); return 7, f.leads }, Changed: func() <-chan struct{} { return f.changed },
		Election: 500 * time.Millisecond, Others: func() []string { return []string{"b", "c"} }, Last: func() Entry { return Entry{10, 7} },
		Has: func(voter string, term uint64, e Entry) bool {
			f.mu.Lock()
			defer f.mu.Unlock()
			return term == 7 && e == Entry{10, 7} && !f.behind[voter] && (f.halted == 0 || !f.stallsAfterHalt[voter])
		},
		WriteTime: func(ctx context.Context, voter string) (time.Duration, error) {
			return f.disks[voter], wait(ctx, f.disks[voter])
		},
		Elect: f.elect, Stalled: func() bool { return false },
		Halt: func(context.Context) error { f.mu.Lock(); defer f.mu.Unlock(); f.halted++; return nil }, Resume: func() {}, Go: run,
	}, NewDisk("", run), hclog.NewNullLogger())
	return f
}

func (f *fakeLeader) elect(voter string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.electing = append(f.electing, voter)
	f.leads = false
	close(f.changed)
	return nil
}

// TestTo checks which voter receives the leadership. Each case gives a function that sets up the
// voters, the expected number of Halt calls, and the expected successor.
func TestTo(t *testing.T) {
	for _, tt := range []struct {
		name   string
		with   func(*fakeLeader)
		halted int
		next   string // "" if this node remains the leader
	}{
		{"both are ready, and the faster disk wins", func(f *fakeLeader) { f.disks["b"], f.disks["c"] = 30*time.Millisecond, time.Millisecond }, 1, "c"},
		{"one lacks the last entry", func(f *fakeLeader) { f.behind["b"] = true }, 1, "c"},
		{"both lack the last entry", func(f *fakeLeader) { f.behind["b"], f.behind["c"] = true, true }, 0, ""},
		{"one lacks the last entry, and the other's disk hangs", func(f *fakeLeader) { f.behind["b"], f.disks["c"] = true, time.Hour }, 0, ""},
		{"the chosen voter stops responding after Halt", func(f *fakeLeader) { f.stallsAfterHalt["b"], f.disks["c"] = true, 30*time.Millisecond }, 2, "c"},
		{"this node does not lead", func(f *fakeLeader) { f.leads = false }, 0, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				f := newFakeLeader()
				tt.with(f)
				led := f.leads
				err := f.To(t.Context(), f.node.Others())
				f.wg.Wait()
				if f.halted != tt.halted || tt.next != "" && !slices.Equal(f.electing, []string{tt.next}) || tt.next == "" && f.electing != nil {
					t.Errorf("To() = %v; Halt was called %d times, want %d; TimeoutNow was sent to %v, want %q", err, f.halted, tt.halted, f.electing, tt.next)
				}
				if failed := led && tt.next == ""; failed != errors.Is(err, ErrNoSuccessor) || !failed && err != nil {
					t.Errorf("To() = %v, want ErrNoSuccessor if no voter can take over from a leader, and nil otherwise", err)
				}
			})
		})
	}
}

// TestWatchDisk checks that a slow disk causes a transfer only if another disk is much faster and
// there is no cooldown. A hung disk ignores the cooldown. Each case gives this node's write time,
// the remaining cooldown, the other voters' write time, and whether leadership must be transferred.
func TestWatchDisk(t *testing.T) {
	for _, tt := range []struct {
		name    string
		write   time.Duration
		rests   time.Duration
		others  time.Duration
		handsOn bool
	}{
		{"slow", 400 * time.Millisecond, 0, time.Millisecond, true},
		{"slow, but the others are not much faster", 400 * time.Millisecond, 0, 101 * time.Millisecond, false},
		{"slow during the cooldown", 400 * time.Millisecond, time.Minute, time.Millisecond, false},
		{"slow, but the others report no write time", 400 * time.Millisecond, 0, 0, false},
		{"hangs", time.Hour, time.Minute, time.Millisecond, true},
		{"fast", 20 * time.Millisecond, 0, time.Millisecond, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				f := newFakeLeader()
				f.disks["b"], f.disks["c"], f.cooldownUntil = tt.others, tt.others, time.Now().Add(tt.rests)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				f.wg.Go(func() {
					for ctx.Err() == nil {
						_ = f.disk.timeWrite(0, func() error { return wait(ctx, tt.write) })
					}
				})
				f.WatchDisk(ctx)
				f.wg.Wait()
				if f.leads == tt.handsOn {
					t.Errorf("leads after WatchDisk() = %t, want %t", f.leads, !tt.handsOn)
				}
			})
		})
	}
}

// TestLargeWriteIsNotSlow checks that the same duration counts as slow for a small write, but not
// for the largest message.
func TestLargeWriteIsNotSlow(t *testing.T) {
	for size, want := range map[int]time.Duration{100: 1400 * time.Millisecond, 16 << 20: 120 * time.Millisecond} {
		faketime.Test(t, func(t *testing.T) {
			var d Disk
			if err := d.Measure([]*raft.Log{{Data: make([]byte, size)}}, func() error { time.Sleep(1400 * time.Millisecond); return nil }); err != nil {
				t.Fatal(err)
			}
			if took, _ := d.typicalWriteTime(time.Now()); took != want {
				t.Errorf("typicalWriteTime() after a write of %d bytes = %v, want %v", size, took, want)
			}
		})
	}
}

// TestWriteTimeOfAnUnresponsiveDisk checks that WriteTime fails if its probe write to an idle disk
// never returns.
func TestWriteTimeOfAnUnresponsiveDisk(t *testing.T) {
	d := NewDisk("somewhere", func(func()) error { return nil })
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	for range 2 {
		if took, err := d.WriteTime(ctx); !errors.Is(err, errDiskUnresponsive) {
			t.Errorf("WriteTime() = %v, %v; want errDiskUnresponsive", took, err)
		}
	}
}

// TestWriteHangsDuringTransfer starts a transfer while a write is only slow. When the write turns
// out to hang, the transfer must proceed without waiting for it.
func TestWriteHangsDuringTransfer(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := newFakeLeader()
		f.node.Halt = func(ctx context.Context) error { return wait(ctx, time.Hour) }
		began := time.Now()
		f.wg.Go(func() { _ = f.disk.timeWrite(0, func() error { return wait(t.Context(), time.Hour) }) })
		time.Sleep(slowWrite)
		if err := f.To(t.Context(), f.node.Others()); err != nil || time.Since(began) > hungWrite+hungWrite/10 {
			t.Errorf("To() took %v and returned %v, want nil within %v", time.Since(began), err, hungWrite+hungWrite/10)
		}
		f.wg.Wait()
	})
}

func TestOneLateWriteIsNoSlowDisk(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := newFakeLeader()
		f.disks["b"], f.disks["c"] = time.Millisecond, time.Millisecond
		ctx, cancel := context.WithTimeout(t.Context(), 2*diskCheckInterval)
		defer cancel()
		f.wg.Go(func() {
			for range minSlowWrites {
				_ = f.disk.timeWrite(0, func() error { return wait(ctx, 20*time.Millisecond) })
			}
			_ = f.disk.timeWrite(0, func() error { return wait(ctx, hungWrite-time.Millisecond) })
		})
		f.WatchDisk(ctx)
		f.wg.Wait()
		if !f.leads {
			t.Error("one late write caused a transfer")
		}
	})
}

// TestStepAside has a leader that has been stalled for a second, and whose proposer never stops.
// Each case gives the delay of the other voters, and whether one of them must take over.
func TestStepAside(t *testing.T) {
	for others, handsOn := range map[time.Duration]bool{time.Millisecond: true, 900 * time.Millisecond: false} {
		faketime.Test(t, func(t *testing.T) {
			f := newFakeLeader()
			f.disks["b"], f.disks["c"] = others, others
			f.node.Stalled = func() bool { return true }
			f.node.Halt = func(ctx context.Context) error { return wait(ctx, time.Hour) }
			began := time.Now()
			f.StepAside(t.Context(), time.Second)
			f.wg.Wait()
			if took := time.Since(began); f.leads == handsOn || took >= HaltBound {
				t.Errorf("with voters that are delayed by %v: leads = %t after %v, want %t at once", others, f.leads, took, !handsOn)
			}
		})
	}
}

func TestStalledFollowerProbesNoDisk(t *testing.T) {
	f := newFakeLeader()
	f.leads = false
	f.node.WriteTime = func(_ context.Context, voter string) (time.Duration, error) {
		t.Errorf("a follower has asked %s to write to its disk", voter)
		return 0, nil
	}
	f.StepAside(t.Context(), time.Second)
}
