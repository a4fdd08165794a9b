package nemesis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	harness.RunIfDelayer()
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		harness.RemoveBinary()
		os.Exit(code)
	}))
}

// attachFakeCluster returns an arena of three fake nodes that always report a healthy cluster with
// the leader n2.
func attachFakeCluster(t *testing.T) *Arena {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/cluster" {
			fmt.Fprint(w, `{"leader":"n2","term":3,"nodes":[{"id":"n1","voter":true},{"id":"n2","voter":true,"digest":{"index":5,"hash":"abc"}},{"id":"n3","voter":true}]}`)
		}
	}))
	t.Cleanup(server.Close)
	var nodes []*harness.Node
	for k := range 3 {
		nodes = append(nodes, &harness.Node{Name: nodeName(k), HTTP: server.Listener.Addr().String()})
	}
	return Attach(nodes...)
}

// record calls do with a new Recorder, and returns the events as text, one per line, without
// indexes and times.
func record(t *testing.T, do func(*history.Recorder)) string {
	t.Helper()
	var file bytes.Buffer
	recorder := history.NewRecorder(&file, history.Header{})
	do(recorder)
	if err := recorder.Flush(); err != nil {
		t.Fatal(err)
	}
	from, err := history.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for e := range from.Events() {
		line := fmt.Sprintf("%s %s %s", e.F, e.Type, e.Node)
		if f := e.Value.Fault; f != nil {
			line += fmt.Sprintf(" %d %s %s %d", f.Number, f.Kind, f.Role, f.HoldMillis)
		}
		if e.Value.Count != 0 {
			line += fmt.Sprintf(" %d%s", e.Value.Count, e.Value.Digest)
		}
		fmt.Fprintln(&text, strings.TrimSpace(line+" "+e.Error))
	}
	if err := from.Err(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// fakeFault is a fault that only records its injections and heals.
type fakeFault struct {
	injected           chan string // receives the name of each target
	heals              atomic.Int32
	injectErr, healErr error
}

func (d *fakeFault) fault() Fault {
	return Fault{Name: "dummy", Strike: func(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
		d.injected <- n.Name
		return func(ctx context.Context) error {
			if ctx.Err() == nil { // A heal with an expired context could not do its work.
				d.heals.Add(1)
			}
			return d.healErr
		}, d.injectErr
	}}
}

// TestRunRecords checks the events that a schedule records. A "strike" event is the injection of a
// fault. The columns are the event, its type, the node, and the fault's number, kind, role and hold
// time in milliseconds.
func TestRunRecords(t *testing.T) {
	a, d := attachFakeCluster(t), &fakeFault{injected: make(chan string, 9)}
	brief := Fault{Name: "brief", Scope: AllNodes, Brief: true, Strike: func(context.Context, *Arena, *harness.Node) (healFunc, error) { return nil, nil }}
	schedule := Schedule{Rounds: []Round{
		{Strikes: []Strike{{Fault: d.fault(), Role: "leader", Hold: time.Millisecond}}},
		{Strikes: []Strike{{Fault: d.fault(), Role: "follower2", Hold: 2 * time.Millisecond}}},
		{Strikes: []Strike{{Fault: brief}}},
	}}
	got := record(t, func(r *history.Recorder) {
		if err := schedule.Run(t.Context(), a, r); err != nil {
			t.Error(err)
		}
	})
	if want := `strike invoke n2 1 dummy leader 1
strike ok n2 1 dummy leader 1
heal invoke n2 1 dummy leader 1
heal ok n2 1 dummy leader 1
strike invoke n1 2 dummy follower2 2
strike ok n1 2 dummy follower2 2
heal invoke n1 2 dummy follower2 2
heal ok n1 2 dummy follower2 2
strike invoke  3 brief  0
strike ok  3 brief  0
`; got != want {
		t.Errorf("recorded events:\n%s\nwant:\n%s", got, want)
	}
}

// TestWrongClocksStayInMinority runs a round with two clock faults on three nodes. Only the first
// may be injected, and the round's other fault is not affected.
func TestWrongClocksStayInMinority(t *testing.T) {
	a, clocks, other := attachFakeCluster(t), &fakeFault{injected: make(chan string, 9)}, &fakeFault{injected: make(chan string, 9)}
	clock := clocks.fault()
	clock.Part = clocksPart
	schedule := Schedule{Rounds: []Round{{Strikes: []Strike{{Fault: clock, Role: "n1"}, {Fault: clock, Role: "n2"}, {Fault: other.fault(), Role: "n3"}}}}}
	record(t, func(r *history.Recorder) {
		if err := schedule.Run(t.Context(), a, r); err != nil {
			t.Error(err)
		}
	})
	if len(clocks.injected) != 1 || len(other.injected) != 1 {
		t.Errorf("%d clock faults and %d other faults were injected, want one of each", len(clocks.injected), len(other.injected))
	}
}

// TestRunHeals interrupts runs in the middle of a round. Every injected fault must be healed, and
// no further round may start.
func TestRunHeals(t *testing.T) {
	broken := errors.New("injection failed")
	for _, c := range []struct {
		name    string
		role    string // target of the second fault
		strikes int    // expected number of injections
		fails   error  // error of each injection; if nil, ctx is canceled
		want    error
	}{
		{"ctx ends", "n1", 2, nil, context.Canceled},
		{"a strike fails", "n1", 2, broken, broken},
		{"two roles, one node", "n2", 1, broken, broken},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, d := attachFakeCluster(t), &fakeFault{injected: make(chan string, 9), injectErr: c.fails}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			round := Round{Strikes: []Strike{{Fault: d.fault(), Role: "leader", Hold: time.Hour}, {Fault: d.fault(), Role: c.role, Hold: time.Hour}}}
			record(t, func(r *history.Recorder) {
				ended := make(chan error, 1)
				go func() { ended <- Schedule{Rounds: []Round{round, round}}.Run(ctx, a, r) }()
				for range c.strikes {
					<-d.injected
				}
				if c.fails == nil {
					cancel()
				}
				if err := <-ended; !errors.Is(err, c.want) {
					t.Errorf("Run() = %v, want %v", err, c.want)
				}
			})
			if len(d.injected) > 0 || int(d.heals.Load()) != c.strikes {
				t.Errorf("%d of %d injected faults were healed, and %d more were injected afterward; want all healed and no more", d.heals.Load(), c.strikes, len(d.injected))
			}
		})
	}
}

