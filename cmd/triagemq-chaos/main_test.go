package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/mutants"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// TestCommandLines has what needs no cluster: lists, and mistakes, each with a word of advice.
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
		{"faults", cli.OK, "SIGKILL"},
		{"workloads", cli.OK, "in one transaction"},
		{"run --workloads queue,nonsense", cli.Usage, "triagemq-chaos workloads lists"},
		{"run --faults nonsense", cli.Usage, "triagemq-chaos faults lists"},
		{"run --nodes 12", cli.Usage, "--nodes is 1 to 9"},
		{"run --heal thaw=true", cli.Usage, "there is no --strike of that name"},
		{"run --strike freeze", cli.Usage, "want NAME=COMMAND"},
		{"run --duration 0", cli.Usage, "--duration 0s: want more"},
		{"run --faults kill,cut", cli.Usage, "--faults: cut needs --network"},
		{"run --faults clock-2099 --network", cli.Usage, "--faults: clock-2099 needs --clocks"},
		{"run --faults cut --url http://127.0.0.1:1", cli.Usage, "cut is for nodes that this program starts"},
		{"run --url nowhere", cli.Usage, "want http://"},
		{"run --url https://127.0.0.1:1", cli.Usage, "want http://"},
		{"run --url http://127.0.0.1:1/a/b", cli.Usage, `"/a/b" names no virtual host`},
		{"run --url http://127.0.0.1:1/?vhost=a", cli.Usage, "nothing may follow the virtual host"},
		{"run --url http://127.0.0.1:1 --disks strict", cli.Usage, "--disks is for nodes that this program starts"},
		{"run --url http://127.0.0.1:1 --memory-max 5", cli.Usage, "--memory-max is for nodes that this program starts"},
		{"run --url http://127.0.0.1:1 --memory-limit 512", cli.Usage, "--memory-limit is for nodes that this program starts"},
		{"run --memory-limit 536870912", cli.Usage, "want a number of MiB"},
		{"judge", cli.Usage, "which run?"},
		{"judge " + dir, cli.Failed, "history.jsonl: no such file"},
		{"judge " + text, cli.Failed, "no header line of a chaos run"},
		{"judge " + filepath.Join(dir, "missing"), cli.Failed, "no such file"},
		{"mutants nonsense", cli.Usage, "triagemq-chaos mutants --help lists them"},
		{"mutants --help", cli.OK, "confirmed-dropped"},
	} {
		var out bytes.Buffer
		code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: strings.Fields(c.args), Stdout: &out, Stderr: &out, Getenv: os.Getenv})
		if code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: exit code %d, want %d and %q in\n%s", c.args, code, c.code, c.want, out.String())
		}
	}
}

// TestJudgeAgain judges a history that shows nothing: that is no pass.
func TestJudgeAgain(t *testing.T) {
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
	if code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: []string{"judge", file}, Stdout: &out, Stderr: &out}); code != cli.Unknown {
		t.Errorf("exit code %d\n%s", code, out.String())
	}
	if page, err := os.ReadFile(filepath.Join(filepath.Dir(file), "report.html")); err != nil || !bytes.Contains(page, []byte("seed 7")) {
		t.Errorf("the report: %v", err)
	}
}

// TestJudgeHalf judges what a run has left that was killed: there is a report, and the error says where.
func TestJudgeHalf(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "history.jsonl"), []byte(`{"chaos_history":1}`+"\n"+`{"index":1,"ti`), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	code := cli.Main(commands(), cli.Invocation{Context: t.Context(), Args: []string{"judge", dir}, Stdout: &out, Stderr: &out})
	page := filepath.Join(dir, "report.html")
	if code != cli.Failed || !strings.Contains(out.String(), "breaks off") || !strings.Contains(out.String(), page) {
		t.Errorf("exit code %d\n%s", code, out.String())
	}
	if _, err := os.Stat(page); err != nil {
		t.Error(err)
	}
}

// TestTellOutcome begins with the verdict, and names the messages.
func TestTellOutcome(t *testing.T) {
	var out bytes.Buffer
	o := chaos.Outcome{Headline: "1 message was lost", Judgement: checker.Judgement{Verdict: checker.Invalid, Results: []checker.Result{
		{Checker: "total", Verdict: checker.Invalid, Anomalies: []checker.Anomaly{{Text: "is gone", ID: 1017}}},
	}}}
	if err := tellOutcome(&cli.Invocation{Stdout: &out}, o); cli.CodeOf(err) != cli.Unhealthy {
		t.Errorf("exit code %d", cli.CodeOf(err))
	}
	if text := out.String(); !strings.HasPrefix(text, "1 message was lost\n") || !strings.Contains(text, "message 1017 is gone") {
		t.Error(text)
	}
}

// TestAbandon has runs that did not begin. What was there before them stays.
func TestAbandon(t *testing.T) {
	for _, c := range []struct {
		name        string
		there, logs bool
		cause       error
		stays       bool
	}{
		{"no cluster", false, false, errors.New("nobody answers"), false},
		{"a node that did not start", false, true, errors.New("n1 does not get ready"), true},
		{"a mistake", false, true, cli.UsageErrorf("--faults"), false},
		{"a mistake in a folder that was there", true, true, cli.UsageErrorf("--faults"), true},
	} {
		path := filepath.Join(t.TempDir(), "run")
		if c.there {
			if err := os.Mkdir(path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		f, err := openFolder(path)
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
			t.Errorf("%s: the folder: %v", c.name, err)
		}
	}
}

// TestKeepFailed keeps what a hunt leaves where somebody has to look into it.
func TestKeepFailed(t *testing.T) {
	for _, c := range []struct {
		err   error
		stays bool
	}{{nil, false}, {errors.New("it does not compile"), false}, {mutants.ErrEscaped, true}, {mutants.ErrFalseAlarm, true}} {
		dir := t.TempDir()
		err := keepFailed(dir, c.err)
		if _, gone := os.Stat(dir); (gone == nil) != c.stays || c.stays && !strings.Contains(err.Error(), dir) {
			t.Errorf("after %v: %v, and the folder: %v", c.err, err, gone)
		}
	}
}

// TestRepeatHidesThePassword, as reports are shown to others.
func TestRepeatHidesThePassword(t *testing.T) {
	const address = "http://admin:sesame@mq-0:15672/chaos"
	for _, args := range [][]string{{"--url", address}, {"--url=" + address}} {
		o := runFlags{url: address}
		if got := o.repeat(&cli.Invocation{Args: args}, nil); strings.Contains(got, "sesame") || !strings.Contains(got, "@mq-0:15672/chaos") {
			t.Error(got)
		}
	}
}

func TestRepeat(t *testing.T) {
	o := runFlags{seed: 42}
	in := &cli.Invocation{Path: "triagemq-chaos run", Args: []string{"--strike", "lose=kubectl delete pod $TRIAGEMQ_NODE"}}
	got := o.repeat(in, []nemesis.Fault{{Name: "kill"}, {Name: "pause"}})
	if want := "triagemq-chaos run --strike 'lose=kubectl delete pod $TRIAGEMQ_NODE' --faults=kill,pause --seed=42"; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}
