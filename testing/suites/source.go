package suites

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Test is a function that go test runs: a test, a fuzz target, or an example with an output.
type Test struct {
	Name   string
	Module string // directory of its module, or "" for the main module
	Dir    string // directory of its package, relative to the root
	Path   string // path by which its file can be opened
	Line   int
}

var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// FindTests returns the tests of all modules below root, regardless of their build constraints.
func FindTests(root string) ([]Test, error) {
	var tests []Test
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && isIgnored(entry.Name()):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go") && !isIgnored(entry.Name()):
			found, err := testsInFile(root, name)
			tests = append(tests, found...)
			return err
		}
		return nil
	})
	return tests, err
}

// isIgnored reports whether a file or directory cannot hold our tests. The directory dev-data
// belongs to make run, whose nodes may delete files during the search.
func isIgnored(name string) bool {
	isHidden := strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
	return isHidden || slices.Contains([]string{"testdata", "node_modules", "dev-data"}, name)
}

func testsInFile(root, name string) ([]Test, error) {
	positions := token.NewFileSet()
	dir := path.Dir(name)
	test := Test{Module: moduleOf(root, dir), Dir: dir, Path: filepath.Join(root, name)}
	file, err := parser.ParseFile(positions, test.Path, nil, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	hasOutput := map[string]bool{}
	for _, example := range doc.Examples(file) {
		hasOutput["Example"+example.Name] = example.Output != "" || example.EmptyOutput
	}
	var tests []Test
	for _, decl := range file.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok || fn.Recv != nil || fn.Name.Name == "TestMain" {
			continue
		}
		test.Name, test.Line = fn.Name.Name, positions.Position(fn.Pos()).Line
		if testName.MatchString(test.Name) || hasOutput[test.Name] {
			tests = append(tests, test)
		}
	}
	return tests, nil
}

func moduleOf(root, dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(filepath.Join(root, dir, "go.mod")); err == nil {
			return dir
		}
	}
	return ""
}
