package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/suites"
)

const (
	serverVariable = "TRIAGEMQ_TEST_BINARY"
	// requireServers makes a test fail instead of skipping if a program is missing.
	requireServers = "TRIAGEMQ_TEST_SERVERS=all"

	exitInterrupted = 130
)

var errNeedsRoot = errors.New("this suite needs root")

// runner runs suites in one checkout.
type runner struct {
	root   string
	out    io.Writer
	env    []string // the environment of child processes
	isRoot bool
	tests  func() ([]suites.Test, error)
}

func newRunner(root string, out io.Writer) *runner {
	// With a fixed seed, a commit passes or fails in the same way every time. The race detector
	// would otherwise sleep for a second at every exit. The user's own values take precedence.
	defaults := []string{"RAPID_SEED=1", "GORACE=atexit_sleep_ms=0"}
	return &runner{
		root: root, out: out, env: append(defaults, os.Environ()...), isRoot: os.Geteuid() == 0,
		tests: sync.OnceValues(func() ([]suites.Test, error) { return suites.FindTests(root) }),
	}
}

// options change how a suite runs. The zero value runs all of it.
type options struct {
	dir, test string // limit the run to one package or one test
	seed      uint64
	verbose   bool
	flags     []string
	progress  *record // the passed tests of a nightly suite, or nil
}

func (o options) isPartial() bool { return o.dir != "" || o.test != "" }

// suiteRun is one run of one suite.
type suiteRun struct {
	*runner
	options
	suite    suites.Suite
	suiteEnv []string
	result   result
}

// run runs a suite to its end, whatever fails on the way.
func (r *runner) run(s suites.Suite, o options) result {
	if o.seed == 0 && s.FreshSeed {
		o.seed = freshSeed()
	}
	fmt.Fprintf(r.out, "== %s\n", s.Name)
	began := time.Now()
	run := &suiteRun{runner: r, options: o, suite: s, result: result{Suite: s.Name}}
	if run.prepare() {
		run.runChecks()
	}
	run.result.Elapsed = time.Since(began)
	fmt.Fprintf(r.out, "== %s\n", run.result.headline())
	return run.result
}

func freshSeed() uint64 { return 1 + rand.Uint64N(1<<30) }

// prepare provides what the suite needs, and reports whether it could.
func (s *suiteRun) prepare() bool {
	if s.suite.NeedsRoot && !s.isRoot {
		s.fail(errNeedsRoot.Error(), s.dir, s.test)
		return false
	}
	if s.seed != 0 {
		fmt.Fprintf(s.out, "The seed is %d.\n", s.seed)
		for _, name := range []string{"SEED", "RAPID_SEED", "TRIAGEMQ_TEST_SEED", "TRIAGEMQ_RANDOM_SEED"} {
			s.suiteEnv = append(s.suiteEnv, fmt.Sprintf("%s=%d", name, s.seed))
		}
	}
	// The go command links the programs again only if they are out of date.
	if s.suite.NeedsServer && !s.shell("go build -ldflags=-w -o bin/test/ ./cmd/...") {
		return false
	}
	return s.suite.Setup == "" || s.shell(s.suite.Setup)
}

func (s *suiteRun) runChecks() {
	for _, call := range s.suite.Tests {
		s.goTest(call)
	}
	if s.isPartial() {
		if len(s.result.Tests) == 0 && s.result.passed() {
			s.fail("the suite has no such test", s.dir, s.test)
		}
		return
	}
	for _, line := range s.suite.Commands {
		s.shell(line)
	}
}

// shell runs a command line, and reports whether it succeeded.
func (s *suiteRun) shell(line string) bool {
	fmt.Fprintf(s.out, "$ %s\n", line)
	err := s.execute(s.command(s.out, "bash", "-euo", "pipefail", "-c", line))
	if err != nil {
		s.fail(fmt.Sprintf("%s: %v", line, err), "", "")
	}
	return err == nil
}

func (s *suiteRun) command(out io.Writer, name string, args ...string) *exec.Cmd {
	var server []string
	if s.suite.NeedsServer {
		server = []string{serverVariable + "=" + filepath.Join(s.root, "bin", "test", "triagemq")}
	}
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.root, out, out
	cmd.Env = slices.Concat(server, s.env, s.suiteEnv) // the last value of a variable counts
	cmd.WaitDelay = time.Minute                        // a leaked process may hold the output open
	return cmd
}

// execute runs a child process. After Ctrl-C, which the child receives too, the program exits as
// soon as the child has. Until then it reads the child's output, because SIGPIPE would otherwise
// kill a chaos run that is removing its mounts and namespaces.
func (s *suiteRun) execute(cmd *exec.Cmd) error {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	err := cmd.Run()
	signal.Stop(interrupts)
	if len(interrupts) > 0 {
		os.Exit(exitInterrupted)
	}
	if state := cmd.ProcessState; state != nil {
		s.result.CPUTime += state.UserTime() + state.SystemTime()
	}
	return err
}

// fail records a failure, with a command that repeats the package and test in which it happened.
func (s *suiteRun) fail(what, dir, test string) {
	words := []string{".ci/suites", "run"}
	if slices.Contains(s.env, requireServers) {
		words = slices.Insert(words, 0, requireServers)
	}
	if s.seed != 0 {
		words = append(words, "-seed", fmt.Sprint(s.seed))
	}
	for _, option := range [][2]string{{"-flags", strings.Join(s.flags, " ")}, {"-package", dir}, {"-test", test}} {
		if option[1] != "" {
			words = append(words, option[0], shellQuote(option[1]))
		}
	}
	words = append(words, s.suite.Name)
	s.result.Failures = append(s.result.Failures, failure{What: what, Repeat: strings.Join(words, " ")})
}

var plainWord = regexp.MustCompile(`^[\w./=-]+$`)

func shellQuote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// git runs git in the checkout, and returns its output.
func (r *runner) git(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Dir, cmd.Stderr = r.root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
