package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Verdict compares a suite's results on TriageMQ with its results on RabbitMQ.
type Verdict struct {
	Ran          int       // tests that ran on TriageMQ or passed on RabbitMQ
	Ours, Theirs int       // tests that passed on TriageMQ and on RabbitMQ
	Failures     []Outcome // unlisted failures, and listed deviations that do not occur
}

// Judge compares TriageMQ's outcomes (ours) with RabbitMQ's (theirs). A test that also fails on
// RabbitMQ is not a failure, but a program that ends early always is. If theirs is nil, every test
// must pass.
func Judge(ours, theirs []Outcome, deviations Deviations) Verdict {
	var v Verdict
	here, there := byName(ours), byName(theirs)
	judged := map[string]bool{}
	for _, o := range slices.Concat(ours, theirs) {
		name := o.Name
		if judged[name] {
			continue
		}
		our, their := status(here, name), status(there, name)
		if theirs == nil {
			their = Passed
		}
		if our == Skipped && their != Passed {
			continue
		}
		judged[name] = true
		v.Ran++
		if our == Passed {
			v.Ours++
		}
		if their == Passed {
			v.Theirs++
		}
		excused := their == Failed && name != endOfProgram
		below, deviation := our != Passed && !excused, deviations[name]
		switch {
		case below && deviation == "":
			v.Failures = append(v.Failures, Outcome{name, Failed, failureText(here, name)})
		case !below && deviation != "":
			v.Failures = append(v.Failures, Outcome{name, Failed, fmt.Sprintf("is listed as a deviation (%s), but we are not below RabbitMQ", deviation)})
		}
	}
	for _, name := range deviations.Names() {
		if !judged[name] {
			v.Failures = append(v.Failures, Outcome{name, Failed, fmt.Sprintf("is listed as a deviation (%s), but no such test ran", deviations[name])})
		}
	}
	return v
}

func byName(outcomes []Outcome) map[string]Outcome {
	all := map[string]Outcome{}
	for _, o := range outcomes {
		all[o.Name] = o
	}
	return all
}

// status returns the status of a test. A missing test counts as skipped.
func status(all map[string]Outcome, name string) Status {
	if o, ok := all[name]; ok {
		return o.Status
	}
	return Skipped
}

// failureText returns the reason why a test did not pass.
func failureText(all map[string]Outcome, name string) string {
	switch o, ok := all[name]; {
	case !ok:
		return "did not run"
	case o.Status == Skipped:
		return "skipped: " + o.Text
	default:
		return o.Text
	}
}

// Remember stores a suite's outcomes on RabbitMQ in the cache.
func (c *Cache) Remember(suite string, outcomes []Outcome) error {
	dir, err := c.Folder("outcomes")
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(outcomes, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, suite+".json"), text, 0o644)
}

// Remembered returns the outcomes that Remember stored, or nil if there are none.
func (c *Cache) Remembered(suite string) (outcomes []Outcome, err error) {
	text, err := os.ReadFile(filepath.Join(c.Dir, "outcomes", suite+".json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return outcomes, json.Unmarshal(text, &outcomes)
}
