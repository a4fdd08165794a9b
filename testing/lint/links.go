package lint

import (
	"errors"
	"fmt"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
)

var (
	pageLink  = regexp.MustCompile(`\]\(([^):\s]+)\)`) // a colon means an external URL
	namedPage = regexp.MustCompile(`\bdocs/[\w./-]+\.md(#[\w-]+)?`)
	namedCode = regexp.MustCompile("`((?:broker|client|cluster|cmd|fsm|testing|transport)/[\\w/-]+\\.(?:go|js))`")
	heading   = regexp.MustCompile(`^#+ (.*)`)
	fence     = regexp.MustCompile("^(\\s|\\d+\\. |- )*```") // may start a list item
	linkText  = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// Links reports broken references: Markdown links to a file or heading that does not exist, missing
// source files that a document names, and missing documents that other files name. The names are
// relative to root.
func Links(root string, names []string) ([]Finding, error) {
	var found []Finding
	anchors := map[string]map[string]bool{} // by document
	for _, name := range names {
		if isSampleManual(name) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted, but not yet committed
		}
		if err != nil {
			return nil, err
		}
		for line, target := range targets(name, string(text)) {
			file, anchor, _ := strings.Cut(target, "#")
			if anchors[file] == nil && path.Ext(file) == ".md" {
				anchors[file] = anchorsOf(filepath.Join(root, file))
			}
			_, err := os.Stat(filepath.Join(root, file))
			if err != nil || anchor != "" && !anchors[file][anchor] {
				found = append(found, Finding{token.Position{Filename: name, Line: line}, "leads nowhere: " + target})
			}
		}
	}
	return found, nil
}

// isSampleManual reports whether a file is a test of package manual, whose pages are invented.
func isSampleManual(name string) bool {
	return path.Dir(name) == "transport/manual" && strings.HasSuffix(name, "_test.go")
}

// targets yields each reference in a file with its line number. A target is a path from the root,
// followed by its anchor if it has one.
func targets(name, text string) func(yield func(line int, target string) bool) {
	return func(yield func(int, string) bool) {
		line, code := 0, false
		for s := range strings.Lines(text) {
			line++
			code = code != fence.MatchString(s)
			if path.Ext(name) != ".md" {
				for _, target := range namedPage.FindAllString(s, -1) {
					if !yield(line, target) {
						return
					}
				}
				continue
			}
			for _, m := range namedCode.FindAllStringSubmatch(s, -1) {
				if !yield(line, m[1]) {
					return
				}
			}
			for _, m := range pageLink.FindAllStringSubmatch(s, -1) {
				target := path.Join(path.Dir(name), m[1])
				if m[1][0] == '#' {
					target = name + m[1]
				}
				if !code && !yield(line, target) {
					return
				}
			}
		}
	}
}

// anchorsOf returns the anchors of a document's headings as GitHub generates them: in lower case,
// without punctuation, with hyphens for spaces, and with a number if a heading repeats.
func anchorsOf(file string) map[string]bool {
	anchors := map[string]bool{}
	text, err := os.ReadFile(file)
	if err != nil {
		return anchors // Links reports the missing file
	}
	code := false
	for s := range strings.Lines(string(text)) {
		code = code != fence.MatchString(s)
		m := heading.FindStringSubmatch(strings.TrimSpace(s))
		if m == nil || code {
			continue
		}
		first := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r):
				return unicode.ToLower(r)
			}
			return -1
		}, linkText.ReplaceAllString(m[1], "$1"))
		name := first
		for n := 1; anchors[name]; n++ {
			name = fmt.Sprintf("%s-%d", first, n)
		}
		anchors[name] = true
	}
	return anchors
}
