package client_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestDocSnippets checks that every Go snippet in the manual also appears in a compiled example or
// test.
func TestDocSnippets(t *testing.T) {
	var programs strings.Builder
	for _, pattern := range []string{"*_test.go", "clienttest/*_test.go", "idempotency/*_test.go", "idempotency/*/*_test.go", "otel/*_test.go", "../docs/examples/*/*.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			programs.WriteString(trimmed(read(t, f)))
		}
	}
	pages := []string{"../README.md"}
	for _, pattern := range []string{"../docs/*.md", "../docs/*/*.md"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("pages that match %s = %v, %v, want at least one", pattern, files, err)
		}
		pages = append(pages, files...)
	}
	for _, page := range pages {
		for i, part := range strings.Split(read(t, page), "```") {
			code, isGo := strings.CutPrefix(part, "go\n")
			if i%2 == 1 && isGo && !strings.Contains(programs.String(), trimmed(code)) {
				t.Errorf("%s has a snippet that is not in any example:\n%s", page, code)
			}
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// trimmed returns text without indentation and blank lines.
func trimmed(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}
