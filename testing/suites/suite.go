// Package suites lists every check of this repository, and says whether CI or make nightly runs it.
//
// The runner behind the Makefile's test targets reads these lists. So does the lint rule that finds
// tests outside all suites.
//
// Start with ci.go and nightly.go. This package starts no process and no goroutine.
package suites

import (
	"fmt"
	"slices"
	"strings"
)

// Suite is a set of checks that passes or fails as a whole.
//
// Its commands are bash command lines that run in the root of the repository. They, and the flags
// and variables of its tests, can use $PWD for that directory and $SEED for the seed.
type Suite struct {
	Name  string
	Group string // a name that selects several suites

	// NeedsRoot makes the suite fail without root, and also if a top-level test skips.
	NeedsRoot bool
	// NeedsServer builds the programs in cmd into bin/test, and passes the server to the tests.
	// Otherwise, each package that starts a cluster would link its own.
	NeedsServer bool
	// FreshSeed gives the randomized tests a new seed for each run.
	FreshSeed bool

	Setup    string   // a command that must succeed before anything else runs
	Tests    []GoTest // all run, even if one fails
	Commands []string // all run after the tests, even if one fails
}

// All returns the suites of make quick, CI and make nightly.
func All() []Suite { return slices.Concat([]Suite{quick()}, CI(), Nightly()) }

// Select returns the suites that are listed in include but not in exclude, in their original order.
// Both hold names of suites or groups. An empty include selects every suite.
func Select(all []Suite, include, exclude []string) ([]Suite, error) {
	for _, name := range slices.Concat(include, exclude) {
		isKnown := slices.ContainsFunc(all, func(s Suite) bool { return s.isAmong(name) })
		if !isKnown {
			return nil, fmt.Errorf("unknown suite or group %q; the names are %s", name, names(all))
		}
	}
	var chosen []Suite
	for _, s := range all {
		isWanted := len(include) == 0 || s.isAmong(include...)
		if isWanted && !s.isAmong(exclude...) {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no suite is left after skipping %s", strings.Join(exclude, ", "))
	}
	return chosen, nil
}

func (s Suite) isAmong(names ...string) bool {
	return slices.Contains(names, s.Name) || slices.Contains(names, s.Group)
}

func names(all []Suite) string {
	var list []string
	for _, s := range all {
		list = append(list, s.Name, s.Group)
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), ", ")
}
