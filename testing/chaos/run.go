// Package chaos runs a cluster under load, injects faults according to a seed, records the history
// of its clients, and checks that history.
//
// It only connects these packages:
//   - workload has the clients.
//   - nemesis injects the faults.
//   - history records the events.
//   - checker finds anomalies in a history.
//   - report writes the HTML report.
//   - mutants builds brokers with deliberate bugs, to show that a run can fail.
//
// Users run it through the command triagemq-chaos, which docs/chaos.md describes. Run waits for the
// goroutines of all workloads before it returns. Start reading at Run.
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

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/report"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

// Config configures one run.
type Config struct {
	Seed uint64 // for the fault schedule and the clients
	// Length is the duration of the fault phase. The other phases take about half a minute.
	Length    time.Duration
	Workloads []history.Kind  // run concurrently; see workload.Kinds
	Faults    []nemesis.Fault // injected if the arena supports them; may be empty
	Rate      int             // publishes per second of each workload
	Dir       string          // existing directory for the history and the report

	// Script, if set, runs in place of Faults and Length, on the goroutine that called Run.
	Script func()
	// Disaster, if set, happens after Length and replaces Faults. It needs an arena with standbys,
	// and history.KindDisaster as the only workload.
	Disaster nemesis.Disaster

	Version string                                // of the nodes, for the report
	Command string                                // repeats the run, for the report
	Say     func(format string, arguments ...any) // prints one line of progress

	MemoryBytesMax int64 // resident memory allowed per node; 0 for no check
}

// Outcome is the result of a run.
type Outcome struct {
	Headline  string // the verdict as a sentence
	Judgement checker.Judgement
	History   string // path of the history file
	Report    string // path of the report file
}

// These are the timeouts and intervals of a run, apart from those of its faults.
const (
	prepareTimeout = 30 * time.Second
	levelTimeout   = time.Minute
	warmUp         = 3 * time.Second // the least from which the checker takes a baseline
	drainTimeout   = 2 * time.Minute
	digestsTimeout = time.Minute
	progressEvery  = 10 * time.Second

	// drainBytesPerSecond is the assumed rate at which consumers empty the large backlog of
	// workload.KindBulk. The time that this takes is added to drainTimeout.
	drainBytesPerSecond = 2 << 20
)

// Run executes a run on a ready cluster and checks its history. An error means that there is no
// history to check or no report. A failure of the cluster is a verdict, not an error. If ctx ends,
// the incomplete history is checked as far as it goes.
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

// removeEmpty removes the empty history of a run that never started, which would block the next run
// in the same directory.
func removeEmpty(file string) {
	if info, err := os.Stat(file); err == nil && info.Size() == 0 {
		_ = os.Remove(file)
	}
}

// Judge runs all checkers on a history file and writes the report. For a truncated history, it
// writes a report of the readable part and returns an error that names the report.
func Judge(file, reportFile string) (o Outcome, err error) {
	o = Outcome{History: file, Report: reportFile}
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
	var readErr error
	if o.Judgement, readErr = checker.Judge(r); readErr != nil {
		readErr = fmt.Errorf("%s is incomplete: %w; a report of the readable part is in %s", file, readErr, reportFile)
	}
	out, err := os.Create(reportFile)
	if err != nil {
		return o, err
	}
	o.Headline, err = report.Write(out, open, o.Judgement)
	return o, cmp.Or(errors.Join(err, out.Close()), readErr)
}

// run holds the state of a run in progress.
type run struct {
	Config
	arena           *nemesis.Arena
	nodes           []workload.Node
	noDeduplication bool // the nodes are too old to deduplicate retried publishes
	noLateHandles   bool // the cluster is too old for a late delete to remove its message
	recorder        *history.Recorder
	workloads       []workload.Workload
}

