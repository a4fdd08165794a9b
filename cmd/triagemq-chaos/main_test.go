package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/mutants"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// TestCommandLines covers the commands that need no cluster, and the advice for invalid command
// lines.
func TestCommandLines(t *testing.T) {
	dir := t.TempDir()
	text := filepath.Join(dir, "text")
	if err := os.WriteFile(text, []byte("no history"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"faults", exit.OK, "SIGKILL"},
		{"workloads", exit.OK, "in one transaction"},
		{"run --workloads queue,nonsense", exit.Usage, "triagemq-chaos workloads to list"},
		{"run --faults nonsense", exit.Usage, "triagemq-chaos faults to list"},
		{"run --nodes 12", exit.Usage, "--nodes 12: must be between 1 and 9"},
		{"run --heal thaw=true", exit.Usage, "there is no --strike with that name"},
		{"run --strike freeze", exit.Usage, "want NAME=COMMAND"},
		{"run --duration 0", exit.Usage, "--duration 0s: must be greater"},
		{"run --rate fast", exit.Usage, "want a whole number"},
		{"run --help", exit.OK, "--rate"},
		{"run --rate 0", exit.Usage, "--rate 0: must be at least 1"},
		{"run --faults kill,cut", exit.Usage, "--faults: cut needs --network"},
		{"run --faults clock-2099 --network", exit.Usage, "--faults: clock-2099 needs --clocks"},
		{"run --faults cut --url http://127.0.0.1:1", exit.Usage, "cut cannot be used with --url"},
		{"run --url nowhere", exit.Usage, "want http://"},
		{"run --url https://127.0.0.1:1", exit.Usage, "want http://"},
		{"run --url http://127.0.0.1:1/a/b", exit.Usage, `"/a/b" is not a virtual host`},
		{"run --url http://127.0.0.1:1/?vhost=a", exit.Usage, "must end with the virtual host"},
		{"run --url http://127.0.0.1:1 --disks strict", exit.Usage, "--disks cannot be used with --url"},
		{"run --url http://127.0.0.1:1 --memory-max 5", exit.Usage, "--memory-max cannot be used with --url"},
		{"run --url http://127.0.0.1:1 --memory-limit 512", exit.Usage, "--memory-limit cannot be used with --url"},
		{"run --memory-limit 536870912", exit.Usage, "between 256 and 1048576 MiB"},
		{"run --faults switch", exit.Usage, "--faults: switch needs --standby"},
		{"run --standby 6", exit.Usage, "--standby 6: must be between 0 and 5"},
		{"run --standby 3 --url http://127.0.0.1:1", exit.Usage, "--standby cannot be used with --url"},
		{"run --site-delay 40ms", exit.Usage, "need --standby"},
		{"run --standby 3 --disaster fire", exit.Usage, "must be cut or kill"},
		{"run --standby 3 --disaster kill --workloads queue", exit.Usage, "cannot be used with --workloads"},
		{"run --standby 3 --disaster kill --part 1/2", exit.Usage, "cannot be used with --workloads, --part"},
		{"judge", exit.Usage, "missing argument"},
		{"judge " + dir, exit.Failed, "history.jsonl: no such file"},
		{"judge " + text, exit.Failed, "does not start with a chaos run header"},
		{"judge " + filepath.Join(dir, "missing"), exit.Failed, "no such file"},
		{"mutants nonsense", exit.Usage, "triagemq-chaos mutants --help to list them"},
		{"mutants --parallel 0", exit.Usage, "--parallel must be at least 1"},
		{"mutants --help", exit.OK, "confirmed-dropped"},
	} {
		var out bytes.Buffer
		code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: strings.Fields(c.args), Stdout: &out, Stderr: &out, Getenv: os.Getenv})
		if code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s", c.args, code, c.code, c.want, out.String())
		}
	}
}

// TestJudgeEmptyHistory checks that a history without operations is inconclusive rather than a
// pass.
func TestJudgeEmptyHistory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "history.jsonl")
	to, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	if err := history.NewRecorder(to, history.Header{Seed: 7}).Flush(); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: []string{"judge", file}, Stdout: &out, Stderr: &out}); code != exit.Unknown {
		t.Errorf("judge: exit code %d, want exit.Unknown; output:\n%s", code, out.String())
	}
	if page, err := os.ReadFile(filepath.Join(filepath.Dir(file), "report.html")); err != nil || !bytes.Contains(page, []byte("seed 7")) {
		t.Errorf("report.html is missing or does not name seed 7 (read error: %v)", err)
	}
}

