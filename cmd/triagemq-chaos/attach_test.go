package main

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	harness.RunIfDelayer()
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		harness.RemoveBinary()
		os.Exit(code)
	}))
}

// outputRecorder collects the program's output. It is safe for concurrent writes.
type outputRecorder struct {
	mu      sync.Mutex // guards text
	text    bytes.Buffer
	onWrite func(line string) // optional
}

// Write implements io.Writer.
func (r *outputRecorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.onWrite != nil {
		r.onWrite(string(p))
	}
	return r.text.Write(p)
}

// run runs the program against an existing cluster and returns its exit code. It uses a seed that
// schedules the first fault early.
func (r *outputRecorder) run(ctx context.Context, dir, address string, more ...string) int {
	args := append([]string{"run", "--dir", dir, "--workloads", "queue", "--rate", "50", "--duration", "20s", "--seed=166", "--url", address}, more...)
	return cli.Main(commands(), cli.Invocation{Context: ctx, Args: args, Stdout: r, Stderr: r, Getenv: os.Getenv})
}

// contains reports whether the output contains all of the texts.
func (r *outputRecorder) contains(texts ...string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.text.String(), text) })
}

// TestRunRefusesUnsuitableCluster checks that a run refuses to start if a queue is in use or the
// URL is wrong, and that it leaves no directory behind.
func TestRunRefusesUnsuitableCluster(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	if err := harness.Declare(n, "queue", nil); err != nil {
		t.Fatal(err)
	}
	message := map[string]any{"routing_key": "queue", "payload": "theirs", "payload_encoding": "string", "properties": map[string]any{}}
	if err := n.Post(t.Context(), "/api/exchanges/%2F/amq.default/publish", message); err != nil {
		t.Fatal(err)
	}
	// Post leaves an idle connection, which goleak would report.
	http.DefaultClient.CloseIdleConnections()
	dir := filepath.Join(t.TempDir(), "run")
	for _, c := range []struct {
		address string
		code    int
		want    string
	}{
		{"http://guest:guest@" + n.HTTP, exit.Usage, `"queue" has 1 message`},
		{"http://guest:guest@" + n.HTTP + "/elsewhere", exit.Failed, "vhost elsewhere not found"},
		{"http://guest:wrong@" + n.HTTP, exit.Failed, n.HTTP + ": 401"},
	} {
		var s outputRecorder
		if code := s.run(t.Context(), dir, c.address); code != c.code || !s.contains(c.want) {
			t.Errorf("%s: exit code %d, want %d and %s in\n%s", c.address, code, c.code, c.want, &s.text)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s: the run's directory was left behind", c.address)
		}
	}
	if left, err := harness.QueueLength(n, "queue"); left != 1 || err != nil {
		t.Errorf("the existing queue has %d messages, want 1: %v", left, err)
	}
}

// TestStrikeThatFails checks that the run is inconclusive, and does not blame the cluster, if the
// user's command for injecting a fault (--strike) fails.
func TestStrikeThatFails(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	var s outputRecorder
	code := s.run(t.Context(), t.TempDir(), "http://guest:guest@"+n.HTTP, "--strike", "freeze=echo no such pod; false")
	if code != exit.Unknown || !s.contains("your command failed", "no such pod") || s.contains("guest:guest") {
		t.Errorf("exit code %d, output:\n%s\nwant exit.Unknown, the error of the failed command and no password", code, &s.text)
	}
}

// TestStopped interrupts a run, as Ctrl-C does.
func TestStopped(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	s := outputRecorder{onWrite: func(line string) {
		if strings.Contains(line, "  freeze n1") {
			stop(errors.New("interrupt signal received"))
		}
	}}
	code := s.run(ctx, t.TempDir(), "http://guest:guest@"+n.HTTP, "--strike", "freeze=true")
	if code != exit.Unknown || !s.contains("stopped; checking", "Inconclusive") || s.contains("signal received") {
		t.Errorf("exit code %d, output:\n%s\nwant exit.Unknown and an inconclusive verdict that does not mention the signal", code, &s.text)
	}
}
