// Package seeds selects the seeds of randomized tests. By default, a test starts at a fixed seed,
// so that a commit passes or fails in the same way every time. Two environment variables change
// what runs:
//
//   - TRIAGEMQ_TEST_SEED=N makes every test start at the seed N, which must be positive and below
//     2^31. Tests that use rapid take their seed from RAPID_SEED instead.
//   - TRIAGEMQ_TEST_SEEDS=all makes slow tests run all their seeds instead of the first few.
//
// The name of such a slow test must end in "OverSeeds", so that this command runs all further
// seeds:
//
//	TRIAGEMQ_TEST_SEEDS=all go test -run 'OverSeeds$' PACKAGES
//
// The variables are read while a test runs, so the test cache of the go command notices them.
package seeds

import (
	"flag"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	firstVariable = "TRIAGEMQ_TEST_SEED"
	countVariable = "TRIAGEMQ_TEST_SEEDS"
	nameSuffix    = "OverSeeds"
)

// First returns the seed at which a test starts. That is TRIAGEMQ_TEST_SEED if it is set and the
// command line has none of the named flags, and otherwise fixed. First logs how to repeat the test.
func First(t testing.TB, fixed uint64, flags ...string) uint64 {
	t.Helper()
	t.Logf("to repeat this test, run this in its directory, with the same build tags: %s", repeatCommand(t))
	text := os.Getenv(firstVariable)
	if text == "" || anyGiven(flags...) {
		return fixed
	}
	seed, err := strconv.ParseUint(text, 10, 31)
	if err != nil || seed == 0 {
		t.Fatalf("%s is %q, but must be a positive integer below 2^31", firstVariable, text)
	}
	return seed
}

// Range returns count consecutive seeds, starting at First(t, 0).
func Range(t testing.TB, count uint64) iter.Seq[uint64] {
	t.Helper()
	first := First(t, 0)
	return func(yield func(uint64) bool) {
		for i := range count {
			if !yield(first + i) {
				return
			}
		}
	}
}

// All reports whether a slow test should run all its seeds. It fails a test whose name does not end
// in "OverSeeds", because nothing would run its further seeds.
func All(t testing.TB) bool {
	t.Helper()
	if name := topLevelName(t); !strings.HasSuffix(name, nameSuffix) {
		t.Fatalf("%s has further seeds, so its name must end in %s", name, nameSuffix)
	}
	text := os.Getenv(countVariable)
	if text != "" && text != "all" {
		t.Fatalf(`%s is %q, but must be "all" or empty`, countVariable, text)
	}
	return text == "all"
}

// Count returns the number of seeds that a slow test runs. That is all if All reports true or the
// command line has one of the named flags, and otherwise at most few.
func Count(t testing.TB, few, all uint64, flags ...string) uint64 {
	t.Helper()
	if All(t) || anyGiven(flags...) {
		return all
	}
	return min(few, all)
}

// Limit is like Count for a property of rapid, which has only one number of cases for all tests.
// The result does nothing once the first few cases have passed. After a failure it runs every case,
// so that rapid can reproduce and shrink it. -rapid.checks and RAPID_CHECKS remove the limit.
func Limit[T any](t testing.TB, few uint64, property func(T)) func(T) {
	t.Helper()
	if All(t) || anyGiven("rapid.checks") || os.Getenv("RAPID_CHECKS") != "" {
		return property
	}
	t.Logf("only the first %d cases run without %s=all", few, countVariable)
	var started, passed uint64
	return func(c T) {
		if started == few && passed == few {
			return
		}
		started++
		property(c)
		passed++
	}
}

// repeatCommand returns a command with the variables and the flags that select the test's cases.
func repeatCommand(t testing.TB) string {
	var words []string
	for _, name := range []string{firstVariable, countVariable} {
		if value := os.Getenv(name); value != "" {
			words = append(words, name+"="+value)
		}
	}
	words = append(words, fmt.Sprintf("go test -run '^%s$'", topLevelName(t)))
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "test.short" || !strings.HasPrefix(f.Name, "test.") {
			words = append(words, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	return strings.Join(words, " ")
}

func topLevelName(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return name
}

// anyGiven reports whether the command line has one of the named flags.
func anyGiven(names ...string) (given bool) {
	flag.Visit(func(f *flag.Flag) { given = given || slices.Contains(names, f.Name) })
	return given
}
