package suites

import (
	"go/build"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// GoTest describes one call of go test.
type GoTest struct {
	// Module is the directory of the Go module. It is empty for the main module.
	Module string
	// Packages and Except are patterns such as "fsm" and "fsm/...", separated by spaces. They are
	// relative to the root of the repository, and "..." matches every package of the module.
	// Packages start in the order of their patterns, so list the slowest first.
	Packages, Except string

	Tag   string // a build tag
	Race  bool
	Short bool
	// Run and Skip are regular expressions for the names of top-level tests.
	Run, Skip string
	// Subtests is a regular expression that limits the selected tests to some of their subtests.
	Subtests string

	Timeout time.Duration // for each package
	Flags   []string      // further flags, which must not select tests
	Env     []string
	// CountSubtests makes the summary count subtests like top-level tests.
	CountSubtests bool
	// Cached lets go test reuse the result of a package whose inputs have not changed.
	Cached bool
	// Resume lets make nightly omit the tests that have passed. It requires a single package,
	// prints the output as it arrives, and makes a skipped top-level test a failure. Checks in
	// TestMain, such as goleak, do not cover the omitted tests.
	Resume Depth
}

// Depth says which passed tests make nightly omits when it resumes a suite.
type Depth int

// ByTest omits passed top-level tests, and BySubtest omits their passed subtests.
const (
	ByTest    Depth = 1
	BySubtest Depth = 2
)

// Selects reports whether the call runs at least a part of the test on the platform of ctx.
func (g GoTest) Selects(ctx build.Context, t Test) bool {
	if t.Module != g.Module || !matchesPackage(g.Packages, t.Dir) || matchesPackage(g.Except, t.Dir) {
		return false
	}
	if !regexp.MustCompile(g.Run).MatchString(t.Name) {
		return false
	}
	if g.Skip != "" && regexp.MustCompile(g.Skip).MatchString(t.Name) {
		return false
	}
	ctx.CgoEnabled = g.Race
	ctx.BuildTags = []string{g.Tag}
	if g.Race {
		ctx.BuildTags = append(ctx.BuildTags, "race")
	}
	isBuilt, err := ctx.MatchFile(filepath.Split(t.Path))
	return isBuilt || err != nil // go test reports a file that it cannot read
}

// Covers reports whether the call runs the whole test on the platform of CI.
func (g GoTest) Covers(t Test) bool {
	ctx := build.Default
	ctx.GOOS, ctx.GOARCH = "linux", "amd64"
	return !g.Short && g.Subtests == "" && g.Selects(ctx, t)
}

// Rank returns the position of the first pattern in Packages that matches a package, or -1.
func (g GoTest) Rank(dir string) int { return firstMatch(g.Packages, dir) }

func matchesPackage(patterns, dir string) bool { return firstMatch(patterns, dir) >= 0 }

func firstMatch(patterns, dir string) int {
	return slices.IndexFunc(strings.Fields(patterns), func(pattern string) bool {
		prefix, isTree := strings.CutSuffix(pattern, "...")
		return pattern == dir || isTree && strings.HasPrefix(dir+"/", prefix)
	})
}
