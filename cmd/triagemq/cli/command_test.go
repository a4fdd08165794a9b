package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestDispatchAndHelp(t *testing.T) {
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{"", exit.Usage, "", "triagemq cluster COMMAND"},
		{"help", exit.OK, "triagemq cluster COMMAND", ""},
		{"--help", exit.OK, "A broker.", ""},
		{"nonsense", exit.Usage, "", `unknown command "nonsense". Run "triagemq help" to list the commands`},
		{"clutser", exit.Usage, "", `unknown command "clutser" (did you mean cluster?). Run "triagemq help" to list the commands`},
		{"-help", exit.OK, "triagemq cluster COMMAND", ""},
		{"cluster -h", exit.OK, "triagemq cluster members [flags]", ""},
		{"cluster members -help", exit.OK, "--password-file file", ""},
		{"cluster members -url ftp://x", exit.Usage, "", `--url "ftp://x": expected http://host:port`},
		{"cluster", exit.Usage, "", "triagemq cluster members [flags]"},
		{"cluster --help", exit.OK, "triagemq cluster members [flags]", ""},
		{"help cluster", exit.OK, "triagemq cluster members [flags]", ""},
		{"cluster help members", exit.OK, "Usage: triagemq cluster members [flags]", ""},
		{"help cluster members", exit.OK, "--password-file file", ""},
		{"cluster members surplus", exit.Usage, "", `unexpected argument "surplus"`},
		{"cluster members --nonsense", exit.Usage, "", `unknown flag --nonsense. Run "triagemq cluster members --help" to list the flags`},
		{"cluster members --url ftp://x", exit.Usage, "", `--url "ftp://x": expected http://host:port`},
		{"cluster members --password x", exit.Usage, "", "a password was given without a user"},
	} {
		got := run(t, nil, strings.Fields(c.args)...)
		if got.code != c.code || !strings.Contains(got.stdout, c.stdout) || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("triagemq %s = %+v, want exit code %d, stdout with %q and stderr with %q", c.args, got, c.code, c.stdout, c.stderr)
		}
		if (got.stderr == "") != (c.stderr == "") || (got.stdout == "") != (c.stdout == "") {
			t.Errorf("triagemq %s: output on the wrong stream: %+v", c.args, got)
		}
	}
}

func TestFlagsInAnyPosition(t *testing.T) {
	for args, want := range map[string][]string{
		"n3 --force --name x":    {"n3"},
		"--force n3 --name x":    {"n3"},
		"--name x --force n3":    {"n3"},
		"--force --name=x n3":    {"n3"},
		"--force --name x -- n3": {"n3"},
	} {
		words, force, name, err := parse(t, 1, 1, strings.Fields(args)...)
		if err != nil || !slices.Equal(words, want) || !force || name != "x" {
			t.Errorf("parse(%s) = %v, %v, %v, %v; want %v, true, x, nil", args, words, force, name, err, want)
		}
	}
	if words, force, _, err := parse(t, 0, 2, "a", "--", "--force"); err != nil || force || !slices.Equal(words, []string{"a", "--force"}) {
		t.Errorf("parse(a -- --force) = %v, force %v, error %v; want --force treated as an argument", words, force, err)
	}
	if _, _, _, err := parse(t, 1, 1); exit.CodeOf(err) != exit.Usage {
		t.Errorf("parse without the required argument returned %v, want a usage error", err)
	}
}

// TestFlagValueIsNotASubcommand checks that a word after a flag is never taken for a subcommand.
func TestFlagValueIsNotASubcommand(t *testing.T) {
	ran := ""
	note := func(in *Invocation) error {
		fs := in.Flags()
		to := fs.String("to", "", "")
		words, err := in.Parse(fs, 0, 1)
		ran = fmt.Sprint(in.Path, words, *to)
		return err
	}
	for args, want := range map[string]string{
		"backup -to verify":        "x backup[]verify",
		"backup --to verify":       "x backup[]verify",
		"backup verify -to verify": "x backup verify[]verify",
		"backup verify verify":     "x backup verify[verify]",
		"backup -to a verify":      "x backup[verify]a",
	} {
		root := Command{Name: "x", Commands: []Command{{Name: "backup", Run: note, Commands: []Command{{Name: "verify", Run: note}}}}}
		code := Main(root, Invocation{Context: t.Context(), Args: strings.Fields(args), Stderr: io.Discard})
		if code != exit.OK || ran != want {
			t.Errorf("%s: exit code %d after running %q, want exit.OK and %q", args, code, ran, want)
		}
	}
}

func TestErrorSaysHowToReadTheManual(t *testing.T) {
	for message, hint := range map[string]string{
		"it failed":                        "",
		"see docs/tutorial.md#next-steps.": "To read that part of the manual, run: tool docs 'docs/tutorial.md#next-steps'\n",
	} {
		var stderr strings.Builder
		failing := Command{Name: "tool", Run: func(*Invocation) error { return errors.New(message) }}
		Main(failing, Invocation{Stdout: io.Discard, Stderr: &stderr, Getenv: func(string) string { return "" }})
		if want := "tool: " + message + "\n" + hint; stderr.String() != want {
			t.Errorf("got %q, want %q", stderr.String(), want)
		}
	}
}
