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

// First returns the seed at which a test starts, and logs how to repeat the test.
// TRIAGEMQ_TEST_SEED replaces the fixed seed, unless the command line has one of the named flags.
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

// Count returns the number of seeds that a slow test runs. It returns fullCount if All reports true
// or the command line has one of the named flags. Otherwise it returns at most quickCount.
func Count(t testing.TB, quickCount, fullCount uint64, flags ...string) uint64 {
	t.Helper()
	if All(t) || anyGiven(flags...) {
		return fullCount
	}
	return min(quickCount, fullCount)
}

// Limit wraps a rapid property so that only its first few cases run, because rapid has no count for
// a single test. After a failure every case runs, so that rapid can reproduce and shrink it.
// TRIAGEMQ_TEST_SEEDS, -rapid.checks and RAPID_CHECKS remove the limit.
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
