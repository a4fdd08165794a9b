package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A shared machine's speed changes by a fifth from one second to the next. The clusters of all
// builds therefore run at the same time, and the load moves between them in short turns. Turns on
// one cluster are not independent, because they share its processes and files. So the statistics
// use one figure per round, and each round has new clusters.
const (
	turnsPerRound = 6 // per build: three nodes, each with both orders of the builds
	roundsMin     = 5 // fewer rounds can agree by chance
)

// comparePlan says what the command "peers compare" measures.
type comparePlan struct {
	builds    []triageMQ // the first one is the base
	scenarios []scenario
	precision float64 // as a fraction
	roundsMax int
	turn      time.Duration
}

func parseComparePlan(args []string) (p comparePlan, err error) {
	var list strings.Builder
	for _, s := range scenarios() {
		fmt.Fprintf(&list, "\n  %-16s %s", s.id, s.name)
	}
	fs := flag.NewFlagSet("peers compare", flag.ContinueOnError)
	addVariantFlag(fs, &p.builds)
	only := fs.String("scenarios", "", "comma-separated `list` of the scenarios to run (default all):"+list.String())
	percent := fs.Float64("precision", 5, "end a scenario when each 95% confidence interval is within this `percentage` of its ratio")
	fs.IntVar(&p.roundsMax, "rounds", 15, "largest `number` of rounds for a scenario")
	fs.DurationVar(&p.turn, "turn", 400*time.Millisecond, "how long a build is measured at a time; full loads take three times as long")
	if err := fs.Parse(args); err != nil {
		return p, err
	}
	p.precision = *percent / 100
	switch {
	case fs.NArg() > 0:
		return p, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case len(p.builds) < 2:
		return p, errors.New("give -variant at least twice, starting with the base")
	case p.roundsMax < 2:
		return p, errors.New("-rounds must be at least 2")
	case !(p.precision > 0):
		return p, errors.New("-precision must be positive")
	case p.turn < 100*time.Millisecond:
		return p, errors.New("-turn must be at least 100ms")
	}
	p.scenarios, err = choose("-scenarios", *only, scenarios(), func(s scenario) string { return s.id })
	return p, err
}

// runCompare compares builds with a base, and fails if one of them is worse in any scenario.
func runCompare(ctx context.Context, args []string) error {
	p, err := parseComparePlan(args)
	if err != nil {
		return err
	}
	if err := p.checkPrograms(ctx); err != nil {
		return err
	}
	progress("Running %d of %d scenarios, for up to %d rounds each.", len(p.scenarios), len(scenarios()), p.roundsMax)
	report := compareReport{comparePlan: p, conditions: currentConditions()}
	defer func() { fmt.Print("\n", report.text()) }() // A run that fails still shows its earlier results.
	for _, s := range p.scenarios {
		result, err := p.repeat(s, func(round int) ([]figures, error) { return p.runRound(ctx, s, round) })
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if err != nil {
			return err
		}
		report.results = append(report.results, result)
	}
	return report.regressions()
}

// checkPrograms fails now if a program is missing, so that a long run does not fail halfway.
func (p comparePlan) checkPrograms(ctx context.Context) error {
	for _, build := range p.builds {
		if err := build.install(ctx); err != nil {
			return err
		}
	}
	for _, s := range p.scenarios {
		if wrapper := s.disk.command(); len(wrapper) > 0 {
			if _, err := exec.LookPath(wrapper[0]); err != nil {
				return fmt.Errorf("the scenario %s needs a program: %w", s.id, err)
			}
		}
	}
	return nil
}

// repeat runs rounds until every ratio of the scenario is precise and has a verdict, or no round is
// left. Ending as soon as a difference is significant would find differences between identical
// builds.
func (p comparePlan) repeat(s scenario, runRound func(round int) ([]figures, error)) (scenarioResult, error) {
	result := scenarioResult{scenario: s}
	for round := range p.roundsMax {
		if round >= roundsMin && p.isSettled(result) {
			break
		}
		byBuild, err := runRound(round)
		if err != nil {
			return result, fmt.Errorf("scenario %s: %w", s.id, err)
		}
		result.rounds = append(result.rounds, byBuild)
	}
	return result, nil
}

// runRound starts a cluster of each build, and returns the figures of each.
func (p comparePlan) runRound(ctx context.Context, s scenario, round int) (byBuild []figures, err error) {
	duration := p.turn
	if s.isFullLoad {
		duration *= 3 // A full load needs time to build up its queues.
	}
	dir, err := os.MkdirTemp("", "triagemq-builds-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	builds, err := copyBuilds(p.builds, dir)
	if err != nil {
		return nil, err
	}
	err = withClusters(ctx, builds, s, nil, func(clusters []triageMQNodes) error {
		syscall.Sync() // Earlier writes must not reach the disk during the measurement.
		byBuild, err = p.takeTurns(s, round, func(build, node int) (figures, error) {
			return s.run(ctx, turn{clusters[build], node, duration / 3, duration})
		})
		return err
	})
	shown := workload{measures: []measure{confirm50, confirm99, delivery50, confirmed, acked, busyRate, inequality, cpuTime}}
	for build, f := range byBuild {
		progress("%s, round %d, %s: %s", s.id, round+1, p.builds[build].label, shown.summary(f))
	}
	return byBuild, err
}

// copyBuilds copies each build's program into dir, and returns builds that run the copies. Two
// files with the same bytes can differ in speed by several percent. If all rounds used the same
// files, that would look like a significant difference between the builds.
func copyBuilds(builds []triageMQ, dir string) (copies []triageMQ, err error) {
	for k, build := range builds {
		path, err := exec.LookPath(build.binary)
		if err != nil {
			return nil, err
		}
		program, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		build.binary = filepath.Join(dir, fmt.Sprintf("triagemq-%d", k))
		if err := os.WriteFile(build.binary, program, 0o700); err != nil {
			return nil, err
		}
		copies = append(copies, build)
	}
	return copies, nil
}

// withClusters is like withCluster, for several builds at once. Callers pass nil for started, which
// collects the clusters during the recursion.
func withClusters(ctx context.Context, builds []triageMQ, s scenario, started []triageMQNodes, use func([]triageMQNodes) error) error {
	if len(started) == len(builds) {
		return use(started)
	}
	build := builds[len(started)]
	build.kafka = s.kafka
	return withCluster(ctx, build, s.disk, func(c cluster, _ string) error {
		if err := c.(triageMQNodes).logInToAll(); err != nil {
			return err
		}
		return withClusters(ctx, builds, s, append(started, c.(triageMQNodes)), use)
	})
}

// takeTurns measures the builds in turn, and reverses their order each time. It returns the
// geometric means of each build's figures.
func (p comparePlan) takeTurns(s scenario, round int, measure func(build, node int) (figures, error)) ([]figures, error) {
	var order []int
	for k := range p.builds {
		order = append(order, (k+round)%len(p.builds))
	}
	means := make([]figures, len(p.builds))
	for node := range turnsPerRound {
		for _, build := range order {
			f, err := measure(build, node)
			if err == nil {
				err = errors.Join(s.checkPositive(f), s.disk.checkDelayed(f))
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", p.builds[build].label, err)
			}
			if means[build] == nil {
				means[build] = figures{}
			}
			for key, value := range f {
				if _, ok := means[build][key]; !ok {
					means[build][key] = 1
				}
				means[build][key] *= math.Pow(value, 1.0/turnsPerRound)
			}
		}
		slices.Reverse(order)
	}
	return means, nil
}
