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

	"github.com/triagemq/triagemq/testing/suites"
)

// narrowingVariable matches the variables with which a user can shorten a suite, or make it test
// another server. A recorded run does not inherit them. MAKEFLAGS would pass them on to make.
var narrowingVariable = regexp.MustCompile(`^(SUITE|ONLY|CHAOS|AGAINST|UPDATE|HOURS|PODS|MAKEFLAGS|RAPID_\w+|` +
	`TRIAGEMQ_(TEST_BINARY|TEST_SEEDS?|MEMORY_SECONDS|RANDOM_\w+|SIM_\w+))=`)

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
		res, err := r.runRecorded(s, rec, commit, filepath.Join(dir, s.Name+".log"))
		if err != nil {
			res.Failures = append(res.Failures, failure{What: err.Error(), Repeat: "make nightly ONLY=" + s.Name})
		}
		results = append(results, res)
	}
	return errors.Join(summarize(r.out, results), errors.Join(errs...))
}

// runRecorded runs or resumes a suite. Its log holds all runs at the same commit.
func (r *runner) runRecorded(s suites.Suite, rec *record, commit, logFile string) (result, error) {
	mode := os.O_TRUNC
	if rec.Commit == commit {
		mode = os.O_APPEND
	}
	log, err := os.OpenFile(logFile, os.O_WRONLY|os.O_CREATE|mode, 0o644)
	if err != nil {
		return result{Suite: s.Name}, err
	}
	defer log.Close()
	if err := rec.begin(commit, s.FreshSeed); err != nil {
		return result{Suite: s.Name}, err
	}
	logged := *r
	logged.out = io.MultiWriter(r.out, log)
	logged.env = slices.DeleteFunc(slices.Clone(r.env), narrowingVariable.MatchString)
	// With TRIAGEMQ_TEST_SERVERS, a test fails instead of skipping if a program is missing.
	logged.env = append(logged.env, "RAPID_SEED=1", "TRIAGEMQ_TEST_SERVERS=all")
	res := logged.run(s, options{seed: rec.Seed, progress: rec})
	return res, rec.end(res)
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
	if rec.State != statePassed && rec.LastPassed != "" {
		text += fmt.Sprintf(", last passed at %.8s", rec.LastPassed)
	}
	for _, test := range rec.SkippedTests {
		text += "\n    skipped " + test
	}
	return text
}