// record runs the workloads and the faults, and writes the history.
func (cfg Config) record(ctx context.Context, a *nemesis.Arena, to io.Writer) error {
	r := &run{Config: cfg, arena: a}
	if err := r.detectFeatures(ctx); err != nil {
		return err
	}
	header := history.Header{Seed: cfg.Seed, Command: cfg.Command, Version: cfg.Version, MemoryBytesMax: cfg.MemoryBytesMax, MemoryLimitBytes: a.MemoryLimitBytes()}
	for _, n := range a.Cluster.Nodes {
		header.Nodes = append(header.Nodes, n.Name)
	}
	for _, n := range a.Standbys() {
		header.Standbys = append(header.Standbys, n.Name)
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
	if cfg.Disaster != "" {
		header.Faults = []string{cfg.Disaster.FaultName()}
	}
	r.recorder = history.NewRecorder(to, header)
	if err := r.prepare(ctx); err != nil {
		return err
	}
	r.execute(ctx)
	return r.recorder.Flush()
}

// detectFeatures drops the workloads that the nodes are too old for. An earlier version treats a
// retried publish as a new one, which is not an anomaly for that version.
func (r *run) detectFeatures(ctx context.Context) error {
	for _, n := range r.arena.Cluster.Nodes {
		r.nodes = append(r.nodes, workload.Node{
			Name: n.Name, URL: n.URL(), HTTP: n.HTTP, SQS: n.SQS, Kafka: n.Kafka, Standby: n.Site == harness.West,
		})
	}
	deduplicates, err := workload.Recognises(ctx, workload.Active(r.nodes))
	if err != nil {
		return err
	}
	if r.noDeduplication = !deduplicates; r.noDeduplication {
		r.Say("these nodes do not deduplicate publishes, so the once and single workloads are skipped and clients do not retry publishes")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), func(k history.Kind) bool { return k == history.KindOnce || k == history.KindSingle })
	}
	r.dropSQS()
	r.dropKafka()
	r.noLateHandles = slices.ContainsFunc(r.Workloads, workload.NeedsSQS) && r.staysBelowLevel(ctx, feature.Level5)
	r.dropScheduling(ctx)
	r.dropLevel5(ctx)
	r.dropLevel6(ctx)
	r.dropLevel7(ctx)
	return r.dropTriage(ctx)
}

