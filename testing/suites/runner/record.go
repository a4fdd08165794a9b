package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const resultsVariable = "TRIAGEMQ_TEST_RESULTS"

// These are the states of a record.
const (
	stateUnfinished = "unfinished"
	statePassed     = "passed"
	stateFailed     = "failed"
)

// record is the latest run of a nightly suite. Each suite has its own file, so that the results of
// several machines can be copied into one directory. A nil record has no tests and saves nothing.
type record struct {
	Commit       string              `json:"commit"`
	State        string              `json:"state"`
	Seed         uint64              `json:"seed,omitempty"`
	PassedTests  map[string][]string `json:"passed_tests,omitempty"` // by package
	SkippedTests []string            `json:"skipped_tests,omitempty"`
	// FailedRuns counts the failures at this commit, so that a later pass cannot hide them.
	FailedRuns int `json:"failed_runs,omitempty"`
	// LastPassed is the commit of the latest run that passed.
	LastPassed string `json:"last_passed,omitempty"`

	file          string
	currentCommit func() (string, error)
}

// resultsDir returns the directory of the records and logs, which all checkouts of a user share.
func resultsDir() (string, error) {
	if dir := os.Getenv(resultsVariable); dir != "" {
		return dir, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("set %s: %w", resultsVariable, err)
	}
	state := cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(home, ".local", "state"))
	return filepath.Join(state, "triagemq-nightly"), nil
}

// loadRecord reads the record of a suite. It is empty if the suite has never run.
func (r *runner) loadRecord(dir, suite string) (*record, error) {
	rec := &record{file: filepath.Join(dir, suite+".json"), currentCommit: r.cleanCommit}
	text, err := os.ReadFile(rec.file)
	if errors.Is(err, fs.ErrNotExist) {
		return rec, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, rec); err != nil {
		return nil, fmt.Errorf("%s is damaged, so delete it and run the suite again: %w", rec.file, err)
	}
	return rec, nil
}

// cleanCommit returns the commit of the checkout, or an error if the files differ from that commit.
func (r *runner) cleanCommit() (string, error) {
	changes, err := r.git("status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", fmt.Errorf("nightly results belong to a commit, but these changes are not committed:\n%s", changes)
	}
	return r.git("rev-parse", "HEAD")
}

func (r *record) passedAt(commit string) bool { return r.State == statePassed && r.Commit == commit }

// begin starts or resumes a run. A suite keeps its seed until it passes, even at a later commit,
// because a new seed could hide the failure.
func (r *record) begin(commit string, needsSeed bool) error {
	if r.State == statePassed {
		r.Seed = 0
	}
	if r.Seed == 0 && needsSeed {
		r.Seed = freshSeed()
	}
	if r.Commit != commit {
		r.PassedTests, r.FailedRuns = nil, 0
	}
	if r.PassedTests == nil {
		r.PassedTests = map[string][]string{}
	}
	r.Commit, r.State = commit, stateUnfinished
	if err := r.checkCommit(); err != nil {
		return err
	}
	return r.save()
}

// end records the result of the run.
func (r *record) end(res result) error {
	r.State, r.SkippedTests = stateFailed, res.Skipped
	if !res.passed() {
		r.FailedRuns++
		return r.save()
	}
	if err := r.checkCommit(); err != nil {
		return err
	}
	r.State, r.LastPassed, r.PassedTests = statePassed, r.Commit, nil
	return r.save()
}

func (r *record) passedTests(pkg string) []string {
	if r == nil {
		return nil
	}
	return r.PassedTests[pkg]
}

func (r *record) addTest(pkg, test string) error {
	if r == nil {
		return nil
	}
	if err := r.checkCommit(); err != nil {
		return err
	}
	r.PassedTests[pkg] = append(r.PassedTests[pkg], test)
	return r.save()
}

func (r *record) forgetTests(pkg string) error {
	if r == nil {
		return nil
	}
	delete(r.PassedTests, pkg)
	return r.save()
}

// checkCommit returns an error if the checkout has changed since the run began.
func (r *record) checkCommit() error {
	commit, err := r.currentCommit()
	if err != nil {
		return err
	}
	if commit != r.Commit {
		return fmt.Errorf("the checkout moved from %.8s to %.8s during the run, so the result is not recorded", r.Commit, commit)
	}
	return nil
}

// save replaces the file atomically, because the run can be killed at any time.
func (r *record) save() error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	temporary := fmt.Sprintf("%s.%d.tmp", r.file, os.Getpid())
	if err := os.WriteFile(temporary, append(text, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(temporary, r.file)
}