// TestRunFailedHeal checks that the error and the history identify a failed heal.
func TestRunFailedHeal(t *testing.T) {
	a, d := attachFakeCluster(t), &fakeFault{injected: make(chan string, 9), healErr: errors.New("it stays broken")}
	schedule := Schedule{Seed: 9, Rounds: []Round{{Strikes: []Strike{{Fault: d.fault(), Role: "n3", Hold: time.Millisecond}}}}}
	got := record(t, func(r *history.Recorder) {
		err := schedule.Run(t.Context(), a, r)
		if want := "round 1 of seed 9, dummy n3 for 1ms: heal dummy n3: it stays broken"; err == nil || err.Error() != want {
			t.Errorf("Run() = %v, want %s", err, want)
		}
	})
	if !strings.HasSuffix(got, "heal info n3 1 dummy n3 1 it stays broken\n") {
		t.Errorf("the recorded events do not end with the failed heal:\n%s", got)
	}
}

func TestObserve(t *testing.T) {
	a := attachFakeCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	got := record(t, func(r *history.Recorder) {
		o := &observer{nodes: a.Cluster.Nodes, recorder: r, digests: map[string]digest{}}
		o.poll(ctx)
		o.poll(ctx)
		cancel()
		o.poll(ctx) // No node responds.
		Observe(ctx, a, r)
	})
	if want := "leader ok n2 3\ndigest ok n2 5abc\nleader ok\n"; got != want {
		t.Errorf("recorded events:\n%s\nwant:\n%s", got, want)
	}
}