// dropSQS leaves out the SQS and SNS workloads unless every node has a known SQS port.
func (r *run) dropSQS() {
	lacksPort := func(n workload.Node) bool { return n.SQS == "" }
	if slices.ContainsFunc(r.Workloads, workload.NeedsSQS) && slices.ContainsFunc(r.nodes, lacksPort) {
		r.Say("this run did not start the nodes with an SQS port, so the sqs, sqs-fifo and sns workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), workload.NeedsSQS)
	}
}

// dropKafka leaves out the Kafka workloads unless every node has a known Kafka port.
func (r *run) dropKafka() {
	lacksPort := func(n workload.Node) bool { return n.Kafka == "" }
	if slices.ContainsFunc(r.Workloads, workload.NeedsKafka) && slices.ContainsFunc(r.nodes, lacksPort) {
		r.Say("this run did not start the nodes with a Kafka port, so the Kafka workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), workload.NeedsKafka)
	}
}

// dropScheduling leaves out the workloads that use keys, limits, schedules or streams if the
// cluster's feature level is too low for them.
func (r *run) dropScheduling(ctx context.Context) {
	schedules := func(k history.Kind) bool {
		return k == history.KindOrdered || k == history.KindConcurrency || k == history.KindRate || k == history.KindSchedule || k == history.KindStream
	}
	// The SQS workloads wait for the same level. Nodes with an SQS port all support it.
	if !slices.ContainsFunc(r.Workloads, schedules) && !slices.ContainsFunc(r.Workloads, workload.NeedsSQS) {
		return
	}
	if r.staysBelowLevel(ctx, feature.Level4) {
		r.Say("this cluster is below feature level 4, so the ordered, concurrency, rate, schedule and stream workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), schedules)
	}
}

// dropLevel5 leaves out the workloads that need job records, topics, or moves that keep a key's
// order, if the cluster's feature level is too low for them.
func (r *run) dropLevel5(ctx context.Context) {
	needsLevel := func(k history.Kind) bool {
		return k == history.KindOrderedTriage || k == history.KindRecords || k == history.KindKafka
	}
	if slices.ContainsFunc(r.Workloads, needsLevel) && r.staysBelowLevel(ctx, feature.Level5) {
		r.Say("this cluster is below feature level 5, so the ordered-triage, records and kafka workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), needsLevel)
	}
}

// dropLevel6 leaves out the workloads that cancel jobs, or use batches, Kafka's transactions or
// compaction, if the cluster's feature level is too low for them.
func (r *run) dropLevel6(ctx context.Context) {
	needsLevel := func(k history.Kind) bool {
		return k == history.KindCancel || k == history.KindBatch || k == history.KindTransform || k == history.KindTable
	}
	if slices.ContainsFunc(r.Workloads, needsLevel) && r.staysBelowLevel(ctx, feature.Level6) {
		r.Say("this cluster is below feature level 6, so the cancel, batch, kafka-transform and kafka-table workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), needsLevel)
	}
}

// dropLevel7 leaves out the workloads that use idempotency keys or checkpoints, if the cluster's
// feature level is too low for them.
func (r *run) dropLevel7(ctx context.Context) {
	needsLevel := func(k history.Kind) bool { return k == workload.KindIdempotent || k == history.KindCheckpoint }
	if slices.ContainsFunc(r.Workloads, needsLevel) && r.staysBelowLevel(ctx, feature.Level7) {
		r.Say("this cluster is below feature level 7, so the idempotent and checkpoint workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), needsLevel)
	}
}

// staysBelowLevel waits for the cluster to reach a feature level. A new cluster on a busy machine
// can take long to raise its level, so the wait ends early only if a node is too old for it.
func (r *run) staysBelowLevel(ctx context.Context, level uint32) (tooLow bool) {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	_ = harness.Poll(ctx, func() error { // Prepare reports a cluster that does not respond.
		status, err := r.arena.Cluster.Nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		tooLow = status.FeatureLevel < level
		if tooLow && mayReachLevel(status, level) {
			return errors.New("the feature level is too low")
		}
		return nil
	})
	return tooLow
}

// mayReachLevel reports whether no node is known to lack support for a feature level. A node whose
// support is still unknown reports 0.
func mayReachLevel(status harness.Status, level uint32) bool {
	for _, n := range status.Nodes {
		if n.Supported != 0 && n.Supported < level {
			return false
		}
	}
	return true
}

// dropTriage leaves out the workloads that move messages if the nodes are too old for them.
func (r *run) dropTriage(ctx context.Context) error {
	moves := func(k history.Kind) bool { return k == history.KindTriage || k == workload.KindBulk }
	if !slices.ContainsFunc(r.Workloads, moves) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	can, err := workload.CanMove(ctx, workload.Active(r.nodes))
	if err == nil && !can {
		r.Say("these nodes cannot move messages, so the triage and bulk workloads are skipped")
		r.Workloads = slices.DeleteFunc(slices.Clone(r.Workloads), moves)
	}
	return err
}

func (r *run) env(kind history.Kind) workload.Env {
	return workload.Env{
		Name: string(kind), Nodes: r.nodes, Recorder: r.recorder, Seed: r.Seed, Rate: r.Rate,
		BulkBytes: r.bulkBytes(), Forgetful: r.noDeduplication, LatestHandleOnly: r.noLateHandles,
	}
}

// bulkBytes returns the size of a backlog that no node can hold in memory. It is 11/8 of the memory
// limit, such as 704 MiB for 512 MiB.
func (r *run) bulkBytes() int64 { return r.arena.MemoryLimitBytes() / 8 * 11 }

func (r *run) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	for _, kind := range r.Workloads {
		w, err := workload.New(kind, r.env(kind))
		if err != nil {
			return err
		}
		if err := w.Prepare(ctx); err != nil {
			return fmt.Errorf("preparing the workload %s: %w", kind, err)
		}
		r.workloads = append(r.workloads, w)
	}
	return nil
}

// execute runs all phases, from the warm-up to the end. Publishers stop after the fault phase, and
// consumers stop when the queues are empty.
func (r *run) execute(ctx context.Context) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	publishing, stopPublishing := context.WithCancel(ctx)
	defer stopPublishing()
	consuming, stopConsuming := context.WithCancel(ctx)
	defer stopConsuming()
	var publishers, others sync.WaitGroup
	defer others.Wait()
	defer stopConsuming()
	for _, w := range r.workloads {
		publishers.Go(func() { w.Publish(publishing) })
		others.Go(func() { w.Consume(consuming) })
	}
	others.Go(func() { nemesis.Observe(consuming, r.arena, r.recorder) })
	others.Go(func() { r.reportProgress(consuming) })
	others.Go(func() {
		if err := r.arena.WatchMemoryKills(consuming, r.recorder); err != nil {
			r.Say("%v", err)
			abort() // The run has failed, and the node would probably be killed again.
		}
	})
	defer context.AfterFunc(ctx, func() { r.Say("stopped; checking the history recorded so far") })()

	r.phase(history.PhaseWarmUp, nil)
	_ = nemesis.Wait(ctx, warmUp) // If ctx has ended, injectFaults returns at once.
	r.phase(history.PhaseChaos, nil)
	faultErr := r.injectFaults(ctx)
	r.phase(history.PhaseDrain, faultErr)
	if ctx.Err() == nil {
		r.Say("draining the queues")
	}
	stopPublishing()
	publishers.Wait()
	r.drain(ctx)
	digestErr := r.compareDigests(ctx)
	stopConsuming()
	others.Wait()
	nemesis.RecordInstalls(r.arena, r.recorder)
	if ctx.Err() == nil { // Otherwise, the history is left incomplete.
		r.phase(history.PhaseEnd, digestErr)
	}
}

// phase records the start of a phase. cause is the error of the previous phase, if any. The failure
// of a user's fault command does not count against the cluster.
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

// errFaultsOver is the cause with which the fault phase times out.
var errFaultsOver = errors.New("the time for faults is over")

// injectFaults runs the fault phase. It returns an error if a fault failed or the cluster did not
// recover.
func (r *run) injectFaults(ctx context.Context) error {
	if r.Script != nil {
		r.Script()
		return nil
	}
	if r.Disaster != "" {
		return r.runDisaster(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.Length, errFaultsOver)
	defer cancel()
	faults := r.arena.Usable(r.Faults)
	if len(faults) == 0 {
		_ = nemesis.Wait(ctx, r.Length) // The phase is over, whether or not ctx ended early.
		return nil
	}
	for i := range faults {
		faults[i] = r.withProgress(faults[i])
	}
	// The schedule is twice as long as needed, because rounds take less time than planned if the
	// cluster recovers quickly.
	err := nemesis.Draw(r.Seed, faults, 2*r.Length).Run(ctx, r.arena, r.recorder)
	if ctx.Err() != nil {
		return nil // Any failed heal is in the history.
	}
	return err
}

func (r *run) runDisaster(ctx context.Context) error {
	r.Say("%s in %v, followed by a promotion, a restart of the old site and its rejoin",
		r.Disaster.FaultName(), r.Length)
	err := r.Disaster.Run(ctx, r.arena, r.recorder, r.Length)
	if ctx.Err() != nil {
		return nil // The history is left incomplete.
	}
	return err
}

// withProgress returns a copy of f that prints a progress line for each injection.
func (r *run) withProgress(f nemesis.Fault) nemesis.Fault {
	inject := f.Strike
	f.Strike = func(ctx context.Context, a *nemesis.Arena, n *harness.Node) (func(context.Context) error, error) {
		r.Say("%s %s", f.Name, n.Name)
		return inject(ctx, a, n)
	}
	return f
}

// drain waits until the queues are empty. The workloads record what remains.
func (r *run) drain(parent context.Context) {
	ctx, cancel := context.WithTimeout(parent, drainTimeout+time.Duration(r.bulkBytes()/drainBytesPerSecond)*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for i, w := range r.workloads {
		all.Go(func() {
			if err := w.Drain(ctx); err != nil && parent.Err() == nil {
				r.Say("could not drain workload %s: %v", r.Workloads[i], err)
			}
		})
	}
	all.Wait()
}

// compareDigests waits until all replicas report the same state, and records their final digests.
// It returns an error if they do not converge. That error is needed because a node that diverges
// from the majority exits, and so reports no digest for the checker to compare.
func (r *run) compareDigests(parent context.Context) error {
	ctx, cancel := context.WithTimeout(parent, digestsTimeout)
	defer cancel()
	err := r.arena.Cluster.AwaitEqualDigests(ctx)
	last, end := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer end()
	nemesis.Observe(last, r.arena, r.recorder)
	if err != nil {
		return fmt.Errorf("the replicas did not converge at the end of the run: %w", err)
	}
	return nil
}

// reportProgress periodically prints the number of confirmed publishes.
func (r *run) reportProgress(ctx context.Context) {
	for nemesis.Wait(ctx, progressEvery) == nil {
		r.Say("%d publishes confirmed", r.recorder.Confirmed()+r.recorder.Filled())
	}
}
