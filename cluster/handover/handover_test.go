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

// fake is a leader of three, whose other voters take over or fail to.
type fake struct {
	*Handover
	beside sync.WaitGroup

	mu       sync.Mutex // guards what follows
	leads    bool
	changed  chan struct{}
	halted   int                      // times
	behind   map[string]bool          // voters that have not got the last entry
	disks    map[string]time.Duration // what they take for a write
	deserts  map[string]bool          // voters that get busy once nothing is proposed any more
	electing []string                 // voters that were told to stand for election
}

func newFake() *fake {
	f := &fake{leads: true, changed: make(chan struct{}), behind: map[string]bool{}, disks: map[string]time.Duration{}, deserts: map[string]bool{}}
	run := func(do func()) error { f.beside.Go(do); return nil }
	f.Handover = New(Node{
		Leads: func() (uint64, bool) { f.mu.Lock(); defer f.mu.Unlock(); return 7, f.leads }, Changed: func() <-chan struct{} { return f.changed },
		Election: 500 * time.Millisecond, Others: func() []string { return []string{"b", "c"} }, Last: func() Entry { return Entry{10, 7} },
		Has: func(voter string, term uint64, e Entry) bool {
			f.mu.Lock()
			defer f.mu.Unlock()
			return term == 7 && e == Entry{10, 7} && !f.behind[voter] && (f.halted == 0 || !f.deserts[voter])
		},
		WriteTime: func(ctx context.Context, voter string) (time.Duration, error) {
			return f.disks[voter], wait(ctx, f.disks[voter])
		},
		Elect: f.elect,
		Halt:  func(context.Context) error { f.mu.Lock(); defer f.mu.Unlock(); f.halted++; return nil }, Resume: func() {}, Go: run,
	}, NewDisk("", run), hclog.NewNullLogger())
	return f
}

func (f *fake) elect(voter string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.electing = append(f.electing, voter)
	f.leads = false
	close(f.changed)
	return nil
}

func TestTo(t *testing.T) {
	for _, tt := range []struct {
		name   string
		with   func(*fake)
		halted int
		next   string // "": this node leads on
	}{
		{"both could: the one with the faster disk", func(f *fake) { f.disks["b"], f.disks["c"] = 30*time.Millisecond, time.Millisecond }, 1, "c"},
		{"one lacks the last entry", func(f *fake) { f.behind["b"] = true }, 1, "c"},
		{"both lack it", func(f *fake) { f.behind["b"], f.behind["c"] = true, true }, 0, ""},
		{"one lacks it, the other's disk is silent", func(f *fake) { f.behind["b"], f.disks["c"] = true, time.Hour }, 0, ""},
		{"one gets busy when it is to take over", func(f *fake) { f.deserts["b"], f.disks["c"] = true, 30*time.Millisecond }, 2, "c"},
		{"this node does not lead", func(f *fake) { f.leads = false }, 0, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				f := newFake()
				tt.with(f)
				led := f.leads
				err := f.To(t.Context(), f.node.Others())
				f.beside.Wait()
				if f.halted != tt.halted || tt.next != "" && !slices.Equal(f.electing, []string{tt.next}) || tt.next == "" && f.electing != nil {
					t.Errorf("%v; stopped %d times, want %d; %v stood for election, want %q", err, f.halted, tt.halted, f.electing, tt.next)
				}
				if failed := led && tt.next == ""; failed != errors.Is(err, ErrNoSuccessor) || !failed && err != nil {
					t.Errorf("ended with %v", err)
				}
			})
		})
	}
}

// TestWatchDisk: a slow disk costs the leadership where another one is much faster, and not again soon; one that hangs always does.
func TestWatchDisk(t *testing.T) {
	for _, tt := range []struct {
		name    string
		write   time.Duration
		rests   time.Duration
		others  time.Duration
		handsOn bool
	}{
		{"slow", 400 * time.Millisecond, 0, time.Millisecond, true},
		{"slow as the others", 400 * time.Millisecond, 0, 101 * time.Millisecond, false},
		{"slow, and was a minute ago", 400 * time.Millisecond, time.Minute, time.Millisecond, false},
		{"slow, of others that do not tell", 400 * time.Millisecond, 0, 0, false},
		{"hangs", time.Hour, time.Minute, time.Millisecond, true},
		{"quick", 20 * time.Millisecond, 0, time.Millisecond, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				f := newFake()
				f.disks["b"], f.disks["c"], f.rests = tt.others, tt.others, time.Now().Add(tt.rests)
				over, end := context.WithTimeout(t.Context(), 10*time.Second)
				defer end()
				f.beside.Go(func() {
					for over.Err() == nil {
						_ = f.disk.timed(0, func() error { return wait(over, tt.write) })
					}
				})
				f.WatchDisk(over)
				f.beside.Wait()
				if f.leads == tt.handsOn {
					t.Errorf("leads: %v", f.leads)
				}
			})
		})
	}
}

// TestVolumeIsNotSlowness: the largest message takes a good disk that others use too a second; a bad one takes as long for nothing.
func TestVolumeIsNotSlowness(t *testing.T) {
	for size, want := range map[int]time.Duration{100: 1400 * time.Millisecond, 16 << 20: 120 * time.Millisecond} {
		faketime.Test(t, func(t *testing.T) {
			var d Disk
			if err := d.timed(volumeTime([]*raft.Log{{Data: make([]byte, size)}}), func() error { time.Sleep(1400 * time.Millisecond); return nil }); err != nil {
				t.Fatal(err)
			}
			if took, _ := d.typical(time.Now()); took != want {
				t.Errorf("%d bytes: a write takes %v, want %v", size, took, want)
			}
		})
	}
}

// TestWriteTimeOfASilentDisk: nobody has written for long, and a probe does not return.
func TestWriteTimeOfASilentDisk(t *testing.T) {
	d := NewDisk("somewhere", func(func()) error { return nil })
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	for range 2 {
		if took, err := d.WriteTime(ctx); !errors.Is(err, errDiskSilent) {
			t.Errorf("a write takes %v, %v", took, err)
		}
	}
}

// TestWriteThatTurnsOutToHang: the hand-over begins while the write is only slow.
func TestWriteThatTurnsOutToHang(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := newFake()
		f.node.Halt = func(ctx context.Context) error { return wait(ctx, time.Hour) }
		began := time.Now()
		f.beside.Go(func() { _ = f.disk.timed(0, func() error { return wait(t.Context(), time.Hour) }) })
		time.Sleep(slowWrite)
		if err := f.To(t.Context(), f.node.Others()); err != nil || time.Since(began) > hungWrite+hungWrite/10 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		f.beside.Wait()
	})
}
