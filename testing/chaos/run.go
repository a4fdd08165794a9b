// Package chaos runs a cluster under load, breaks it as a seed says, records what its clients saw, and judges that.
//
// It puts the parts together and has nothing of its own: workload has the clients, nemesis the faults, history what is recorded, checker the judges, report the page for
// people, mutants the builds with a bug that show whether all this can fail. The command triagemq-chaos and docs/chaos.md are its users' side. Start reading at Run.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/report"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

// Config is one run.
type Config struct {
	Seed      uint64          // what strikes whom, when and for how long, and what clients draw
	Length    time.Duration   // in which faults come; what comes before and after takes about half a minute
	Workloads []history.Kind  // side by side, see workload.Kinds
	Faults    []nemesis.Fault // to draw from, as far as the arena has the means; none: nothing is broken
	Rate      int             // publishes a second of each workload
	Dir       string          // where the history and the report go; it must exist

	// Script, if set, runs in place of Faults and Length, on the goroutine that called Run.
	Script func()

	Version string                                // of the nodes, for the report
	Command string                                // that repeats the run, likewise
	Say     func(format string, arguments ...any) // tells people how far it is, a line at a time

	MemoryBytesMax int64 // that a node may have resident; 0: any
}

// Outcome is what a run came to.
type Outcome struct {
	Headline  string // the verdict in a sentence
	Judgement checker.Judgement
	History   string // file
	Report    string // file
}

// Bounds of what belongs to a run beside its faults.
const (
	prepareBound = 30 * time.Second
	warmUp       = 3 * time.Second
	drainBound   = 2 * time.Minute
	digestsBound = time.Minute
	sayEvery     = 10 * time.Second

	// drainBytesPerSecond extends drainBound for the backlog of the workload bulk.
	drainBytesPerSecond = 2 << 20
)

// Run carries out a run on a cluster that is ready, and judges it. An error says that there is nothing to judge, or no report; that the cluster fails is no error, but a
// verdict. Where ctx ends, the history breaks off, and is judged as far as it goes.
func Run(ctx context.Context, a *nemesis.Arena, cfg Config) (Outcome, error) {
	file := filepath.Join(cfg.Dir, "history.jsonl")
	out, err := os.Create(file)
	if err != nil {
		return Outcome{}, err
	}
	if err := errors.Join(cfg.record(ctx, a, out), out.Close()); err != nil {
		removeEmpty(file)
		return Outcome{History: file}, err
	}
	return Judge(file, filepath.Join(cfg.Dir, "report.html"))
}

// removeEmpty removes the history of a run that never began: the next one could not take its place.
func removeEmpty(file string) {
	if at, err := os.Stat(file); err == nil && at.Size() == 0 {
		_ = os.Remove(file)
	}
}

// Judge has all checkers judge a history, and writes the report. Of a history that breaks off there is a report too, beside the error, which names it.
func Judge(file, page string) (o Outcome, err error) {
	o = Outcome{History: file, Report: page}
	open := func() (io.ReadCloser, error) { return os.Open(file) }
	in, err := open()
	if err != nil {
		return o, err
	}
	defer in.Close()
	r, err := history.NewReader(in)
	if err != nil {
		return o, fmt.Errorf("%s: %w", file, err)
	}
	var broken error
	if o.Judgement, broken = checker.Judge(r); broken != nil {
		broken = fmt.Errorf("%s breaks off: %w; the report goes as far as it does: %s", file, broken, page)
	}
	out, err := os.Create(page)
	if err != nil {
		return o, err
	}
	o.Headline, err = report.Write(out, open, o.Judgement)
	return o, cmp.Or(errors.Join(err, out.Close()), broken)
}

// run is a run that goes on.
type run struct {
	Config
	arena    *nemesis.Arena
	nodes    []workload.Node
	forgets  bool // see workload.Env.Forgetful
	recorder *history.Recorder
	loads    []workload.Workload
}

