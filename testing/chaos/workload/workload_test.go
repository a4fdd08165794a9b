package workload

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestWorkloads runs each kind of workload once while its connections are cut. The history must be
// well formed, and each of the workload's checkers must find it valid.
func TestWorkloads(t *testing.T) {
	for _, choice := range Kinds() {
		t.Run(string(choice.Kind), func(t *testing.T) {
			// These kinds finish a whole round however short the run is. That takes seconds of CPU
			// time, which they would have to share with the other workloads.
			if choice.Kind != history.KindTriage && choice.Kind != history.KindOrderedTriage {
				t.Parallel()
			}
			runWithCuts(t, choice.Kind)
		})
	}
}

// runWithCuts runs a workload, and fails the test if its history is malformed, has an anomaly or
// proves too little.
func runWithCuts(t *testing.T, kind history.Kind) {
	t.Helper()
	s := newFixture(t, func(env Env) Workload {
		w, err := New(kind, env)
		if err != nil {
			t.Fatal(err)
		}
		return w
	})
	if got, want := s.openComplaints(t, kind), complaints(kind); !slices.Equal(got, want) {
		t.Fatalf("the complaints about an empty history are %q, want %q", got, want)
	}
	s.run(t, func(ctx context.Context) { s.cutUntil(ctx, func() bool { return s.canDrain(t, kind) }) })
	seen := s.countEvents(t)
	t.Log(seen)
	for _, expected := range expectations(kind) {
		if seen[expected] == 0 {
			t.Errorf("the history has no %q event", expected)
		}
	}
	s.judge(t)
}

// expectations returns the events that the history of a kind of workload must contain. Each is the
// event's function and type, as in "publish ok".
func expectations(kind history.Kind) []string {
	all := []string{"publish ok", "publish info", "deliver ok", "ack ok", "left ok"}
	switch kind {
	case history.KindDead, history.KindBatch:
		return append(all, "reject ok", "nack ok")
	case history.KindQueue, KindFanout, KindChurn, history.KindOrdered, history.KindConcurrency, history.KindRate:
		return append(all, "nack ok")
	case history.KindSchedule:
		return []string{"deliver ok", "ack ok", "schedule ok", "left ok"}
	case history.KindSQS, history.KindFIFO, history.KindSNS:
		return []string{"publish ok", "publish info", "deliver ok", "delete ok", "extend ok", "left ok"}
	case history.KindStream:
		return append(all, "publish fail", "open ok", "read ok", "done ok", "end ok", "lag ok")
	case history.KindKafka:
		return []string{"publish ok", "deliver ok", "ack ok", "left ok", "read ok", "commit ok", "end ok", "lag ok"}
	case history.KindTransform, history.KindTable:
		return []string{"publish ok", "write ok", "transact ok", "rollback ok", "deliver ok", "left ok", "read ok", "end ok"}
	case history.KindRecords:
		return append(all, "nack ok", "record ok", "search ok", "exported ok")
	case history.KindCancel:
		return append(all, "nack ok", "reject ok", "cancel ok", "cancel fail", "progress ok", "progress fail")
	case history.KindCheckpoint:
		return append(all, "nack ok", "checkpoint ok", "overwrite fail")
	case history.KindMove:
		return append(all, "move ok", "move info")
	case history.KindTriage, KindBulk, history.KindOrderedTriage:
		return []string{"fill ok", "operate ok", "found ok", "census ok", "deliver ok", "left ok"}
	case history.KindTopology:
		return []string{"create ok", "remove ok", "look ok"}
	}
	return all
}

// TestRefused publishes to a full queue. Exactly the nacked publishes must be recorded as failed,
// although the channel stays open.
func TestRefused(t *testing.T) {
	s := newFixture(t, func(env Env) Workload {
		full := map[string]any{"x-max-length": int64(10), "x-overflow": "reject-publish"}
		return &messageWorkload{Env: env, kind: history.KindQueue, queues: []queue{{env.Name, full}}}
	})
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := s.workload.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	s.publishDuring(ctx, func(context.Context) {
		eventually(t, "ten confirms and ten refusals", func() bool {
			seen := s.eventsSoFar(t)
			return seen["publish ok"] >= 10 && seen["publish fail"] >= 10
		})
	})
	if seen := s.countEvents(t); seen["publish ok"] != 10 || seen["publish fail"] < 10 || seen["publish info"] > 0 {
		t.Errorf("event counts = %v, want 10 confirmed publishes, at least 10 failed and none indeterminate", seen)
	}
}

