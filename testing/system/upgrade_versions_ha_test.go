//go:build ha

package system

import (
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// earlierVersions lists the versions with which the current one must be able to share a cluster and
// a data directory. Remove a version only when it is no longer supported.
var earlierVersions = []earlierVersion{
	// This is the last version that did not gossip its feature level.
	versionAt("85765cad40f29c6534382403c326f29a2ad65011", 1, "supports up to 1"),
	versionAt("b05b7efe7b483fa08f2578574069cc710bd29115", 2, "knows levels up to 2"),
	versionAt("18d4f6fbd5cc5436d2c7cbc59955c3a5ec39c8ea", 3, "knows levels up to 3"),
	versionAt("1326220c980f1582bf05591ff0365757d6dd4f78", 4, "supports levels only up to 4"),
	versionAt("b76bb9eaa3b5d81d1674c96f2241fa1318e8d501", 5, "supports levels only up to 5"),
	versionAt("b5c5abb3e9b75d18c9a82491b454c642581209b4", 6, "supports levels only up to 6"),
}

// currentLevel is the highest feature level of the current version. It equals the level of the last
// release until a change adds a level.
const currentLevel = feature.LevelMax

// earlierVersion is a past version of the broker, which the tests build from its commit.
type earlierVersion struct {
	commit string
	level  uint32 // highest feature level that it supports
	tooOld string // part of its error message for a higher level
	build  func() (string, error)
	binary string // the result of build; set before a test gets the version
}

func versionAt(commit string, level uint32, tooOld string) earlierVersion {
	build := buildOnce(func(dir string) (string, error) { return harness.BuildCommit(dir, commit) })
	return earlierVersion{commit: commit, level: level, tooOld: tooOld, build: build}
}

// config configures a cluster of this version, with a Kafka port if level6Data needs one.
func (v earlierVersion) config(nodes int) harness.Config {
	return harness.Config{Binary: v.binary, Nodes: nodes, Kafka: v.level >= feature.Level6}
}

// withEarlier runs a test with each earlier version that supports the feature level.
func withEarlier(t *testing.T, level uint32, test func(*testing.T, earlierVersion)) {
	withEarlierBetween(t, level, currentLevel, test)
}

// withEarlierBetween runs a test with each earlier version whose level is in the inclusive range.
func withEarlierBetween(t *testing.T, lowest, highest uint32, test func(*testing.T, earlierVersion)) {
	for _, old := range earlierVersions {
		if old.level < lowest || old.level > highest {
			continue
		}
		t.Run(old.commit[:7], func(t *testing.T) {
			needCommit(t, old.commit)
			old.binary = must(old.build())(t)
			test(t, old)
		})
	}
}

// needCommit skips the test if the repository lacks a commit. If TRIAGEMQ_TEST_SERVERS is set, as
// it is in CI, it fails the test instead.
func needCommit(t *testing.T, commit string) {
	t.Helper()
	out, err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").CombinedOutput()
	if err == nil {
		return
	}
	stop := t.Skipf
	if os.Getenv("TRIAGEMQ_TEST_SERVERS") != "" {
		stop = t.Fatalf
	}
	stop("commit %s is missing; in a shallow clone, run git fetch --unshallow: %v\n%s", commit, err, out)
}

// nextBinary builds the current version with one more feature level.
var nextBinary = buildOnce(func(dir string) (string, error) {
	return harness.Build(dir, "-tags", "nextlevel")
})

// buildOnce returns a function that builds a binary below buildDir on its first call, and returns
// the same path on every call.
func buildOnce(build func(dir string) (string, error)) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		dir, err := os.MkdirTemp(buildDir, "")
		if err != nil {
			return "", err
		}
		return build(dir)
	})
}
