package sim

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/faketime"
)

// thinLinks runs a story in a world of machines at 10 Mbit/s. The leader must stay.
func thinLinks(t *testing.T, story func(ctx context.Context, t *testing.T, w *World)) {
	onThinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
		w.leader()
		led := w.led
		story(ctx, t, w)
		if w.leader(); w.led != led {
			t.Errorf("%+v led, now %+v does", led, w.led)
		}
	})
}

func onThinLinks(t *testing.T, story func(ctx context.Context, t *testing.T, w *World)) {
	dir, err := os.MkdirTemp(memoryFolder(), "triagemq-sim-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	beat := new(atomic.Int64)
	defer watch(1, beat)()
	faketime.Test(t, func(t *testing.T) {
		o := Default()
		o.Seed = 1
		w := newWorld(o, dir, hclog.New(&hclog.LoggerOptions{Level: hclog.LevelFromString(os.Getenv("TEST_LOG")), Output: os.Stderr}), beat)
		w.recorder = history.NewRecorder(io.Discard, w.header())
		for _, m := range w.machines {
			m.host.rate = 10_000_000 / 8
			m.start()
		}
		ctx, stop := context.WithCancel(context.Background())
		defer w.close(stop)
		if !w.awaitService() {
			t.Fatal(w.violated)
		}
		w.pass(10 * time.Second)
		story(ctx, t, w)
		if w.violated != nil {
			t.Error(w.violated)
		}
	})
}

// TestLargestMessageOverThinLinks: while messages of the largest size are on their way, from a client of each node in turn and then from two of each at once, no client loses its
// connection, and the others' messages are confirmed as ever.
func TestLargestMessageOverThinLinks(t *testing.T) {
	thinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
		var waits waits
		for _, m := range w.machines {
			w.clients.Go(func() { waits.publish(ctx, t, m, 100) })
		}
		w.pass(5 * time.Second)
		waits.judge(t, "before", time.Second)
		for _, at := range append(slices.Collect(slices.Chunk(w.machines, 1)), slices.Concat(w.machines, w.machines)) {
			began := time.Now()
			var large sync.WaitGroup
			for i, m := range at {
				large.Go(func() { publishLargest(ctx, t, m, fmt.Sprint("large ", i)) })
			}
			done := make(chan struct{})
			go func() { large.Wait(); close(done) }()
			w.until(5*time.Minute, func() bool { return isClosed(done) })
			waits.judge(t, fmt.Sprintf("%d messages took %v", len(at), time.Since(began)), time.Second)
		}
	})
}

func publishLargest(ctx context.Context, t *testing.T, m *machine, queue string) {
	l := dial(ctx, t, m, queue)
	defer l.close()
	if refused, err := l.publish(&command.Publish{RoutingKey: []byte(queue), Properties: []byte{0, 0}, Body: make([]byte, 16<<20)}); refused || err != nil {
		t.Errorf("%s: the largest message: refused %v, %v", m.name, refused, err)
	}
}

// TestLargestMessageOutlivesReigns: leadership changes ten times in a row while a message of the largest size is on its way. It crosses no link a second time.
func TestLargestMessageOutlivesReigns(t *testing.T) {
	onThinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
		var waits waits
		for _, m := range w.machines {
			w.clients.Go(func() { waits.publish(ctx, t, m, 100) })
		}
		began, done := time.Now(), make(chan struct{})
		w.clients.Go(func() {
			defer close(done)
			publishLargest(ctx, t, w.machines[1], "large")
		})
		w.pass(27 * time.Second) // it has nearly arrived
		for range 10 {           // and then no more: where every leader has but a moment, a follower that is behind never catches up
			w.pass(20 * time.Millisecond)
			transfer(w, nil)
		}
		w.until(5*time.Minute, func() bool { return isClosed(done) })
		took := time.Since(began)
		waits.judge(t, fmt.Sprintf("a message took %v", took), 2*time.Second)
		if took > 35*time.Second { // it needs 27 s, and 13 s more for each link that it crosses again
			t.Errorf("the message took %v", took)
		}
	})
}

// TestThinLinksAtTheirLimit: twenty clients of each node publish as much as gets through.
func TestThinLinksAtTheirLimit(t *testing.T) {
	for _, size := range []int{1000, 30_000, 100_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			thinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
				var waits waits
				for _, m := range w.machines {
					for range 20 {
						w.clients.Go(func() { waits.publish(ctx, t, m, size) })
					}
				}
				for range 3 {
					w.pass(10 * time.Second)
					waits.judge(t, "publishing", 30*time.Second)
				}
			})
		})
	}
}

