package lint

import (
	"errors"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// pastVersion matches a feature level, or one of our own version numbers after a word such as
// "before". It does not match the field feature_level or the anchor #feature-levels.
var pastVersion = regexp.MustCompile(`(?i)\bfeature levels?\b|\b(at|below|from|until|reaches) level \d|` +
	`\b(versions?|releases?|before|since) v?0\.\d+(\.\d+)?\b`)

// historyPages are the pages and directories that may describe feature levels and past versions.
var historyPages = []string{
	"CHANGELOG.md",
	"docs/operations/upgrades.md",
	"docs/contributing.md",
	"docs/testing.md",
	"docs/design",
	"docs/formats.md",
	"docs/glossary.md",
	"docs/benchmarks.md", // It names the version on which a figure was measured.
}

// History reports feature levels and past versions in the pages for users, which describe only the
// current version. The names are relative to root.
func History(root string, names []string) ([]Finding, error) {
	var found []Finding
	for _, name := range names {
		if !isUserPage(name) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but not yet committed
		}
		if err != nil {
			return nil, err
		}
		line := 0
		for s := range strings.Lines(string(text)) {
			line++
			hit := pastVersion.FindString(s)
			if hit != "" {
				at := token.Position{Filename: name, Line: line}
				found = append(found, Finding{at, `"` + hit + `" belongs in docs/operations/upgrades.md or CHANGELOG.md`})
			}
		}
	}
	return found, nil
}

func isUserPage(name string) bool {
	if slices.Contains(historyPages, name) || slices.Contains(historyPages, path.Dir(name)) {
		return false
	}
	return name == "README.md" || strings.HasPrefix(name, "docs/") && path.Ext(name) == ".md"
}
