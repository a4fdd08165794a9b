package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// results are the raw figures of a run, and everything else that is needed to report them.
type results struct {
	conditions
	WarmUp    time.Duration `json:"warm_up_ns"`
	Duration  time.Duration `json:"duration_ns"`
	Placement string        `json:"placement"`
	Backlog   int           `json:"backlog,omitempty"` // the value of -backlog
	Brokers   []description `json:"brokers"`
	Disks     []disk        `json:"disks"`
	Samples   []sample      `json:"samples"`
}

// sample is one measurement.
type sample struct {
	Round    int     `json:"round"`
	Disk     string  `json:"disk"`
	Broker   int     `json:"broker"` // index into Brokers
	Workload string  `json:"workload"`
	Figures  figures `json:"figures"`
}

// conditions say when and where a run took place.
type conditions struct {
	Commit      string `json:"commit"`
	Date        string `json:"date"`
	Cores       int    `json:"cores"`
	LoadAverage string `json:"load_average"` // before the first round
}

func (c conditions) String() string {
	return fmt.Sprintf("Measured at commit %s on %s, on %d cores with an initial load average of %s.", c.Commit, c.Date, c.Cores, c.LoadAverage)
}

func currentConditions() conditions {
	commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		commit = []byte("unknown")
	}
	loads, _ := os.ReadFile("/proc/loadavg")
	load, _, _ := strings.Cut(string(loads), " ")
	return conditions{Commit: strings.TrimSpace(string(commit)), Date: time.Now().Format(time.DateOnly), Cores: runtime.NumCPU(), LoadAverage: load}
}

func newResults(p plan) *results {
	r := &results{conditions: currentConditions(), WarmUp: p.warmUp, Duration: p.duration, Placement: p.placement, Backlog: p.workloads[0].backlog, Disks: slices.Clone(p.disks)}
	for _, b := range p.brokers {
		r.Brokers = append(r.Brokers, b.describe())
	}
	return r
}

// save writes the results as JSON. It does nothing if the file name is empty.
func (r *results) save(file string) error {
	if file == "" {
		return nil
	}
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

func loadResults(file string) (*results, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var r results
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, fmt.Errorf("reading %s: %w", file, err)
	}
	if len(r.Samples) == 0 {
		return nil, fmt.Errorf("%s contains no measurements", file)
	}
	return &r, nil
}

// workloads returns the workloads that the results can contain.
func (r *results) workloads() []workload {
	if r.Backlog > 0 {
		return []workload{backlogOf(r.Backlog)}
	}
	return workloads
}

func (r *results) rounds() (n int) {
	for _, s := range r.Samples {
		n = max(n, s.Round+1)
	}
	return n
}

// broker returns the index of the first broker of a kind, or -1.
func (r *results) broker(kind string) int {
	return slices.IndexFunc(r.Brokers, func(b description) bool { return b.Kind == kind })
}

// series is one figure by round. It is empty if the figure was not measured.
type series map[int]float64

func (r *results) series(disk string, broker int, workload string, m measure) series {
	found := series{}
	for _, s := range r.Samples {
		if value, ok := s.Figures[m.key]; ok && s.Disk == disk && s.Broker == broker && s.Workload == workload {
			found[s.Round] = value
		}
	}
	return found
}

// over divides s by base, round by round. It omits the rounds in which base is missing or zero.
func (s series) over(base series) series {
	ratios := series{}
	for round, value := range s {
		if base[round] != 0 {
			ratios[round] = value / base[round]
		}
	}
	return ratios
}

func (s series) sorted() bench.Distribution[float64] {
	return bench.Sorted(slices.Collect(maps.Values(s)))
}

func (s series) median() float64 { return s.sorted().Median() }
