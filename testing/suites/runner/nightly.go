package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/triagemq/triagemq/testing/suites"
)

// narrowingVariable matches the variables with which a user can shorten a suite, or make it test
// another server. A recorded run does not inherit them. MAKEFLAGS would pass them on to make.
var narrowingVariable = regexp.MustCompile(`^(SUITE|ONLY|CHAOS|AGAINST|UPDATE|HOURS|PODS|MAKEFLAGS|RAPID_\w+|` +
	`TRIAGEMQ_(TEST_BINARY|TEST_SEEDS?|TEST_POWER_\w+|MEMORY_SECONDS|RANDOM_\w+|SIM_\w+))=`)

// nightly runs the suites that have not passed at the current commit, or all of them if again is
// set, and records their results.
func (r *runner) nightly(chosen []suites.Suite, again bool) error {
	commit, err := r.cleanCommit()
	if err != nil {
		return err
	}
	dir, err := resultsDir()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "Testing commit %.8s. The records and logs are in %s.\n", commit, dir)
	var results []result
	var errs []error
	for _, s := range chosen {
		rec, err := r.loadRecord(dir, s.Name)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if rec.passedAt(commit) && !again {
			fmt.Fprintf(r.out, "== %s has already passed at this commit\n", s.Name)
			continue
		}
		if again {
			rec.PassedTests = nil
		}
		res, err := r.runRecorded(s, rec, commit, filepath.Join(dir, s.Name+".log"))
		if err != nil {
			res.Suite = s.Name
			res.Failures = append(res.Failures, failure{What: err.Error(), Repeat: "make nightly ONLY=" + s.Name})
		}
		results = append(results, res)
	}
	return errors.Join(summarize(r.out, results), errors.Join(errs...))
}

// runRecorded runs or resumes a suite. Its log holds all runs at the same commit.
func (r *runner) runRecorded(s suites.Suite, rec *record, commit, logFile string) (result, error) {
	if s.NeedsRoot && !r.isRoot {
		return result{}, errNeedsRoot
	}
	log, err := openLog(logFile, rec.Commit == commit)
	if err != nil {
		return result{}, err
	}
	defer log.Close()
	if err := rec.begin(commit, s.FreshSeed); err != nil {
		return result{}, err
	}
	logged := *r
	logged.out = io.MultiWriter(r.out, log)
	logged.env = slices.DeleteFunc(slices.Clone(r.env), narrowingVariable.MatchString)
	logged.env = append(logged.env, "RAPID_SEED=1", requireServers)
	res := logged.run(s, options{seed: rec.Seed, progress: rec})
	return res, rec.end(res)
}

// openLog opens the log of a suite. It locks the file, so that two runs cannot overwrite each
// other's record.
func openLog(name string, keepContent bool) (*os.File, error) {
	log, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(log.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = errors.New("another process is running this suite")
	}
	if err == nil && !keepContent {
		err = log.Truncate(0)
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

// status prints the record of each suite, and returns an error unless all have passed at the
// current commit.
func (r *runner) status(all []suites.Suite) error {
	dir, err := resultsDir()
	if err != nil {
		return err
	}
	commit, dirtyErr := r.cleanCommit()
	var missing []string
	for _, s := range all {
		rec, err := r.loadRecord(dir, s.Name)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.out, "%-16s %s\n", s.Name, describe(rec))
		if !rec.passedAt(commit) {
			missing = append(missing, s.Name)
		}
	}
	if dirtyErr != nil {
		return dirtyErr
	}
	if len(missing) > 0 {
		return fmt.Errorf("run make nightly, because these suites have not passed at %.8s: %s", commit, strings.Join(missing, ", "))
	}
	return nil
}

func describe(rec *record) string {
	if rec.State == "" {
		return "has never run"
	}
	text := fmt.Sprintf("%s at %.8s", rec.State, rec.Commit)
	if rec.Seed != 0 {
		text += fmt.Sprintf(" with seed %d", rec.Seed)
	}
	if rec.FailedRuns > 0 {
		text += fmt.Sprintf(" (failed runs: %d)", rec.FailedRuns)
	}
	if rec.State != statePassed && rec.LastPassed != "" {
		text += fmt.Sprintf(", last passed at %.8s", rec.LastPassed)
	}
	for _, test := range rec.SkippedTests {
		text += "\n    skipped " + test
	}
	return text
}
