package nemesis

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

func TestFaults(t *testing.T) {
	names := map[string]bool{}
	for _, f := range Faults() {
		if names[f.Name] || !regexp.MustCompile(`^[a-z]+(-[a-z0-9]+)*$`).MatchString(f.Name) {
			t.Errorf("the fault name %q is invalid or not unique", f.Name)
		}
		names[f.Name] = true
		if f.About == "" || f.Weight < 1 || f.Strike == nil || f.Available == nil {
			t.Errorf("fault %s lacks a description, a weight, Strike or Available: %+v", f.Name, f)
		}
	}
}

// TestFaultsNameTheirParts checks that, in an arena without optional parts, exactly the faults that
// name a Part are unavailable.
func TestFaultsNameTheirParts(t *testing.T) {
	a := &Arena{Cluster: &harness.Cluster{Nodes: slices.Repeat([]*harness.Node{{}}, 9)}}
	for _, f := range Faults() {
		if f.Name == "storm" || f.Name == "descriptors" {
			continue // Their availability depends on the machine.
		}
		if err := f.Available(a); (err != nil) != (f.Part != "") {
			t.Errorf("%s has Part %q, but Available returned %v", f.Name, f.Part, err)
		}
	}
}

// TestPartitions checks the blocked links between five nodes when the second is the target. In
// want, each word is a sender and each letter a receiver, and x marks a blocked link.
func TestPartitions(t *testing.T) {
	for _, c := range []struct {
		name    string
		blocked func(link) bool
		want    string
	}{
		{"isolated", isolated, "-x--- x-xxx -x--- -x--- -x---"},
		{"muted", muted, "----- x-xxx ----- ----- -----"},
		{"deaf", deaf, "-x--- ----- -x--- -x--- -x---"},
		{"severed", severed, "----- --x-- -x--- ----- -----"},
		{"halved", halved, "-xx-- x--xx x--xx -xx-- -xx--"},
		{"beyondNeighbors", beyondNeighbors, "--xx- ---xx x---x xx--- -xx--"},
	} {
		drawn := []byte("----- ----- ----- ----- -----")
		for _, w := range blockedLinks(c.blocked, 5, 1) {
			drawn[6*w.From+w.To] = 'x'
		}
		if string(drawn) != c.want {
			t.Errorf("%s: blocked links = %s, want %s", c.name, drawn, c.want)
		}
	}
}

// TestFaultsOnLoopback injects one fault after another into real nodes under load, and checks that
// no message is lost.
func TestFaultsOnLoopback(t *testing.T) {
	a := openArena(t, ArenaConfig{Nodes: 3})
	injectEach(t, a, 500*time.Millisecond, "kill", "terminate", "pause", "stutter", "kill-all", "transfer", "transfer-hang", "forget-disk", "forget-again", "visit", "descriptors", "storm")
}

// openArena starts a cluster to inject faults into, and closes it when the test ends.
func openArena(t *testing.T, cfg ArenaConfig) *Arena {
	t.Helper()
	cfg.Binary, cfg.Dir = harness.Binary(t), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	a, err := OpenArena(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		http.DefaultClient.CloseIdleConnections() // Node.Post leaves idle connections.
		for _, n := range a.Cluster.Nodes {
			if t.Failed() {
				t.Logf("the end of %s's log:\n%s", n.Name, n.LogTail(40))
			}
		}
	})
	return a
}

// injectEach injects each of the named faults into the leader once, under load.
func injectEach(t *testing.T, a *Arena, hold time.Duration, names ...string) {
	t.Helper()
	var s Schedule
	for _, f := range a.Usable(Faults()) {
		if slices.Contains(names, f.Name) {
			s.Rounds = append(s.Rounds, Round{Strikes: []Strike{{Fault: f, Role: "leader", Hold: hold}}})
		}
	}
	if len(s.Rounds) != len(names) {
		t.Fatalf("not all of %v are available; got\n%v", names, s)
	}
	load, err := harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: a.Cluster.Nodes, Consumers: a.Cluster.Nodes, Pause: 2 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Log(record(t, func(r *history.Recorder) {
		if err := s.Run(t.Context(), a, r); err != nil {
			t.Error(err)
		}
	}))
	load.StopPublishing()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := load.Drain(ctx); err != nil {
		t.Error(err)
	}
	if err := a.Cluster.AwaitEqualDigests(ctx); err != nil {
		t.Error(err)
	}
	if p := load.Ledger.Problems(); len(p) > 0 {
		t.Errorf("the ledger recorded %d problems:\n%s", len(p), strings.Join(p[:min(10, len(p))], "\n"))
	}
	t.Log(load.Ledger.Summary())
}

// TestHookFault checks that a user's fault command receives the node's details in its environment,
// and that the failure of a heal command is reported.
func TestHookFault(t *testing.T) {
	path := filepath.Join(t.TempDir(), "told")
	n := &harness.Node{Name: "n7", HTTP: "host:15672", AMQP: "host:5672"}
	f := HookFault("pull-plug", fmt.Sprintf(`echo "$TRIAGEMQ_NODE $TRIAGEMQ_URL $TRIAGEMQ_AMQP $TRIAGEMQ_PID" > %s; sleep 2 &`, path), "echo no luck >&2; exit 3")
	heal, err := f.Strike(t.Context(), nil, n)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != "n7 http://host:15672 host:5672 0\n" {
		t.Errorf("variables written by the hook command = %q (error: %v), want the node's name, URL, AMQP address and PID", got, err)
	}
	if err := heal(t.Context()); !errors.Is(err, ErrCommand) || !strings.Contains(err.Error(), "no luck") || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("heal() with a failing command = %v, want ErrCommand with its output and exit status", err)
	}
	if heal, err := HookFault("once", "true", "").Strike(t.Context(), nil, n); heal != nil || err != nil {
		t.Errorf("Strike() of a hook without a heal command returned a heal function or an error (%v), want neither", err)
	}
}
