package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"text/tabwriter"

	"golang.org/x/sync/errgroup"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/mutants"
)

// mutantsHelp returns the help text of the mutants command, which lists all mutants. A mutant is a
// build of the broker with one deliberate bug. It escapes if its trial, a chaos run or a test, does
// not detect the bug.
func mutantsHelp() string {
	var text strings.Builder
	fmt.Fprintf(&text, `Builds triagemq with one deliberate bug (a mutant) at a time and shows which checker or test
catches it. A chaos run is then repeated without the bug, and that control run must pass.

Use this command after you change the checkers or the broker. It needs Go and must be run inside
the repository. If a mutant is not caught or a control run fails, the run's directory is kept.

Mutants (default: all):

`)
	t := tabwriter.NewWriter(&text, 0, 0, 3, ' ', 0)
	for _, m := range mutants.All() {
		about := m.About
		if m.Trial.Needs != mutants.Loopback {
			about += " (needs root)"
		}
		fmt.Fprintf(t, "  %s\t%s\n", m.Name, about)
	}
	t.Flush()
	return strings.TrimRight(text.String(), "\n")
}

// runMutants builds each mutant and runs the trial that should catch it, followed by a control run
// without the bug.
func runMutants(in *cli.Invocation) error {
	fs := in.Flags()
	seed := fs.Uint64("seed", 0, "random `seed` for the fault schedule (default: the seed chosen for each mutant)")
	short := fs.Bool("short", false, "run only the mutants that are caught within a minute and do not need root")
	control := fs.Bool("control", true, "repeat each run without the bug and require it to pass")
	parallel := fs.Int("parallel", 1, "`number` of mutants to check at the same time")
	words, err := in.Parse(fs, 0, 1000)
	if err != nil {
		return err
	}
	if *parallel < 1 {
		return exit.UsageErrorf("--parallel must be at least 1")
	}
	chosen, err := chooseMutants(words, *short)
	if err != nil {
		return err
	}
	check := mutantCheck{
		seed: *seed, control: *control, controls: &mutants.Controls{},
		results: log.New(in.Stdout, "", 0), progress: log.New(in.Stderr, "", 0),
	}
	escaped, err := check.runAll(in.Context, chosen, *parallel)
	if err != nil {
		return err
	}
	fmt.Fprintf(in.Stdout, "%d of %d mutants were caught\n", len(chosen)-escaped, len(chosen))
	if escaped > 0 {
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

func chooseMutants(names []string, short bool) (chosen []mutants.Mutant, err error) {
	for _, name := range names {
		m, err := mutants.Find(name)
		if err != nil {
			return nil, exit.UsageErrorf("%w; run triagemq-chaos mutants --help to list them", err)
		}
		chosen = append(chosen, m)
	}
	if len(names) > 0 {
		return chosen, nil
	}
	for _, m := range mutants.All() {
		if m.Trial.Short || !short {
			chosen = append(chosen, m)
		}
	}
	return chosen, nil
}

// mutantCheck holds the settings and the output of the mutants command.
type mutantCheck struct {
	seed              uint64
	control           bool
	controls          *mutants.Controls
	results, progress *log.Logger // safe for concurrent use
}

// runAll checks up to parallel mutants at a time, and returns how many escaped or failed their
// control run. Any other error stops all checks.
func (c mutantCheck) runAll(ctx context.Context, chosen []mutants.Mutant, parallel int) (int, error) {
	var escaped atomic.Int32
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(parallel)
	for _, m := range chosen {
		checks.Go(func() error {
			err := c.run(ctx, m)
			if errors.Is(err, mutants.ErrEscaped) || errors.Is(err, mutants.ErrFalseAlarm) {
				escaped.Add(1)
				c.results.Print(err)
				return nil
			}
			return err
		})
	}
	err := checks.Wait()
	return int(escaped.Load()), err
}

var errStopped = errors.New("stopped")

// run checks one mutant in a temporary directory.
func (c mutantCheck) run(ctx context.Context, m mutants.Mutant) error {
	if ctx.Err() != nil {
		return errStopped
	}
	dir, err := os.MkdirTemp("", "triagemq-mutant-")
	if err != nil {
		return err
	}
	err = c.runIn(ctx, dir, m)
	if ctx.Err() != nil {
		err = errStopped // the result of an interrupted run is meaningless
	}
	return keepFailed(dir, err)
}

// keepFailed removes dir, unless err means that the mutant escaped or its control run failed.
func keepFailed(dir string, err error) error {
	if errors.Is(err, mutants.ErrEscaped) || errors.Is(err, mutants.ErrFalseAlarm) {
		return fmt.Errorf("%w; the histories and reports are in %s", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func (c mutantCheck) runIn(ctx context.Context, dir string, m mutants.Mutant) error {
	if test := m.Trial.Test; test != (mutants.Test{}) {
		c.progress.Printf("%s: building the mutant and running %s", m.Name, test.Name)
	} else {
		c.progress.Printf("%s: building the mutant", m.Name)
	}
	try := c.trialRunner(dir, m.Name)
	caught, err := mutants.Hunt(ctx, m, dir, try)
	if err != nil {
		return err
	}
	c.results.Print(caught)
	if !c.control || m.Trial.Test != (mutants.Test{}) {
		return nil
	}
	c.progress.Printf("%s: checking the control (the build without the bug)", m.Name)
	return c.controls.Clear(ctx, m, dir, try)
}

// trialRunner returns a function that runs each trial of a mutant in a new subdirectory of dir.
func (c mutantCheck) trialRunner(dir, name string) mutants.Run {
	attempts := 0
	return func(ctx context.Context, binary string, t mutants.Trial) (mutants.Ran, error) {
		attempts++
		c.progress.Printf("%s: running for %v, then draining the queues", name, t.Length)
		return chaos.Try(ctx, binary, filepath.Join(dir, fmt.Sprint("run", attempts)), c.seed, t)
	}
}
