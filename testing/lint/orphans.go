package lint

import (
	"go/token"
	"path"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/testing/suites"
)

// Orphans reports the tests that neither CI nor make nightly runs in full, because no suite has
// their module, package, build tag and name.
func Orphans(t *Tree) []Finding {
	tests, err := suites.FindTests(t.Root)
	if err != nil {
		return []Finding{{Text: err.Error()}}
	}
	var calls []suites.GoTest
	for _, s := range slices.Concat(suites.CI(), suites.Nightly()) {
		calls = append(calls, s.Tests...)
	}
	var found []Finding
	for _, test := range tests {
		isCovered := slices.ContainsFunc(calls, func(call suites.GoTest) bool { return call.Covers(test) })
		if !isCovered {
			at := token.Position{Filename: path.Join(test.Dir, filepath.Base(test.Path)), Line: test.Line}
			found = append(found, Finding{at, "no suite runs " + test.Name + ": rename it, or change a suite in testing/suites"})
		}
	}
	return found
}
