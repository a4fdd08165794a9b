package lint

import (
	"errors"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	mention = regexp.MustCompile("`--([a-z][a-z-]+)|`(TRIAGEMQ_[A-Z_]+)|`((?:triagemq|rabbitmq)_[a-z0-9_]+)`")
	literal = regexp.MustCompile("[\"`]([\\w-]+)[\"`(]")
	// libraryName matches a flag or a pytest fixture of the Python library.
	libraryName = regexp.MustCompile(`(?:"--|def )([\w-]+)`)
)

// Mentions reports flags, environment variables and metrics that the documentation names but the
// source does not define. A name counts as defined if it occurs as a string literal in the source.
// An environment variable also counts if it is derived from the name of a flag.
func Mentions(root string, names []string) ([]Finding, error) {
	var found []Finding
	known := map[string]bool{}
	pages := map[string]string{}
	for _, name := range names {
		ext := path.Ext(name)
		definition := literal
		if ext == ".py" && strings.HasPrefix(name, "client/python/src/") {
			definition = libraryName
		} else if ext != ".md" && ext != ".go" || strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "testing/") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but not yet committed
		}
		if err != nil {
			return nil, err
		}
		if ext == ".md" {
			pages[name] = string(text)
			continue
		}
		for _, m := range definition.FindAllSubmatch(text, -1) {
			known[string(m[1])] = true
		}
	}
	for name, text := range pages {
		line := 0
		for s := range strings.Lines(text) {
			line++
			for _, m := range mention.FindAllStringSubmatch(s, -1) {
				ofFlag := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(m[2], "TRIAGEMQ_"), "_", "-"))
				if what := m[1] + m[2] + m[3]; !known[what] && !known[ofFlag] {
					found = append(found, Finding{token.Position{Filename: name, Line: line}, "no program has " + what})
				}
			}
		}
	}
	return found, nil
}
