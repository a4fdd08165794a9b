package workload

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestWorkloads has each kind of work go on while its connections are cut. What it records makes sense, and a checker finds a broker that keeps its promises.
func TestWorkloads(t *testing.T) {
	for _, choice := range Kinds() {
		t.Run(string(choice.Kind), func(t *testing.T) {
			t.Parallel()
			s := newStage(t, func(env Env) Workload {
				w, err := New(choice.Kind, env)
				if err != nil {
					t.Fatal(err)
				}
				return w
			})
			s.play(t, 2*time.Second, s.cutInTurn)
			seen := s.tally(t)
			t.Log(seen)
			for _, expected := range expectations(choice.Kind) {
				if seen[expected] == 0 {
					t.Errorf("no %s", expected)
				}
			}
			s.judge(t)
		})
	}
}

// expectations are what the history of a kind must have, by f and type.
func expectations(kind history.Kind) []string {
	all := []string{"publish ok", "publish info", "deliver ok", "ack ok", "left ok"}
	switch kind {
	case history.KindDead:
		return append(all, "reject ok", "nack ok")
	case history.KindQueue, KindFanout, KindChurn:
		return append(all, "nack ok")
	case history.KindMove:
		return append(all, "move ok", "move info")
	case history.KindTriage, KindBulk:
		return []string{"fill ok", "operate ok", "found ok", "census ok", "deliver ok", "left ok"}
	case history.KindTopology:
		return []string{"create ok", "remove ok", "look ok"}
	}
	return all
}

