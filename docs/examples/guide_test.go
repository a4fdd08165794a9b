package examples

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestGuideShowsTestedCode checks that each snippet in the guides is part of an example.
func TestGuideShowsTestedCode(t *testing.T) {
	checkSnippets(t, "jobs/worker.md", 3, "reports")
	checkSnippets(t, "jobs/retries.md", 1, "reports")
	checkSnippets(t, "jobs/progress.md", 1, "reports")
	checkSnippets(t, "jobs/cancel.md", 1, "reports")
	checkSnippets(t, "jobs/batches.md", 2, "batches")
	checkSnippets(t, "jobs/run-later.md", 3, "run-later")
	checkSnippets(t, "clients/celery.md", 3, "celery")
}

// checkSnippets checks that a guide has the given number of Python and JavaScript snippets, and
// that each is part of a program of the examples.
func checkSnippets(t *testing.T, guide string, want int, examples ...string) {
	t.Helper()
	var code []byte
	for _, example := range examples {
		for _, file := range programs(t, example) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			code = append(code, text...)
		}
	}
	text, err := os.ReadFile(filepath.Join("..", guide))
	if err != nil {
		t.Fatal(err)
	}
	snippets := 0
	for part := range strings.SplitSeq(string(text), "```") {
		language, snippet, _ := strings.Cut(part, "\n")
		if language != "py" && language != "js" {
			continue
		}
		snippets++
		if !bytes.Contains(code, []byte(snippet)) {
			t.Errorf("this snippet of %s is in no example:\n%s", guide, snippet)
		}
	}
	if snippets != want {
		t.Errorf("found %d snippets in %s, want %d", snippets, guide, want)
	}
}