// TestSnapshotOverThinLinks: a node that comes back is sent a snapshot for half a minute.
func TestSnapshotOverThinLinks(t *testing.T) {
	thinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
		leader := w.leader()
		away := w.others(leader)[0]
		away.crash(true)
		w.pass(2 * time.Second)
		filled := make(chan struct{})
		w.clients.Go(func() {
			defer close(filled)
			l := dial(ctx, t, leader, "backlog")
			defer l.close()
			for range 300 {
				if refused, err := l.publish(&command.Publish{RoutingKey: []byte("backlog"), Properties: []byte{0, 0}, Body: make([]byte, 100_000)}); refused || err != nil {
					t.Errorf("the backlog: refused %v, %v", refused, err)
					return
				}
			}
		})
		w.until(5*time.Minute, func() bool { return isClosed(filled) })
		w.pass(20 * time.Second) // the log behind the last snapshot is not kept for longer
		var waits waits
		w.clients.Go(func() { waits.publish(ctx, t, leader, 100) })
		away.start()
		began := time.Now()
		if !w.until(3*time.Minute, w.isEqual) {
			t.Error("the node is not level again")
		}
		waits.judge(t, fmt.Sprintf("a node came back within %v", time.Since(began)), time.Second)
	})
}

// TestLargeMessagesBesideAFrozenNode: nobody waits for that, also where it takes connections and says nothing.
func TestLargeMessagesBesideAFrozenNode(t *testing.T) {
	thinLinks(t, func(ctx context.Context, t *testing.T, w *World) {
		leader := w.leader()
		others := w.others(leader)
		w.network.mu.Lock()
		for _, m := range w.machines {
			m.host.rate = 0 // quick links show who waits
		}
		w.network.mu.Unlock()
		w.network.freeze(others[0].host, true)
		defer w.network.freeze(others[0].host, false)
		for _, m := range []*machine{leader, others[1]} {
			w.clients.Go(func() {
				l := dial(ctx, t, m, "large "+m.name)
				defer l.close()
				for range 3 {
					began := time.Now()
					if refused, err := l.publish(&command.Publish{RoutingKey: []byte("large " + m.name), Properties: []byte{0, 0}, Body: make([]byte, 1<<20)}); refused || err != nil {
						t.Errorf("%s: refused %v, %v", m.name, refused, err)
					}
					if took := time.Since(began); took > 500*time.Millisecond {
						t.Errorf("%s: 1 MiB took %v", m.name, took)
					}
				}
			})
		}
		w.pass(20 * time.Second)
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// waits are the longest times that publishers have waited for a confirm, by node.
type waits struct {
	mu sync.Mutex
	by map[string]time.Duration
}

// judge takes what publishers have waited for since the last time.
func (w *waits) judge(t *testing.T, when string, most time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t.Logf("%s: others waited for %v", when, w.by)
	for node, longest := range w.by {
		if longest > most {
			t.Errorf("%s: a publisher at %s waited for %v", when, node, longest)
		}
	}
	w.by = nil
}

// publish publishes messages of so many bytes, one after the other.
func (w *waits) publish(ctx context.Context, t *testing.T, m *machine, bytes int) {
	l := dial(ctx, t, m, "small "+m.name)
	defer l.close()
	for ctx.Err() == nil {
		began := time.Now()
		if refused, err := l.publish(&command.Publish{RoutingKey: []byte("small " + m.name), Properties: []byte{0, 0}, Body: make([]byte, bytes)}); refused || err != nil {
			if ctx.Err() == nil {
				t.Errorf("%s: a small message: refused %v, %v", m.name, refused, err)
			}
			return
		}
		w.mu.Lock()
		if w.by == nil {
			w.by = map[string]time.Duration{}
		}
		w.by[m.name] = max(w.by[m.name], time.Since(began))
		w.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// dial connects a client to a machine, and declares a queue.
func dial(ctx context.Context, t *testing.T, m *machine, name string) *line {
	l, err := m.process.Load().connect(ctx)
	if err != nil {
		t.Errorf("%s: %v", m.name, err)
		return l
	}
	command, kind := addressed(queue(name, nil), l.ref)
	if err := l.call(kind, command); err != nil {
		t.Errorf("%s: %v", m.name, err)
	}
	return l
}
