package main

import (
	"context"
	"encoding/binary"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestJobHas220Bytes(t *testing.T) {
	if size := len(`"n":12345,`) + len(jobArguments); size != 220 {
		t.Errorf("a job has %d bytes, want 220", size)
	}
}

func TestLedgerFindsMissingAndRepeatedJobs(t *testing.T) {
	const jobs, last = ledgerReadEntries + 2, ledgerReadEntries + 1
	ledger, err := createJobLedger(filepath.Join(t.TempDir(), "ledger"), jobs)
	if err != nil {
		t.Fatal(err)
	}
	defer ledger.file.Close()
	entries := slices.Repeat([]float64{7}, jobs)
	for _, step := range []struct {
		entry      float64
		isComplete bool
		fault      string
	}{
		{0, false, "job 4097 has not run"},
		{-1, true, "job 4097 has run more than once"},
		{5, true, ""},
	} {
		entries[last] = step.entry
		content, _ := binary.Append(nil, binary.NativeEndian, entries)
		if err := os.WriteFile(ledger.file.Name(), content, 0o600); err != nil {
			t.Fatal(err)
		}
		if isComplete, err := ledger.isComplete(); err != nil || isComplete != step.isComplete {
			t.Errorf("with the entry %g, isComplete() = %t, %v", step.entry, isComplete, err)
		}
		runs, err := ledger.runs()
		if step.fault != "" && (err == nil || err.Error() != step.fault) {
			t.Errorf("runs() returned the error %v, want %q", err, step.fault)
		}
		if step.fault == "" && (err != nil || runs[0] != step.entry) {
			t.Errorf("runs() failed, or did not sort the times: %v", err)
		}
	}
}

// slowStart has ten jobs. The first two are slow, and the others take half a second each.
func slowStart() jobOutcome {
	return jobOutcome{
		filledQueue: filledQueue{EnqueueMillis: []float64{90, 1, 2, 4, 9}, BareMillis: []float64{90, 1, 1, 3, 3}},
		runs:        []float64{1, 50, 100, 100.5, 101, 101.5, 102, 102.5, 103, 103.5},
		samples: []jobSample{
			{at: 60, residentBytes: 9},
			{at: 100.1, workerCPU: time.Second, serverCPU: time.Second, residentBytes: 5},
			{at: 102.1, workerCPU: 1004 * time.Millisecond, serverCPU: 1008 * time.Millisecond, residentBytes: 6},
			{at: 104, workerCPU: time.Hour, serverCPU: time.Hour, residentBytes: 7},
		},
	}
}

func TestJobFiguresLeaveOutTheWarmUp(t *testing.T) {
	o := slowStart()
	want := map[string]float64{jobRate: 2, enqueueTime: 3000, bareEnqueueTime: 2000, workerCPUTime: 1000, serverCPUTime: 2000}
	if got := o.figures(); !maps.Equal(got, want) {
		t.Errorf("figures() = %v, want %v", got, want)
	}
	if got := o.peakBytes(2); !slices.Equal(got, []int64{9, 7}) {
		t.Errorf("peakBytes(2) = %v, want [9 7]", got)
	}
	o.samples = o.samples[:2]
	if _, has := o.figures()[workerCPUTime]; has {
		t.Error("one sample has given a CPU time")
	}
}

func TestJobTableJudgesTheMedianRatio(t *testing.T) {
	table := jobTable{language: typeScriptJobs(), figures: map[jobCell]series{
		{"TriageMQ", jobRate}:         {0: 200, 1: 600, 2: 260},
		{"BullMQ", jobRate}:           {0: 100, 1: 200, 2: 100},
		{"TriageMQ", enqueueTime}:     {0: 140},
		{"TriageMQ", bareEnqueueTime}: {0: 100},
	}}
	for _, want := range []string{
		"| TriageMQ / BullMQ | 2.60 ×; 2.00 to 3.00 | At least 2.5: met |",
		"| TriageMQ / the bare transport in the same process | 1.40 × | At most 1.3: **missed** |",
	} {
		if !strings.Contains(table.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &table)
		}
	}
}

// fixedStore is a server whose state does not change.
type fixedStore struct {
	left   int64
	isKept bool
}

func (fixedStore) url() string                                     { return "" }
func (s fixedStore) unfinished(context.Context) (int64, error)     { return s.left, nil }
func (s fixedStore) hasKept(context.Context, string) (bool, error) { return s.isKept, nil }

func TestTrialChecksTheServer(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		if err := checkFinished(t.Context(), fixedStore{isKept: true}, "id", true); err != nil {
			t.Error(err)
		}
		for store, want := range map[fixedStore]string{
			{left: 1, isKept: true}: "still has 1 unfinished jobs",
			{}:                      "has kept the last job: false, want true",
		} {
			err := checkFinished(t.Context(), store, "id", true)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("checkFinished(%+v) = %v, want %q", store, err, want)
			}
		}
	})
}

func TestJobFlags(t *testing.T) {
	p, err := parseJobPlan(strings.Fields("-memory 5000 -languages python"))
	if err != nil {
		t.Fatal(err)
	}
	if l := p.languages[0]; l.jobs != 5000 || len(l.contenders) != 1 || !l.contenders[0].keeps {
		t.Errorf("-memory has chosen %+v", l)
	}
	for args, want := range map[string]string{
		"python":           "unexpected argument",
		"-rounds 0":        "-rounds must be at least 1",
		"-singles 99":      "-singles at least 100",
		"-python-jobs 999": "must be at least -singles",
		"-memory -1":       "must be at least -singles",
		"-languages ruby":  `-languages: unknown name "ruby"`,
		"-clients celery":  `-clients: unknown name "celery"`,
	} {
		_, err := parseJobPlan(strings.Fields(args))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gave the error %v, want %q", args, err, want)
		}
	}
}
