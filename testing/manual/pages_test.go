package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const repository = "../.."

// block is a fenced part of a page.
type block struct {
	line     int
	language string
	text     string // without the fence's indentation
}

// typed tells whether it is to be typed: see the package's comment.
func (b block) typed() bool {
	return slices.Contains([]string{"sh", "console", "python"}, b.language) || b.language == "go" && strings.HasPrefix(b.text, "package main\n")
}

// pages are all documents, by their paths in the repository.
func pages(t *testing.T) map[string][]block {
	t.Helper()
	found := map[string][]block{}
	read := func(path string) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		name, err := filepath.Rel(repository, path)
		if err != nil {
			t.Fatal(err)
		}
		found[name] = blocks(string(text))
	}
	read(filepath.Join(repository, "README.md"))
	err := filepath.WalkDir(filepath.Join(repository, "docs"), func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.Name() == "examples" {
			return filepath.SkipDir
		}
		if err == nil && filepath.Ext(path) == ".md" {
			read(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

var fence = regexp.MustCompile("^((?:\\s|\\d+\\. )*)```([a-z]*)") // a list's item may begin with it

func blocks(text string) []block {
	var found []block
	var open *block
	indent, line := 0, 0
	for s := range strings.Lines(text) {
		line++
		m := fence.FindStringSubmatch(s)
		switch {
		case m != nil && open == nil:
			open, indent = &block{line: line, language: m[2]}, len(m[1])
		case m != nil:
			found, open = append(found, *open), nil
		case open != nil:
			open.text += s[min(indent, len(s)-len(strings.TrimLeft(s, " "))):]
		}
	}
	return found
}

// elsewhere are the pages whose commands are not typed here, and why. Those of docs/examples have a test of their own.
var elsewhere = map[string]string{
	"docs/chaos.md":                       "make chaos-short and make test-install run them",
	"docs/operations/install.md":          "make test-install follows it",
	"docs/operations/kubernetes.md":       "make test-install follows it",
	"docs/operations/container/README.md": "make test-install follows it",
	"docs/operations/package/README.md":   "make test-install follows it",
}

// TestCommandsAreMarked: no command stands in a block that nobody runs.
func TestCommandsAreMarked(t *testing.T) {
	command := regexp.MustCompile(`(?m)^(\$ |triagemq|bin/|curl |make |go )`)
	marked := 0
	for page, list := range pages(t) {
		for _, b := range list {
			switch {
			case b.language != "":
				marked++
			case elsewhere[page] == "" && command.MatchString(b.text) && !strings.Contains(b.text, "systemctl "):
				t.Errorf("%s:%d: mark it sh, or console", page, b.line)
			}
		}
	}
	if marked < 20 {
		t.Errorf("only %d blocks are marked", marked)
	}
}