// record lets clients work, strikes, and writes the history.
func (cfg Config) record(ctx context.Context, a *nemesis.Arena, to io.Writer) error {
	r := &run{Config: cfg, arena: a}
	if err := r.meet(ctx); err != nil {
		return err
	}
	header := history.Header{Seed: cfg.Seed, Command: cfg.Command, Version: cfg.Version, MemoryBytesMax: cfg.MemoryBytesMax, MemoryLimitBytes: a.MemoryLimitBytes()}
	for _, n := range a.Cluster.Nodes {
		header.Nodes = append(header.Nodes, n.Name)
	}
	for _, kind := range r.Workloads {
		w, err := workload.New(kind, r.env(kind))
		if err != nil {
			return err
		}
		header.Workloads = append(header.Workloads, w.Describe())
	}
	for _, f := range a.Usable(cfg.Faults) {
		header.Faults = append(header.Faults, f.Name)
	}
	r.recorder = history.NewRecorder(to, header)
	if err := r.prepare(ctx); err != nil {
		return err
	}
	r.work(ctx)
	return r.recorder.Flush()
}

// meet finds out what the nodes are able to do. An earlier version takes publishes that are sent again for new ones: that is no anomaly there.
func (r *run) meet(ctx context.Context) error {
	for _, n := range r.arena.Cluster.Nodes {
		r.nodes = append(r.nodes, workload.Node{Name: n.Name, URL: n.URL(), HTTP: n.HTTP})
	}
	recognises, err := workload.Recognises(ctx, r.nodes)
	if err != nil {
		return err
	}
	if r.forgets = !recognises; r.forgets {
		r.Say("these nodes do not recognise publishes that come again: there are no workloads once and single, and no client repeats publishes")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), func(k history.Kind) bool { return k == history.KindOnce || k == history.KindSingle })
	}
	return r.dropTriage(ctx)
}

// dropTriage leaves out the workloads that move messages if the nodes are too old for them.
func (r *run) dropTriage(ctx context.Context) error {
	moves := func(k history.Kind) bool { return k == history.KindTriage || k == workload.KindBulk }
	if !slices.ContainsFunc(r.Workloads, moves) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, prepareBound)
	defer cancel()
	can, err := workload.CanMove(ctx, r.nodes)
	if err == nil && !can {
		r.Say("these nodes cannot move messages, so the workloads triage and bulk are left out")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), moves)
	}
	return err
}

func (r *run) env(kind history.Kind) workload.Env {
	return workload.Env{Name: string(kind), Nodes: r.nodes, Recorder: r.recorder, Seed: r.Seed, Rate: r.Rate, BulkBytes: r.bulkBytes(), Forgetful: r.forgets}
}

// bulkBytes is a backlog that no node can hold in memory: 704 MiB for a limit of 512 MiB.
func (r *run) bulkBytes() int64 { return r.arena.MemoryLimitBytes() / 8 * 11 }

func (r *run) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, prepareBound)
	defer cancel()
	for _, kind := range r.Workloads {
		w, err := workload.New(kind, r.env(kind))
		if err != nil {
			return err
		}
		if err := w.Prepare(ctx); err != nil {
			return fmt.Errorf("preparing the workload %s: %w", kind, err)
		}
		r.loads = append(r.loads, w)
	}
	return nil
}