// TestPaused simulates nodes that accept data but never respond. The clients must stop soon and
// record their open operations as indeterminate.
func TestPaused(t *testing.T) {
	s := newFixture(t, newQueue)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := s.workload.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	work, end := context.WithCancel(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { s.workload.Publish(work) })
	clients.Go(func() { s.workload.Consume(work) })
	for _, d := range s.proxies {
		eventually(t, "traffic through each proxy", func() bool { return d.passed.Load() > 100<<10 })
	}
	// Each node pauses with a publish that it has not passed on, and that therefore has no confirm.
	const basicPublish = "\x00\x3c\x00\x28\x00\x00\x00\x04work" // to the queue "work"
	for _, d := range s.proxies {
		h := d.holdAt(basicPublish)
		defer h.release()
		eventually(t, "a publish to reach each proxy", h.isReached.Load)
		defer d.stall()()
	}
	end()
	began := time.Now()
	clients.Wait()
	if took, limit := time.Since(began), responseGrace+closeTimeout+5*time.Second; took > limit {
		t.Errorf("the clients took %v to stop, want at most %v", took, limit)
	}
	// One of the held publishes may belong to the Go client, which can resend it elsewhere.
	if seen, want := s.countEvents(t), len(s.proxies)-1; seen["publish info"] < want {
		t.Errorf("event counts = %v, want at least %d indeterminate publishes", seen, want)
	}
}

func TestNew(t *testing.T) {
	env := Env{Name: "x", Nodes: []Node{{Name: "n1", URL: "amqp://127.0.0.1"}}, Rate: 1}
	if _, err := New("none", env); err == nil {
		t.Error("New accepted an unknown kind")
	}
	if _, err := New(history.KindQueue, Env{}); err == nil {
		t.Error("New accepted an Env without a name or nodes")
	}
}

const testTimeout = time.Minute // generous, for an overloaded machine

// fixture is a broker behind three proxies that act as nodes, and a workload that records to a
// buffer.
type fixture struct {
	proxies  []*proxy
	workload Workload
	recorder *history.Recorder
	file     historyFile
}

func newFixture(t *testing.T, create func(Env) Workload) *fixture {
	t.Helper()
	s := &fixture{}
	broker := startNode(t)
	env := Env{Name: "work", Seed: 7, Rate: 600}
	var sqsProxies []*proxy
	for i := range 3 {
		d, sqs := newProxy(t, broker.AMQPAddr()), newProxy(t, broker.SQSAddr())
		s.proxies, sqsProxies = append(s.proxies, d), append(sqsProxies, sqs)
		env.Nodes = append(env.Nodes, Node{
			Name: fmt.Sprint("n", i+1), URL: d.url(), HTTP: broker.HTTPAddr(),
			SQS: sqs.listener.Addr().String(), Kafka: broker.KafkaAddr(),
		})
	}
	s.recorder = history.NewRecorder(&s.file, history.Header{Seed: env.Seed, Nodes: []string{"n1", "n2", "n3"}, Workloads: []history.Workload{create(env).Describe()}})
	env.Recorder = s.recorder
	s.workload = create(env)
	if NeedsSQS(s.workload.Describe().Kind) {
		s.proxies = sqsProxies
	}
	return s
}

// startNode starts a single node that also serves SQS and Kafka, and stops it when the test ends.
func startNode(t *testing.T) *node.Node {
	t.Helper()
	const anyPort, quickly = "127.0.0.1:0", 50 * time.Millisecond
	conf := node.Default()
	conf.DataDir, conf.LogLevel, conf.DiskFreeLow = filepath.Join(t.TempDir(), "data"), "error", 0
	conf.AMQPAddr, conf.HTTPAddr, conf.SQSAddr, conf.PeerAddr, conf.GossipAddr = anyPort, anyPort, anyPort, anyPort, anyPort
	conf.Kafka.Addr, conf.CheapDefaultPass = anyPort, true
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaseTimeout = quickly, quickly, quickly
	n, err := node.Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := n.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return n
}