// TestJudgeTruncatedHistory checks that the history of a killed run still gets a report, and that
// the error message gives the path of the report.
func TestJudgeTruncatedHistory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "history.jsonl"), []byte(`{"chaos_history":1}`+"\n"+`{"index":1,"ti`), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: []string{"judge", dir}, Stdout: &out, Stderr: &out, Getenv: os.Getenv})
	page := filepath.Join(dir, "report.html")
	if code != exit.Failed || !strings.Contains(out.String(), "is incomplete") || !strings.Contains(out.String(), page) {
		t.Errorf("judge: exit code %d, output:\n%s\nwant exit.Failed and an error about the incomplete history that names the report", code, out.String())
	}
	if _, err := os.Stat(page); err != nil {
		t.Error(err)
	}
}

// TestPrintOutcome checks that the output starts with the verdict and names the affected messages.
func TestPrintOutcome(t *testing.T) {
	var out bytes.Buffer
	o := chaos.Outcome{Headline: "1 message was lost", Judgement: checker.Judgement{Verdict: checker.Invalid, Results: []checker.Result{
		{Checker: "total", Verdict: checker.Invalid, Anomalies: []checker.Anomaly{{Text: "is gone", ID: 1017}}},
	}}}
	if err := printOutcome(&cli.Invocation{Stdout: &out}, o); exit.CodeOf(err) != exit.Unhealthy {
		t.Errorf("printOutcome: exit code %d, want exit.Unhealthy", exit.CodeOf(err))
	}
	if text := out.String(); !strings.HasPrefix(text, "1 message was lost\n") || !strings.Contains(text, "message 1017 is gone") {
		t.Errorf("printOutcome wrote %q, want the headline first and a line about message 1017", text)
	}
}

// TestAbandon checks what remains of the directory of a run that failed to start.
func TestAbandon(t *testing.T) {
	for _, c := range []struct {
		name string
		// These fields say whether the directory exists before the run, and whether a node has
		// written a log.
		there, logs bool
		cause       error
		// stays is set if the directory must be kept.
		stays bool
	}{
		{"no cluster", false, false, errors.New("nobody answers"), false},
		{"a node that did not start", false, true, errors.New("n1 does not get ready"), true},
		{"usage error", false, true, exit.UsageErrorf("--faults"), false},
		{"usage error with an existing directory", true, true, exit.UsageErrorf("--faults"), true},
	} {
		path := filepath.Join(t.TempDir(), "run")
		if c.there {
			if err := os.Mkdir(path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		f, err := openRunDir(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Join(path, "n1", "data"), 0o700); err != nil {
			t.Fatal(err)
		}
		if c.logs {
			if err := os.WriteFile(filepath.Join(path, "n1", "triagemq.log"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f.abandon(c.cause)
		if _, err := os.Stat(path); (err == nil) != c.stays {
			t.Errorf("%s: Stat of the run directory returned %v, want directory kept = %t", c.name, err, c.stays)
		}
	}
}

// TestKeepFailed checks that the run directory of a mutant (a broker with a deliberate bug) is kept
// only if the result needs investigation.
func TestKeepFailed(t *testing.T) {
	for _, c := range []struct {
		err   error
		stays bool
	}{{nil, false}, {errors.New("it does not compile"), false}, {mutants.ErrEscaped, true}, {mutants.ErrFalseAlarm, true}} {
		dir := t.TempDir()
		err := keepFailed(dir, c.err)
		if _, gone := os.Stat(dir); (gone == nil) != c.stays || c.stays && !strings.Contains(err.Error(), dir) {
			t.Errorf("keepFailed(%v) = %v and Stat returned %v, want directory kept and named in the error = %t", c.err, err, gone, c.stays)
		}
	}
}

func TestRepeatHidesThePassword(t *testing.T) {
	const address = "http://admin:sesame@mq-0:15672/chaos"
	for _, args := range [][]string{{"--url", address}, {"--url=" + address}} {
		o := runFlags{url: address}
		if got := o.repeatCommand(&cli.Invocation{Args: args}, nil); strings.Contains(got, "sesame") || !strings.Contains(got, "@mq-0:15672/chaos") {
			t.Errorf("repeatCommand() = %s, want the URL without its password", got)
		}
	}
}

func TestRepeat(t *testing.T) {
	o := runFlags{seed: 42, rate: 15}
	in := &cli.Invocation{Path: "triagemq-chaos run", Args: []string{"--strike", "lose=kubectl delete pod $TRIAGEMQ_NODE"}}
	got := o.repeatCommand(in, []nemesis.Fault{{Name: "kill"}, {Name: "pause"}})
	if want := "triagemq-chaos run --strike 'lose=kubectl delete pod $TRIAGEMQ_NODE' --faults=kill,pause --rate=15 --seed=42"; got != want {
		t.Errorf("repeatCommand() =\n%s\nwant\n%s", got, want)
	}
}