// TestRefused has publishes to a full queue: they have failed, though the channel lives, and no other has.
func TestRefused(t *testing.T) {
	s := newStage(t, func(env Env) Workload {
		full := map[string]any{"x-max-length": int64(10), "x-overflow": "reject-publish"}
		return &traffic{Env: env, kind: history.KindQueue, queues: []queue{{env.Name, full}}}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.work.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	some, enough := context.WithTimeout(ctx, 500*time.Millisecond)
	defer enough()
	s.work.Publish(some)
	if seen := s.tally(t); seen["publish ok"] != 10 || seen["publish fail"] < 10 || seen["publish info"] > 0 {
		t.Error(seen)
	}
}

// TestPaused has nodes that take everything and answer nothing. The clients end soon, and say that they do not know.
func TestPaused(t *testing.T) {
	s := newStage(t, newQueue)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.work.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	work, end := context.WithCancel(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { s.work.Publish(work) })
	clients.Go(func() { s.work.Consume(work) })
	for _, d := range s.doors {
		eventually(t, "traffic through each door", func() bool { return d.passed.Load() > 100<<10 })
		defer d.stall()()
	}
	end()
	began := time.Now()
	clients.Wait()
	if took := time.Since(began); took > lastWords+goodbye+5*time.Second {
		t.Errorf("the clients took %v to end", took)
	}
	if seen := s.tally(t); seen["publish info"] == 0 {
		t.Error(seen)
	}
}

func TestNew(t *testing.T) {
	env := Env{Name: "x", Nodes: []Node{{Name: "n1", URL: "amqp://127.0.0.1"}}, Rate: 1}
	if _, err := New("none", env); err == nil {
		t.Error("there is a kind none")
	}
	if _, err := New(history.KindQueue, Env{}); err == nil {
		t.Error("a workload without a name or nodes")
	}
}

const patience = time.Minute // for what takes a moment on a machine that is not overloaded

// stage has a broker behind three doors, as if they were nodes, and a workload that records to a buffer.
type stage struct {
	doors    []*door
	work     Workload
	recorder *history.Recorder
	file     bytes.Buffer
}

func newStage(t *testing.T, begin func(Env) Workload) *stage {
	t.Helper()
	s := &stage{}
	broker := clienttest.Start(t)
	env := Env{Name: "work", Seed: 7, Rate: 600}
	for i := range 3 {
		d := newDoor(t, broker.URL)
		s.doors = append(s.doors, d)
		env.Nodes = append(env.Nodes, Node{fmt.Sprint("n", i+1), d.url(), strings.TrimPrefix(broker.HTTP, "http://")})
	}
	s.recorder = history.NewRecorder(&s.file, history.Header{Seed: env.Seed, Nodes: []string{"n1", "n2", "n3"}, Workloads: []history.Workload{begin(env).Describe()}})
	env.Recorder = s.recorder
	s.work = begin(env)
	return s
}

// play does what the runner does: it publishes and consumes for a while, beside something that disturbs, and then drains.
func (s *stage) play(t *testing.T, span time.Duration, disturb func(context.Context)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s.phase(history.PhaseWarmUp)
	if err := s.work.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	consuming, end := context.WithCancel(ctx)
	var consumers sync.WaitGroup
	consumers.Go(func() { s.work.Consume(consuming) })
	s.phase(history.PhaseChaos)
	publishing, enough := context.WithTimeout(ctx, span)
	defer enough()
	consumers.Go(func() { disturb(publishing) })
	s.work.Publish(publishing)
	s.phase(history.PhaseDrain)
	if err := s.work.Drain(ctx); err != nil {
		t.Error(err)
	}
	end()
	consumers.Wait()
	s.phase(history.PhaseEnd)
}

func (s *stage) phase(name string) {
	s.recorder.Record(history.Event{Type: history.OK, F: "phase", Value: history.Value{Phase: name}})
}

// cutInTurn cuts one door after the other, each a moment after it has let the last bytes through: what was on its way then is lost.
func (s *stage) cutInTurn(ctx context.Context) {
	again := time.NewTicker(150 * time.Millisecond)
	defer again.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-again.C
		d := s.doors[i%len(s.doors)]
		resume := d.stall()
		<-again.C
		d.cut()
		resume()
	}
}

func (s *stage) read(t *testing.T) *history.Reader {
	t.Helper()
	if err := s.recorder.Flush(); err != nil {
		t.Fatal(err)
	}
	r, err := history.NewReader(bytes.NewReader(s.file.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// tally counts the events by f and type. Each process does one thing at a time and leaves nothing open.
func (s *stage) tally(t *testing.T) map[string]int {
	t.Helper()
	seen, open := map[string]int{}, map[int]history.Event{}
	r := s.read(t)
	for e := range r.Events() {
		seen[e.F+" "+string(e.Type)]++
		begun, busy := open[e.Process]
		begins := e.Type == history.Invoke
		alone := slices.Contains([]string{"consume", "deliver", "left", "phase", "found", "census"}, e.F)
		switch {
		case busy == (begins || alone):
			t.Fatalf("event %d, %s %s, comes when the process is at %+v", e.Index, e.F, e.Type, begun)
		case begins:
			open[e.Process] = *e
		case busy && (begun.F != e.F || begun.Value.ID != e.Value.ID):
			t.Fatalf("event %d, %s of %d, ends %+v", e.Index, e.F, e.Value.ID, begun)
		default:
			delete(open, e.Process)
		}
	}
	if r.Err() != nil || len(open) > 0 {
		t.Fatalf("%v; without an end: %v", r.Err(), open)
	}
	return seen
}

func (s *stage) judge(t *testing.T) {
	t.Helper()
	j, err := checker.Judge(s.read(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range j.Results {
		t.Logf("%s %s: %s", r.Checker, r.Verdict, r.Summary)
		for _, a := range r.Anomalies {
			t.Logf("%s: %s (event %d)", a.Kind, a.Text, a.Index)
		}
		if r.Verdict == checker.Invalid || r.Verdict == checker.Unknown && r.Workload != "" { // what is said of the cluster needs more than one node
			t.Fail()
		}
	}
}

// eventually waits for something that other goroutines bring about.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(patience)
	again := time.NewTicker(time.Millisecond)
	defer again.Stop()
	for !ok() {
		select {
		case <-again.C:
		case <-deadline:
			t.Fatalf("not within %v: %s", patience, what)
		}
	}
}
