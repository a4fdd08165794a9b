package main

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// twoBuilds returns a plan with the default settings.
func twoBuilds(t *testing.T) comparePlan {
	p, err := parseComparePlan([]string{"-variant", "base=a", "-variant", "new=b"})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// simulate runs a plan on a model that multiplies each figure of the second build by factor.
// The machine's speed changes between rounds, and each measurement has the given relative noise.
func simulate(t *testing.T, p comparePlan, random *rand.Rand, factor, noise float64) compareReport {
	report := compareReport{comparePlan: p}
	for _, s := range p.scenarios {
		result, err := p.repeat(s, func(round int) ([]figures, error) {
			base, changed := figures{}, figures{}
			for _, m := range s.measures {
				speed := float64(100 + round%5*50)
				base[m.key] = speed * math.Exp(noise*random.NormFloat64())
				changed[m.key] = speed * math.Exp(noise*random.NormFloat64()) * factor
			}
			return []figures{base, changed}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		report.results = append(report.results, result)
	}
	return report
}

func TestIdenticalBuildsRarelyDiffer(t *testing.T) {
	const runs = 200
	p, random := twoBuilds(t), rand.New(rand.NewPCG(1, 1))
	for _, noise := range []float64{0.01, 0.08, 0.3} {
		failed := 0
		for range runs {
			if simulate(t, p, random, 1, noise).regressions() != nil {
				failed++
			}
		}
		if failed > runs/20 {
			t.Errorf("with a noise of %v, %d of %d runs found a regression, want at most 5%%", noise, failed, runs)
		}
	}
}

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		factor, noise float64
		rate, latency verdict
	}{
		"equal":                         {1, 0.02, same, same},
		"higher by less than precision": {1.02, 0.001, same, same},
		"lower by less than precision":  {0.98, 0.001, same, same},
		"higher":                        {1.16, 0.01, better, worse},
		"lower":                         {0.86, 0.01, worse, better},
		"noisy":                         {1, 0.5, tooNoisy, tooNoisy},
		"noisy, but far apart":          {5, 0.5, better, worse},
	} {
		t.Run(name, func(t *testing.T) {
			report := simulate(t, twoBuilds(t), rand.New(rand.NewPCG(2, 2)), c.factor, c.noise)
			for _, row := range report.rows() {
				want := c.latency
				if row.measure.higherIsBetter {
					want = c.rate
				}
				if row.verdict != want {
					t.Errorf("%s of %s is %q, want %q", row.measure.key, row.result.id, row.verdict, want)
				}
			}
			if isWorse := c.rate == worse || c.latency == worse; (report.regressions() != nil) != isWorse {
				t.Errorf("regressions() = %v, want an error: %v", report.regressions(), isWorse)
			}
			if isNoisy := c.noise == 0.5; strings.Contains(report.text(), "The machine is too noisy") != isNoisy {
				t.Errorf("the report should blame the machine: %v\n%s", isNoisy, report.text())
			}
		})
	}
}

func TestIntervalOfARatio(t *testing.T) {
	// The logarithms to base 2 are 0, 1 and 2. Student's t for two degrees of freedom is 4.303.
	got := ratioOf([]float64{3, 10, 28}, []float64{3, 5, 7}).interval(0.95)
	if want := "2.00 (0.36 to 11.19)"; got.String() != want {
		t.Errorf("the interval is %v, want %s", got, want)
	}
}

func TestRoundsEndWhenTheRatioIsPrecise(t *testing.T) {
	p := twoBuilds(t)
	// The outlier is the second build's figure in the first round. All other figures are 1.
	for outlier, want := range map[float64]int{1: roundsMin, 1.2: 9, 100: p.roundsMax} {
		result, err := p.repeat(p.scenarios[0], func(round int) ([]figures, error) {
			if round == 0 {
				return []figures{{confirm50.key: 1}, {confirm50.key: outlier}}, nil
			}
			return []figures{{confirm50.key: 1}, {confirm50.key: 1}}, nil
		})
		if err != nil || len(result.rounds) != want {
			t.Errorf("with an outlier of %v, %d rounds ran with the error %v, want %d", outlier, len(result.rounds), err, want)
		}
	}
}

// After five rounds, the ratio is 1.09 and precise, but not yet significant among so many ratios.
func TestRoundsContinueWhileASlowdownIsUnproven(t *testing.T) {
	p := twoBuilds(t)
	result, err := p.repeat(p.scenarios[0], func(round int) ([]figures, error) {
		return []figures{{confirm50.key: 1}, {confirm50.key: []float64{1.06, 1.13}[round%2]}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if v, _ := p.verdict(result, 1, confirm50); v != worse || len(result.rounds) == roundsMin {
		t.Errorf("the verdict is %q after %d rounds, want %q after more than %d", v, len(result.rounds), worse, roundsMin)
	}
}

func TestTurnsAlternate(t *testing.T) {
	p := twoBuilds(t)
	for round, want := range []string{"a0 b0 b1 a1 a2 b2 b0 a0 a1 b1 b2 a2", "b0 a0 a1 b1 b2 a2 a0 b0 b1 a1 a2 b2"} {
		var turns []string
		means, err := p.takeTurns(p.scenarios[0], round, func(build, node int) (figures, error) {
			turns = append(turns, fmt.Sprint(p.builds[build].binary, node%3))
			return figures{confirm50.key: []float64{2, 4, 8}[node%3] * float64(build+1)}, nil
		})
		if got := strings.Join(turns, " "); err != nil || got != want {
			t.Fatalf("round %d had the turns %s and the error %v, want %s", round, got, err, want)
		}
		if got := number(means[0][confirm50.key]) + " " + number(means[1][confirm50.key]); got != "4.0 8.0" {
			t.Errorf("the means are %s, want 4.0 8.0", got)
		}
	}
}

func TestAFigureOfZeroKeepsItsMeanAtZero(t *testing.T) {
	p := twoBuilds(t)
	means, err := p.takeTurns(p.scenarios[0], 0, func(_, node int) (figures, error) {
		return figures{confirm50.key: 1, acked.key: float64(node)}, nil
	})
	if err != nil || means[0][acked.key] != 0 {
		t.Errorf("the means are %v with the error %v, want 0 acks per second", means, err)
	}
}

func TestFailedMeasurementEndsTheComparison(t *testing.T) {
	p := twoBuilds(t)
	for _, c := range []struct {
		figure float64
		err    error
		want   string
	}{
		{1, errors.New("a node exited"), "scenario sync: base: a node exited"},
		{0, nil, "confirm_p50_ms is 0"},
		{math.Inf(1), nil, "confirm_p50_ms is +Inf"},
	} {
		_, err := p.repeat(p.scenarios[0], func(round int) ([]figures, error) {
			return p.takeTurns(p.scenarios[0], round, func(int, int) (figures, error) { return figures{confirm50.key: c.figure}, c.err })
		})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("the error is %v, want %q", err, c.want)
		}
	}
}

func TestBadCompareFlags(t *testing.T) {
	const both = "-variant a=a -variant b=b "
	for args, want := range map[string]string{
		"-variant a=a":           "at least twice",
		both + "full":            `unexpected argument "full"`,
		both + "-rounds 1":       "-rounds must be at least 2",
		both + "-precision 0":    "-precision must be positive",
		both + "-turn 10ms":      "-turn must be at least 100ms",
		both + "-scenarios fulp": `unknown name "fulp"`,
	} {
		if _, err := parseComparePlan(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", args, err, want)
		}
	}
}

func TestMissingProgramIsReportedBeforeTheFirstScenario(t *testing.T) {
	t.Setenv("PATH", "")
	for binary, want := range map[string]string{"/bin/sh": "slow-sync4 needs a program", "/missing": `"/missing"`} {
		err := runCompare(t.Context(), []string{"-variant", "a=/bin/sh", "-variant", "b=" + binary, "-scenarios", "sync,slow-sync4"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s, the error is %v, want %q", binary, err, want)
		}
	}
}

func TestBuildsWithTheSameFileNameGetTheirOwnCopies(t *testing.T) {
	builds := []triageMQ{{label: "base"}, {label: "checkout"}}
	for k := range builds {
		builds[k].binary = filepath.Join(t.TempDir(), "triagemq")
		if err := os.WriteFile(builds[k].binary, []byte("#!/bin/sh\nprintf "+builds[k].label), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	copies, err := copyBuilds(builds, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for k, build := range builds {
		if err := os.Remove(build.binary); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(copies[k].binary).Output(); err != nil || string(out) != build.label {
			t.Errorf("the copy of %s printed %q and returned %v", build.label, out, err)
		}
	}
}