// run follows the steps of a chaos run. It publishes and consumes while disturb runs, and then
// drains. The context of disturb ends after testTimeout.
func (f *fixture) run(t *testing.T, disturb func(context.Context)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testTimeout)
	defer cancel()
	f.phase(history.PhaseWarmUp)
	if err := f.workload.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	consuming, end := context.WithCancel(ctx)
	var consumers sync.WaitGroup
	consumers.Go(func() { f.workload.Consume(consuming) })
	f.phase(history.PhaseChaos)
	f.publishDuring(ctx, disturb)
	f.phase(history.PhaseDrain)
	if err := f.workload.Drain(ctx); err != nil {
		t.Error(err)
	}
	end()
	consumers.Wait()
	f.phase(history.PhaseEnd)
}

// publishDuring runs the publishers until do returns, but for at most testTimeout.
func (f *fixture) publishDuring(ctx context.Context, do func(context.Context)) {
	var publishers sync.WaitGroup
	defer publishers.Wait()
	ctx, stop := context.WithTimeout(ctx, testTimeout)
	defer stop()
	publishers.Go(func() { f.workload.Publish(ctx) })
	do(ctx)
}

func (f *fixture) phase(name string) {
	f.recorder.Record(history.Event{Type: history.OK, F: "phase", Value: history.Value{Phase: name}})
}

// cutUntil stalls each proxy in turn and then cuts its connections, so that the data in transit is
// lost. After two rounds, it returns as soon as isEnough returns true. Until then, the pauses grow,
// because on a slow machine a client needs most of a short pause to connect.
func (f *fixture) cutUntil(ctx context.Context, isEnough func() bool) {
	const step = 150 * time.Millisecond
	for cuts, pause := 0, step; rest(ctx, pause); {
		d := f.proxies[cuts%len(f.proxies)]
		resume := d.stall()
		rest(ctx, step)
		d.cut()
		resume()
		cuts++
		if cuts < 2*len(f.proxies) {
			continue
		}
		if isEnough() {
			return
		}
		pause += step
	}
}

func (f *fixture) read(t *testing.T) *history.Reader {
	t.Helper()
	if err := f.recorder.Flush(); err != nil {
		t.Fatal(err)
	}
	r, err := history.NewReader(bytes.NewReader(f.file.wholeLines()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// countEvents counts the events by function and type, as in "publish ok". It also checks that each
// process runs one operation at a time and completes all of them.
func (f *fixture) countEvents(t *testing.T) map[string]int {
	t.Helper()
	seen, open := map[string]int{}, map[int]history.Event{}
	r := f.read(t)
	for e := range r.Events() {
		seen[e.F+" "+string(e.Type)]++
		begun, busy := open[e.Process]
		begins := e.Type == history.Invoke
		standalone := slices.Contains([]string{
			"consume", "deliver", "left", "phase", "found", "census", "schedule", "read", "done", "again", "end", "lag",
			"record", "search", "exported", "assign", "commit",
		}, e.F)
		switch {
		case busy == (begins || standalone):
			t.Fatalf("event %d (%s %s) is out of sequence; the open operation of its process is %+v", e.Index, e.F, e.Type, begun)
		case begins:
			open[e.Process] = *e
		case busy && (begun.F != e.F || begun.Value.ID != e.Value.ID):
			t.Fatalf("event %d (%s of message %d) completes a different operation: %+v", e.Index, e.F, e.Value.ID, begun)
		default:
			delete(open, e.Process)
		}
	}
	if r.Err() != nil || len(open) > 0 {
		t.Fatalf("reading the history returned error %v; operations that never completed: %v", r.Err(), open)
	}
	return seen
}

// judge runs the checkers on the history. It fails the test if they find an anomaly, or if one of
// the workload's checkers reaches no verdict.
func (f *fixture) judge(t *testing.T) {
	t.Helper()
	j, err := checker.Judge(f.read(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range j.Results {
		t.Logf("%s %s: %s", r.Checker, r.Verdict, r.Summary)
		for _, a := range r.Anomalies {
			t.Logf("%s: %s (event %d)", a.Kind, a.Text, a.Index)
		}
		switch {
		case r.Verdict == checker.Invalid:
			t.Fail()
		case r.Verdict == checker.Unknown && r.Workload != "":
			// The checkers of the whole run need more than one node, so they may be unknown.
			t.Errorf("%s reaches no verdict: %s", r.Checker, r.Summary)
		}
	}
}

// eventually waits until ok returns true, and fails the test after testTimeout.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(testTimeout)
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for !ok() {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("timed out after %v waiting for %s", testTimeout, what)
		}
	}
}
