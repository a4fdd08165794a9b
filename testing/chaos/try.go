package chaos

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/mutants"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// trialRate is the number of publishes per second of each workload in a trial.
const trialRate = 300

// Try runs a trial on three nodes of the given binary, and any standbys that it asks for. A trial
// is a short chaos run that is meant to expose a mutant, a broker with a deliberate bug (see
// package mutants). Try creates dir if necessary. If seed is 0, it uses the trial's own seed.
func Try(ctx context.Context, binary, dir string, seed uint64, t mutants.Trial) (ran mutants.Ran, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return ran, err
	}
	arena := nemesis.ArenaConfig{
		Binary: binary, Dir: dir, Nodes: 3, Standbys: t.Standbys, Network: t.Needs == mutants.Networks,
	}
	if t.Needs == mutants.Disks {
		arena.Disks = disk.Strict
	}
	var faults []nemesis.Fault
	for _, f := range nemesis.Faults() {
		if slices.Contains(t.Faults, f.Name) {
			faults = append(faults, f)
			arena.Clocks = arena.Clocks || f.Part == "clocks"
		}
	}
	a, err := nemesis.OpenArena(ctx, arena)
	if err != nil {
		return ran, err
	}
	cfg := Config{Seed: cmp.Or(seed, t.Seed), Length: t.Length, Rate: trialRate, Dir: dir, Say: func(string, ...any) {}}
	cfg.Faults, cfg.Disaster = faults, nemesis.Disaster(t.Disaster)
	for _, kind := range t.Workloads {
		cfg.Workloads = append(cfg.Workloads, history.Kind(kind))
	}
	o, err := Run(ctx, a, cfg)
	return mutants.Ran{Judgement: o.Judgement, History: o.History}, errors.Join(err, a.Close())
}
