package mutants

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Mutant is a triagemq with one bug in it, and the run that catches it.
type Mutant struct {
	Name  string // of lower-case letters and hyphens
	About string // the bug, in one line
	Bug   []Edit

	// Stage is what is no bug and has the moment of the bug come often: snapshots after some KiB, a first write that takes long. The control, in which the bug
	// is not, has it too.
	Stage []Edit

	Trial Trial
}

// Edit replaces a text that a file has exactly once.
type Edit struct {
	File     string // from the root of the repository, with slashes
	Old, New string
}

// Trial is a run that a mutant fails, and its control passes.
type Trial struct {
	Workloads []string      // kinds, to run side by side
	Faults    []string      // names, to draw from; none: nothing is broken
	Seed      uint64        // of the faults, and of what clients draw
	Length    time.Duration // in which it is caught with hardly an exception
	Checkers  []string      // one of these objects
	Needs     Needs
	Short     bool // make check hunts it

	Test Test // instead of all that, where a run would hardly ever meet the bug
}

// Test is a test of the product that fails with a bug.
type Test struct{ Package, Name string }

// Needs is what a trial takes beyond a user's rights.
type Needs string

// What trials need.
const (
	Loopback Needs = ""
	Networks Needs = "network namespaces" // root and iproute2
	Disks    Needs = "disks of its own"   // root and loop devices
)

// All are the mutants that there are.
func All() []Mutant {
	return slices.Concat(ofOutcomes(), ofMoves(), ofReplicas(), ofNodes(), ofConsensus(), ofDisks())
}

// Find returns a mutant by name.
func Find(name string) (Mutant, error) {
	all := All()
	if i := slices.IndexFunc(all, func(m Mutant) bool { return m.Name == name }); i >= 0 {
		return all[i], nil
	}
	return Mutant{}, fmt.Errorf("mutants: there is no %q", name)
}

// Control is the mutant without its bug. Its trial must find nothing.
func (m Mutant) Control() Mutant {
	m.Name, m.About, m.Bug = m.Name+"-control", "no bug", nil
	return m
}

// sources are the files that the mutant changes, as it has them, by name from the root.
func (m Mutant) sources(root string) (map[string]string, error) {
	texts := map[string]string{}
	for _, e := range slices.Concat(m.Stage, m.Bug) {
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
		return "", fmt.Errorf("%s has the text to change %d times, not once, or it stays as it is:\n%s", e.File, n, e.Old)
	}
	return strings.Replace(text, e.Old, e.New, 1), nil
}
