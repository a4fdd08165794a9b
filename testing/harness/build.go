package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Build compiles the triagemq command into dir and returns the binary's path.
func Build(dir string, flags ...string) (string, error) { return buildIn(".", dir, nil, flags...) }

// BuildCommit compiles the triagemq command at a commit of this repository into dir, and returns
// the binary's path. It also unpacks the commit's source below dir.
func BuildCommit(dir, commit string) (string, error) {
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("finding the repository: %w", err)
	}
	source, archive := filepath.Join(dir, "source"), filepath.Join(dir, "source.tar")
	if err := os.Mkdir(source, 0o700); err != nil {
		return "", err
	}
	for _, command := range [][]string{
		{"git", "-C", strings.TrimSpace(string(root)), "archive", "--format=tar", "--output", archive, commit}, {"tar", "-xf", archive, "-C", source},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("unpacking %s: %w\n%s", commit, err, out)
		}
	}
	// These are the settings of a release. With -trimpath, the build cache is also valid for a
	// later copy of the source in another directory.
	return buildIn(source, dir, []string{"CGO_ENABLED=0"}, "-trimpath")
}

func buildIn(source, dir string, env []string, flags ...string) (string, error) {
	bin := filepath.Join(dir, "triagemq")
	args := append([]string{"build", "-ldflags=-w", "-o", bin}, flags...)
	cmd := exec.Command("go", append(args, "github.com/triagemq/triagemq/cmd/triagemq")...)
	cmd.Dir, cmd.Env = source, append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return bin, nil
}

// binaryDir holds the directory that binary has created, or nil if no test has needed the server.
var binaryDir atomic.Pointer[string]

// binary builds the triagemq command once for all tests of a process. Binary returns the result.
var binary = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "triagemq-bin-")
	if err != nil {
		return "", err
	}
	binaryDir.Store(&dir)
	source, err := rootModuleDir()
	if err != nil {
		return "", err
	}
	if err := readSources(source); err != nil {
		return "", err
	}
	return buildIn(source, dir, nil)
})

// rootModuleDir returns the directory of the server's module. A test in another module cannot build
// the server in its own directory, because its go.mod lacks the server's dependencies.
func rootModuleDir() (string, error) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/triagemq/triagemq").Output()
	if err != nil {
		return "", fmt.Errorf("go list: %w", err)
	}
	return strings.TrimSpace(string(dir)), nil
}

// readSources reads the directories that the binary is built from. The go command reuses a cached
// test result only if the files that the test read are unchanged. It does not track the inputs of a
// program that a test builds.
func readSources(source string) error {
	list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{if .Main}}{{$.Dir}}{{end}}{{end}}", "github.com/triagemq/triagemq/cmd/triagemq")
	list.Dir = source
	dirs, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	for dir := range strings.SplitSeq(strings.TrimSpace(string(dirs)), "\n") {
		if _, err := os.ReadDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// Binary returns the path of the triagemq binary for tests, and builds it on first use. If
// TRIAGEMQ_TEST_BINARY is set, it names a prebuilt binary to use instead.
func Binary(t testing.TB) string {
	t.Helper()
	if b := os.Getenv("TRIAGEMQ_TEST_BINARY"); b != "" {
		return b
	}
	b, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// RemoveBinary deletes the binary that Binary built. Call it at the end of TestMain.
func RemoveBinary() {
	if dir := binaryDir.Load(); dir != nil {
		os.RemoveAll(*dir)
	}
}

// Start opens a cluster for a test, waits until it is ready, and closes it when the test ends. If
// the test fails, the last lines of each node's log are printed.
func Start(t testing.TB, nodes int, args ...string) *Cluster {
	t.Helper()
	return StartConfig(t, Config{Nodes: nodes, Args: args})
}

// StartBinary is like Start, but runs the given binary.
func StartBinary(t testing.TB, binary string, nodes int, args ...string) *Cluster {
	t.Helper()
	return StartConfig(t, Config{Binary: binary, Nodes: nodes, Args: args})
}

// StartConfig is like Start, but takes a Config. It fills in Binary and Dir if they are empty. It
// also waits until any standbys have caught up.
func StartConfig(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.Binary == "" {
		cfg.Binary = Binary(t)
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("the end of %s's log:\n%s", n.Name, n.LogTail(40))
			}
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if cfg.Standbys > 0 {
		err = c.AwaitSites(ctx, East)
	} else {
		err = c.AwaitReady(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}
