package lint

import (
	"go/token"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// indexPages are the pages that list the documentation. The others list the pages for
// contributors and the examples.
var indexPages = []string{"docs/README.md", "docs/for-contributors.md", "docs/examples/README.md"}

// Index reports the pages below docs to which no index links. The names are relative to root.
func Index(root string, names []string) ([]Finding, error) {
	listed := map[string]bool{indexPages[0]: true}
	for _, index := range indexPages {
		text, err := os.ReadFile(filepath.Join(root, index))
		if err != nil {
			return nil, err
		}
		for _, target := range targets(index, string(text)) {
			listed[target] = true
		}
	}
	var found []Finding
	for _, name := range names {
		if !strings.HasPrefix(name, "docs/") || path.Ext(name) != ".md" || listed[name] {
			continue
		}
		_, err := os.Stat(filepath.Join(root, name))
		if err != nil {
			continue // deleted, but not yet committed
		}
		found = append(found, Finding{token.Position{Filename: name, Line: 1}, "add this page to " + indexPages[0] + " or " + indexPages[1]})
	}
	return found, nil
}
