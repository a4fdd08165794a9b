package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
)

// releasedLines returns the lines of a file in testdata, each split at its first colon.
func releasedLines(t *testing.T, name string) map[string]string {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	lines := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if left, right, _ := strings.Cut(line, ":"); !strings.HasPrefix(left, "#") {
			lines[left] = strings.TrimSpace(right)
		}
	}
	if len(lines) < 100 {
		t.Fatalf("%s has %d lines, want at least 100", name, len(lines))
	}
	return lines
}

// completions returns the words that the shell offers for the last of the given words.
func completions(t *testing.T, words ...string) []string {
	_, stdout, _ := runWords(t, append([]string{"__completeNoDesc"}, words...)...)
	return strings.Fields(stdout)
}

// TestReleasedCommandsKeepWorking checks that no command loses its aliases, its flags, its man page
// or its completion, whether or not "triagemq --help" lists it.
func TestReleasedCommandsKeepWorking(t *testing.T) {
	manDir := t.TempDir()
	if code, _, stderr := runWords(t, "man", manDir); code != exit.OK {
		t.Fatal(stderr)
	}
	offered := map[string][]string{} // by group
	for path, names := range releasedLines(t, "released_commands.txt") {
		code, help, _ := runLine(t, path+" --help")
		if code != exit.OK || !strings.Contains(help, "Usage: triagemq "+path) {
			t.Errorf("triagemq %s --help: exit code %d, output %q", path, code, help)
		}
		page, err := os.ReadFile(filepath.Join(manDir, "triagemq-"+strings.ReplaceAll(path, " ", "-")+".1"))
		if err != nil {
			t.Error(err)
		}
		words := strings.Fields(path)
		last := len(words) - 1
		group := strings.Join(words[:last], " ")
		if offered[group] == nil {
			offered[group] = completions(t, append(words[:last:last], "")...)
		}
		if !slices.Contains(offered[group], words[last]) {
			t.Errorf("the shell does not complete triagemq %s", path)
		}
		for name := range strings.FieldsSeq(names) {
			switch {
			case !strings.HasPrefix(name, "-"):
				if _, same, _ := runLine(t, group+" "+name+" --help"); same != help {
					t.Errorf("%s is no longer an alias of triagemq %s", name, path)
				}
			case !strings.Contains(help, "\n  "+name+" "):
				t.Errorf("the help of triagemq %s lacks %s", path, name)
			case !strings.Contains(string(page), `\fB`+name+`\fP`):
				t.Errorf("the man page of triagemq %s lacks %s", path, name)
			}
		}
	}
	if got := completions(t, "recover", "--yes"); !slices.Contains(got, "--yes-i-may-lose-data") {
		t.Errorf("the shell completes a flag of a rare command as %v", got)
	}
}

func TestReleasedSuggestionsKeepWorking(t *testing.T) {
	for line, suggestions := range releasedLines(t, "released_suggestions.txt") {
		_, _, stderr := runLine(t, line)
		_, given, _ := strings.Cut(stderr, "(did you mean ")
		given, _, _ = strings.Cut(given, "?)")
		for want := range strings.SplitSeq(suggestions, " or ") {
			if !slices.Contains(strings.Split(given, " or "), want) {
				t.Errorf("triagemq %s does not suggest %s: %s", line, want, stderr)
			}
		}
	}
}

// TestEveryDurationAcceptsDays gives 3d to each flag that takes a duration, an age or a position.
// The unknown flag behind it stops the command, and is reported only if the value was accepted.
func TestEveryDurationAcceptsDays(t *testing.T) {
	checked := 0
	for _, d := range cli.Describe(commands()) {
		for _, group := range d.Flags {
			for _, f := range group.Flags {
				if !slices.Contains([]string{"duration", "age", "position"}, f.Value) && !accepts(t, d, f, "90s") {
					continue
				}
				checked++
				if !accepts(t, d, f, "3d") {
					t.Errorf("%s refuses --%s 3d", d.Path, f.Name)
				}
			}
		}
	}
	if checked < 60 {
		t.Errorf("found %d flags that accept a duration, want at least 60", checked)
	}
}

func accepts(t *testing.T, d cli.Description, f cli.FlagDescription, value string) bool {
	words := append(strings.Fields(d.Path)[1:], "--"+f.Name+"="+value, "--stop-here")
	_, _, stderr := runWords(t, words...)
	return strings.Contains(stderr, "unknown flag --stop-here")
}
