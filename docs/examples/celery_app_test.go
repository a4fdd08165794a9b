package examples

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// celeryPython returns a Python that has Celery. It is Debian's, unless
// TRIAGEMQ_TEST_CELERY_PYTHON gives the absolute path of another.
func celeryPython(t *testing.T) string {
	python := os.Getenv("TRIAGEMQ_TEST_CELERY_PYTHON")
	if python == "" {
		servers.Need(t, "/usr/lib/python3/dist-packages/celery")
	}
	return cmp.Or(python, "/usr/bin/python3")
}

// celeryApp is the Celery example with the tasks of testdata/celery_tasks.py, on its own node.
type celeryApp struct {
	cluster *harness.Cluster
	node    *harness.Node
	python  string
	dir     string
	env     []string

	// The publisher is one process that runs statements, because Celery is slow to import.
	statements io.Writer
	answers    *bufio.Scanner
}

// startCeleryApp starts a node and a publisher, and declares the queues.
func startCeleryApp(ctx context.Context, t *testing.T, exchangeType string) *celeryApp {
	a := &celeryApp{python: celeryPython(t), cluster: harness.Start(t, 1)}
	a.node = a.cluster.Nodes[0]
	a.dir = copyExample(t, "celery", strings.NewReplacer())
	a.env = append(os.Environ(), "AMQP_URL="+a.node.URL(), "TRIAGEMQ_URL=http://"+a.node.HTTP, "EXCHANGE_TYPE="+exchangeType)
	tasks, err := os.ReadFile("testdata/celery_tasks.py")
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(a.dir, "celery_tasks.py"), string(tasks))
	a.startPublisher(ctx, t)
	a.run(t, `[queue(app.connection().channel()).declare() for queue in app.conf.task_queues]`)
	return a
}

func (a *celeryApp) startPublisher(ctx context.Context, t *testing.T) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, a.python, "celery_tasks.py")
	cmd.Dir, cmd.Env, cmd.Stderr = a.dir, a.env, &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	a.statements, a.answers = stdin, bufio.NewScanner(stdout)
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // The publisher may have exited.
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the publisher printed:\n%s", &stderr)
		}
	})
}

// startWorker starts a worker with more options and environment variables.
func (a *celeryApp) startWorker(t *testing.T, options string, env ...string) {
	command := a.python + " -m celery --app celery_tasks worker --without-mingle --without-gossip --loglevel info "
	startWorker(t, a.dir, slices.Concat(a.env, env), command+options)
}

// run runs a line of Python in the publisher.
func (a *celeryApp) run(t *testing.T, statement string) {
	t.Helper()
	_, err := fmt.Fprintln(a.statements, statement)
	if err != nil || !a.answers.Scan() {
		t.Fatalf("the publisher has exited at %s", statement)
	}
}

// triagemq runs a command of the CLI, whose arguments contain no spaces.
func (a *celeryApp) triagemq(ctx context.Context, t *testing.T, arguments string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, harness.Binary(t), strings.Fields(arguments)...)
	cmd.Env = a.env
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("triagemq %s: %v\n%s", arguments, err, output)
	}
}

// open creates a file for which tasks wait.
func (a *celeryApp) open(t *testing.T, gate string) { write(t, filepath.Join(a.dir, gate), "") }

// awaitLog waits until the log with a name is complete, and returns its lines.
func (a *celeryApp) awaitLog(ctx context.Context, t *testing.T, name string, isComplete func([]string) bool) []string {
	t.Helper()
	var lines []string
	err := harness.Poll(ctx, func() error {
		text, err := os.ReadFile(filepath.Join(a.dir, name+".log"))
		if err != nil {
			return err
		}
		lines = strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
		if !isComplete(lines) {
			return fmt.Errorf("the log of %s has only %q", name, lines)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

// awaitLines waits until a log has all the given lines, in any order.
func (a *celeryApp) awaitLines(ctx context.Context, t *testing.T, name string, want ...string) []string {
	t.Helper()
	return a.awaitLog(ctx, t, name, func(lines []string) bool {
		return !slices.ContainsFunc(want, func(line string) bool { return !slices.Contains(lines, line) })
	})
}

// awaitOutcome waits for the line of a batch's completion task, and returns the batch's log.
func (a *celeryApp) awaitOutcome(ctx context.Context, t *testing.T, name string) string {
	t.Helper()
	lines := a.awaitLog(ctx, t, name, func(lines []string) bool {
		return slices.ContainsFunc(lines, func(line string) bool { return strings.HasSuffix(line, " canceled") })
	})
	return strings.Join(lines, "; ")
}

// checkBatch checks what the tasks of a batch have done, and what its completion task has received.
func (a *celeryApp) checkBatch(ctx context.Context, t *testing.T, name, want string) {
	t.Helper()
	if got := a.awaitOutcome(ctx, t, name); got != want {
		t.Errorf("the batch %s logged %q, want %q", name, got, want)
	}
}
