package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// These timeouts apply to the recovery after a round, which is a group of concurrent faults. Each
// is far above what a busy machine needs, so exceeding one means that the cluster or its clients
// hang.
const (
	votersTimeout     = 2 * time.Minute // after readyTimeout, for a wiped node to become a voter
	throughputTimeout = time.Minute     // after votersTimeout, for throughput to recover
	healTimeout       = time.Minute     // for one heal
)

// Run executes the schedule on a ready cluster, and records each injection and heal. The caller
// provides any load. After each round, Run waits until all nodes are ready voters and clients work
// again.
//
// It returns an error if an injection or heal fails, if the cluster does not recover in time, or if
// ctx ends. It heals all injected faults before it returns.
func (s Schedule) Run(ctx context.Context, a *Arena, r *history.Recorder) error {
	a.recorder = r
	rn := &runner{arena: a, recorder: r}
	for i, round := range s.Rounds {
		if err := rn.round(ctx, round); err != nil {
			return fmt.Errorf("round %d of seed %d, %v: %w", i+1, s.Seed, round, err)
		}
	}
	return nil
}

// runner holds the state of a schedule that is being executed.
type runner struct {
	arena    *Arena
	recorder *history.Recorder
	injected int     // number of faults so far
	baseline float64 // confirms per second in the last quiet period
}

func (rn *runner) round(ctx context.Context, r Round) error {
	if err := rn.measureBaseline(ctx, r.Quiet); err != nil {
		return err
	}
	leader, err := rn.arena.awaitLeader(ctx)
	if err != nil {
		return err
	}
	if err := rn.injectAll(ctx, r.Strikes, leader); err != nil {
		return err
	}
	return rn.awaitRecovery(ctx)
}

// measureBaseline waits for d without faults, and stores the throughput during that time.
func (rn *runner) measureBaseline(ctx context.Context, d time.Duration) (err error) {
	rn.baseline, err = rn.measureThroughput(ctx, d)
	return err
}

// measureThroughput waits for d, and returns the confirms per second during that time.
func (rn *runner) measureThroughput(ctx context.Context, d time.Duration) (float64, error) {
	before, began := rn.recorder.Confirmed(), time.Now()
	err := Wait(ctx, d)
	return float64(rn.recorder.Confirmed()-before) / time.Since(began).Seconds(), err
}

// injectAll runs the faults of a round concurrently, and returns when all are healed. In a small
// cluster, two roles may name the same node, which then gets only the first fault. Clock faults
// are left out once another one would make half of the clocks wrong.
func (rn *runner) injectAll(ctx context.Context, strikes []Strike, leader *harness.Node) error {
	targeted := map[*harness.Node]bool{}
	clocksLeft := wrongClocksMax(rn.arena)
	errs := make([]error, len(strikes))
	var all sync.WaitGroup
	for i, s := range strikes {
		n := rn.arena.targetOf(s, leader)
		if targeted[n] || s.Fault.Part == clocksPart && clocksLeft == 0 {
			continue
		}
		if s.Fault.Part == clocksPart {
			clocksLeft--
		}
		targeted[n] = true
		rn.injected++
		number := rn.injected
		all.Go(func() { errs[i] = rn.inject(ctx, s, n, number) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// inject injects one fault, waits for its duration s.Hold, and heals it even after an error.
func (rn *runner) inject(ctx context.Context, s Strike, n *harness.Node, number int) error {
	if err := Wait(ctx, s.After); err != nil {
		return err
	}
	event := history.Event{F: "strike", Node: n.Name, Value: history.Value{Fault: &history.Fault{
		Number: number, Kind: s.Fault.Name, Role: s.Role, HoldMillis: s.Hold.Milliseconds(), Spares: s.Fault.Scope != AllNodes && !s.Fault.Holds,
		Standby: s.Fault.Standby,
	}}}
	if s.Fault.Standby {
		event.Value.Fault.Role = "" // It is that of an active node.
	}
	if s.Fault.Scope == AllNodes {
		event.Node = ""
	}
	var heal healFunc
	err := rn.record(event, func() (err error) {
		heal, err = s.Fault.Strike(ctx, rn.arena, n)
		return err
	})
	if heal == nil {
		return err
	}
	if err == nil {
		err = Wait(ctx, s.Hold)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
	defer cancel()
	event.F = "heal"
	return errors.Join(err, rn.record(event, func() error { return heal(ctx) }))
}

// record records the invocation of e, calls do, and records the completion.
func (rn *runner) record(e history.Event, do func() error) error {
	e.Type = history.Invoke
	rn.recorder.Record(e)
	err := do()
	if e.Type = history.OK; err != nil {
		e.Type, e.Error = history.Info, err.Error()
		err = fmt.Errorf("%s %s %s: %w", e.F, e.Value.Fault.Kind, e.Node, err)
	}
	rn.recorder.Record(e)
	return err
}

// awaitRecovery waits until all active nodes are ready voters, any standbys have caught up, and
// clients work again.
func (rn *runner) awaitRecovery(ctx context.Context) error {
	if err := rn.arena.awaitReady(ctx); err != nil {
		return err
	}
	if err := rn.awaitVoters(ctx); err != nil {
		return err
	}
	return rn.awaitThroughput(ctx)
}

func (rn *runner) awaitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, votersTimeout)
	defer cancel()
	var err error
	if rn.arena.hasStandbys() {
		err = rn.arena.Cluster.AwaitSites(ctx, harness.East)
	} else {
		err = rn.arena.Cluster.AwaitVoters(ctx)
	}
	if err != nil {
		return fmt.Errorf("the cluster did not recover: %w", err)
	}
	return nil
}

// awaitThroughput waits until throughput is at least a quarter of the baseline. The threshold is
// low because the machine may have become slower, and the goal is only to detect clients that hang.
// The availability checker measures the actual recovery time from the history.
func (rn *runner) awaitThroughput(ctx context.Context) error {
	if rn.baseline == 0 {
		return nil // No clients record their publishes.
	}
	for began := time.Now(); ; {
		now, err := rn.measureThroughput(ctx, time.Second)
		if err != nil || now >= rn.baseline/4 {
			return err
		}
		if time.Since(began) > throughputTimeout {
			return fmt.Errorf("clients did not recover: %.0f publishes per second are confirmed, down from %.0f", now, rn.baseline)
		}
	}
}
