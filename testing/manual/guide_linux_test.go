//go:build root

package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// guide is a page that can't be typed from top to bottom: its reader chooses, edits files and fills in. A test picks its commands by some of their words.
type guide struct {
	t          *testing.T
	name, text string
	picked     map[int]bool // blocks, by their lines
}

func readGuide(t *testing.T, name string) guide {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, name))
	if err != nil {
		t.Fatal(err)
	}
	return guide{t, name, string(text), map[int]bool{}}
}

// block returns the first block that has the words.
func (g guide) block(words string) string {
	g.t.Helper()
	for _, b := range blocks(g.text) {
		if strings.Contains(b.text, words) {
			g.picked[b.line] = true
			return filledIn(b.text)
		}
	}
	g.t.Fatalf("%s has no block with %q", g.name, words)
	return ""
}

// inline returns the first code within a sentence that has the words.
func (g guide) inline(words string) string {
	g.t.Helper()
	for _, m := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(g.text, -1) {
		if strings.Contains(m[1], words) {
			return filledIn(m[1])
		}
	}
	g.t.Fatalf("%s has no code with %q", g.name, words)
	return ""
}

// followed fails for each block that was left out.
func (g guide) followed() {
	g.t.Helper()
	for _, b := range blocks(g.text) {
		if !g.picked[b.line] {
			g.t.Errorf("%s:%d: no test types this block", g.name, b.line)
		}
	}
}

// filledIn has the password where the page leaves it to the reader.
func filledIn(command string) string {
	return strings.ReplaceAll(strings.TrimSpace(command), "…", quote(password))
}
