package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/suites"
)

// changedTests returns the tests that differ between the commit base and the working tree. If
// another declaration of a test file has changed, such as a fixture, all tests of that file count.
func (r *runner) changedTests(all []suites.Test, base string) ([]suites.Test, error) {
	tracked, err := r.git("diff", "--name-only", "--diff-filter=d", base, "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	untracked, err := r.git("ls-files", "--others", "--exclude-standard", "--", "*_test.go")
	if err != nil {
		return nil, err
	}
	var changed []suites.Test
	for _, name := range strings.Fields(tracked + "\n" + untracked) {
		file := filepath.Join(r.root, name)
		tests := slices.DeleteFunc(slices.Clone(all), func(t suites.Test) bool { return t.Path != file })
		if len(tests) == 0 {
			fmt.Fprintf(r.out, "%s has changed, but has no tests. Use TESTS to repeat the tests that depend on it.\n", name)
			continue
		}
		after, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		before, _ := r.git("show", base+":"+name) // empty for a new file
		changed = append(changed, changedInFile(tests, before, string(after))...)
	}
	return changed, nil
}

func changedInFile(tests []suites.Test, before, after string) []suites.Test {
	old := declarations(before)
	var changed []suites.Test
	for _, text := range declarations(after) {
		if slices.Contains(old, text) {
			continue
		}
		i := slices.IndexFunc(tests, func(t suites.Test) bool { return strings.HasPrefix(text, "func "+t.Name+"(") })
		if i < 0 {
			return tests
		}
		changed = append(changed, tests[i])
	}
	return changed
}

// declarations returns the text of each declaration other than an import, without its doc comment.
// Invalid source has no declarations.
func declarations(source string) []string {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	var texts []string
	for _, decl := range file.Decls {
		if general, ok := decl.(*ast.GenDecl); ok && general.Tok == token.IMPORT {
			continue
		}
		texts = append(texts, source[decl.Pos()-file.FileStart:decl.End()-file.FileStart])
	}
	return texts
}