// work is the run from the first publish to the last: publishers end with the faults, consumers when nothing is left.
func (r *run) work(ctx context.Context) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	publishing, stopPublishing := context.WithCancel(ctx)
	defer stopPublishing()
	consuming, stopConsuming := context.WithCancel(ctx)
	defer stopConsuming()
	var publishers, others sync.WaitGroup
	defer others.Wait()
	defer stopConsuming()
	for _, w := range r.loads {
		publishers.Go(func() { w.Publish(publishing) })
		others.Go(func() { w.Consume(consuming) })
	}
	others.Go(func() { nemesis.Observe(consuming, r.arena, r.recorder) })
	others.Go(func() { r.tell(consuming) })
	others.Go(func() {
		if err := r.arena.WatchMemoryKills(consuming, r.recorder); err != nil {
			r.Say("%v", err)
			abort() // The verdict is settled, and the node would probably be killed again.
		}
	})
	defer context.AfterFunc(ctx, func() { r.Say("stopped; judging what there is") })()

	r.phase(history.PhaseWarmUp, nil)
	_ = nemesis.Wait(ctx, warmUp) // an error: strike will end at once
	r.phase(history.PhaseChaos, nil)
	broken := r.strike(ctx)
	r.phase(history.PhaseDrain, broken)
	if ctx.Err() == nil {
		r.Say("waiting until everything is delivered")
	}
	stopPublishing()
	publishers.Wait()
	r.drain(ctx)
	apart := r.compare(ctx)
	stopConsuming()
	others.Wait()
	if ctx.Err() == nil { // else the history breaks off
		r.phase(history.PhaseEnd, apart)
	}
}

// phase begins a phase; cause says what went wrong in the one before. A command of the user's that fails is not held against the cluster.
func (r *run) phase(name string, cause error) {
	e := history.Event{Type: history.OK, F: "phase", Value: history.Value{Phase: name}}
	if cause != nil {
		if e.Type, e.Error = history.Fail, cause.Error(); errors.Is(cause, nemesis.ErrCommand) {
			e.Type = history.Info
		}
		r.Say("%v", cause)
	}
	r.recorder.Record(e)
}

// errOver ends the faults in time.
var errOver = errors.New("the time for faults is over")

// strike breaks and heals the cluster for as long as it should. The error is that the cluster did not recover.
func (r *run) strike(ctx context.Context) error {
	if r.Script != nil {
		r.Script()
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.Length, errOver)
	defer cancel()
	faults := r.arena.Usable(r.Faults)
	if len(faults) == 0 {
		_ = nemesis.Wait(ctx, r.Length) // an error: the run is over, in time or not
		return nil
	}
	for i := range faults {
		faults[i] = r.told(faults[i])
	}
	err := nemesis.Draw(r.Seed, faults, 2*r.Length).Run(ctx, r.arena, r.recorder) // rounds take less time than planned, where the cluster recovers soon
	if ctx.Err() != nil {
		return nil // what failed to heal is in the history
	}
	return err
}

// told is a fault that people read of.
func (r *run) told(f nemesis.Fault) nemesis.Fault {
	strike := f.Strike
	f.Strike = func(ctx context.Context, a *nemesis.Arena, n *harness.Node) (func(context.Context) error, error) {
		r.Say("%s %s", f.Name, n.Name)
		return strike(ctx, a, n)
	}
	return f
}

// drain waits until the queues are empty. What is left is in the history.
func (r *run) drain(whole context.Context) {
	ctx, cancel := context.WithTimeout(whole, drainBound+time.Duration(r.bulkBytes()/drainBytesPerSecond)*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for i, w := range r.loads {
		all.Go(func() {
			if err := w.Drain(ctx); err != nil && whole.Err() == nil {
				r.Say("the workload %s is not drained: %v", r.Workloads[i], err)
			}
		})
	}
	all.Wait()
}

// compare waits until all replicas report the same state, and records what they say in the end. The error is that they do not: a node whose state differs from the majority's ends
// itself, and tells no digest that could be compared.
func (r *run) compare(whole context.Context) error {
	ctx, cancel := context.WithTimeout(whole, digestsBound)
	defer cancel()
	err := r.arena.Cluster.AwaitEqualDigests(ctx)
	last, end := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer end()
	nemesis.Observe(last, r.arena, r.recorder)
	if err != nil {
		return fmt.Errorf("the replicas do not agree in the end: %w", err)
	}
	return nil
}

// tell says now and then how far it is.
func (r *run) tell(ctx context.Context) {
	for nemesis.Wait(ctx, sayEvery) == nil {
		r.Say("%d publishes confirmed", r.recorder.Confirmed()+r.recorder.Filled())
	}
}
