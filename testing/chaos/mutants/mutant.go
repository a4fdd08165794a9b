package mutants

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Mutant describes a build of triagemq with one deliberate bug, and the run that catches the bug.
type Mutant struct {
	Name  string // lowercase letters and hyphens
	About string // one-line description of the bug
	Bug   []Edit

	// Stage holds edits that are not bugs, but trigger the bug more often, such as frequent
	// snapshots. They also apply to the control.
	Stage []Edit

	Trial Trial
}

// Edit replaces a text that occurs exactly once in a file.
type Edit struct {
	File     string // relative to the repository root, with slashes
	Old, New string
}

// Trial describes a run that a mutant fails and its control passes.
type Trial struct {
	Workloads []string      // kinds of workloads, which run concurrently
	Faults    []string      // names of the faults to inject; may be empty
	Seed      uint64        // for the fault schedule and the clients
	Length    time.Duration // long enough to catch the mutant almost every time
	Checkers  []string      // one of these must find an anomaly
	Anomaly   string        // the kind that it must find; empty for any
	Needs     Needs
	Short     bool // part of make test-long

	Standbys int    // number of nodes in a standby site; may be 0
	Disaster string // replaces Faults; see nemesis.Disaster

	Test Test // replaces the run if that would rarely trigger the bug
}

// Test names a test of the product that fails with the bug.
type Test struct{ Package, Name string }

// Needs describes the privileged setup that a trial requires.
type Needs string

// These are the possible requirements of a trial.
const (
	Loopback Needs = ""
	Networks Needs = "network namespaces" // root and iproute2
	Disks    Needs = "disks of its own"   // root and /dev/fuse
)

// All returns all mutants.
func All() []Mutant {
	return slices.Concat(
		outcomeMutants(), moveMutants(), schedulingMutants(), sqsMutants(), streamMutants(), recordMutants(),
		kafkaMutants(), replicaMutants(), nodeMutants(), consensusMutants(), diskMutants(), siteMutants(),
		voterMutants(), stallMutants(), cancelMutants(), batchMutants(), transactionMutants(), compactionMutants(),
		resumeMutants(),
	)
}

// Find returns a mutant by name.
func Find(name string) (Mutant, error) {
	all := All()
	if i := slices.IndexFunc(all, func(m Mutant) bool { return m.Name == name }); i >= 0 {
		return all[i], nil
	}
	return Mutant{}, fmt.Errorf("mutants: unknown mutant %q", name)
}

// Control returns the mutant without its bug. Its trial must find no anomaly.
func (m Mutant) Control() Mutant {
	m.Name, m.About, m.Bug = m.Name+"-control", "no bug", nil
	return m
}

func (m Mutant) edits() []Edit { return slices.Concat(m.Stage, m.Bug) }

// sources returns the edited text of each file that the mutant changes, by path relative to root.
func (m Mutant) sources(root string) (map[string]string, error) {
	texts := map[string]string{}
	for _, e := range m.edits() {
		text, read := texts[e.File]
		if !read {
			content, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(e.File)))
			if err != nil {
				return nil, fmt.Errorf("mutants: %s: %w", m.Name, err)
			}
			text = string(content)
		}
		text, err := e.apply(text)
		if err != nil {
			return nil, fmt.Errorf("mutants: %s: %w", m.Name, err)
		}
		texts[e.File] = text
	}
	return texts, nil
}

func (e Edit) apply(text string) (string, error) {
	if n := strings.Count(text, e.Old); n != 1 || e.Old == e.New {
		return "", fmt.Errorf("%s contains the text to replace %d times; it must occur once and differ from its replacement:\n%s", e.File, n, e.Old)
	}
	return strings.Replace(text, e.Old, e.New, 1), nil
}
