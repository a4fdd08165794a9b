//go:build root

package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// guide is a page that cannot be run from top to bottom, because its reader makes choices, edits
// files and fills in values. A test picks each command by a substring.
type guide struct {
	t          *testing.T
	name, text string
	picked     map[int]bool // the blocks that were used, by line number
}

func readGuide(t *testing.T, name string) guide {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, name))
	if err != nil {
		t.Fatal(err)
	}
	return guide{t, name, string(text), map[int]bool{}}
}

// block returns the first code block that contains words.
func (g guide) block(words string) string {
	g.t.Helper()
	for _, b := range blocks(g.text) {
		if strings.Contains(b.text, words) {
			g.picked[b.line] = true
			return withPassword(b.text)
		}
	}
	g.t.Fatalf("%s has no code block that contains %q", g.name, words)
	return ""
}

// inline returns the first inline code span that contains words.
func (g guide) inline(words string) string {
	g.t.Helper()
	for _, m := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(g.text, -1) {
		if strings.Contains(m[1], words) {
			return withPassword(m[1])
		}
	}
	g.t.Fatalf("%s has no inline code that contains %q", g.name, words)
	return ""
}

// fill replaces a placeholder in a command from the manual. It fails the test if the placeholder is
// missing, because the command would otherwise run with the example's value.
func fill(t *testing.T, command, placeholder, value string) string {
	t.Helper()
	if !strings.Contains(command, placeholder) {
		t.Fatalf("this command does not contain the placeholder %q:\n%s", placeholder, command)
	}
	return strings.Replace(command, placeholder, value, 1)
}

// checkAllBlocksUsed fails the test for each code block that it did not use.
func (g guide) checkAllBlocksUsed() {
	g.t.Helper()
	for _, b := range blocks(g.text) {
		if !g.picked[b.line] {
			g.t.Errorf("%s:%d: no test runs this block", g.name, b.line)
		}
	}
}

// withPassword replaces the ellipsis that stands for a password in a command.
func withPassword(command string) string {
	return strings.ReplaceAll(strings.TrimSpace(command), "…", quote(password))
}
