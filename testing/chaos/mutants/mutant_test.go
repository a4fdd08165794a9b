package mutants

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestMutantsFit finds the mutants that need an update after the product has changed. Each text to
// replace must occur exactly once, and the result must compile.
func TestMutantsFit(t *testing.T) {
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	compiled := listPackages(t, root)
	compile := func(t *testing.T, texts map[string]string) {
		dirs := map[string]bool{}
		for file := range texts {
			dirs[path.Dir(file)] = true
		}
		for dir := range dirs {
			if err := compiled.check(root, dir, texts); err != nil {
				t.Error(err)
			}
		}
	}
	shared := newSchema(root, All())
	compile(t, shared.texts)
	for _, m := range All() {
		for _, variant := range []Mutant{m, m.Control()} {
			if shared.contains(variant) {
				continue
			}
			t.Run(variant.Name, func(t *testing.T) {
				texts, err := variant.sources(root)
				if err != nil {
					t.Fatal(err)
				}
				compile(t, texts)
			})
		}
	}
}

// TestTrialsExist checks that each test that is to catch a mutant still has that name and package.
func TestTrialsExist(t *testing.T) {
	root, err := repositoryRoot()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range All() {
		test := m.Trial.Test
		if test == (Test{}) {
			continue
		}
		files, _ := filepath.Glob(filepath.Join(root, test.Package, "*_test.go"))
		declares := func(file string) bool {
			text, err := os.ReadFile(file)
			return err == nil && strings.Contains(string(text), "\nfunc "+test.Name+"(")
		}
		if !slices.ContainsFunc(files, declares) {
			t.Errorf("mutant %s: package %s has no test %s", m.Name, test.Package, test.Name)
		}
	}
}

// TestCatalog checks that each mutant has a unique name and a complete description.
func TestCatalog(t *testing.T) {
	names, short := map[string]bool{}, 0
	for _, m := range All() {
		if !regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`).MatchString(m.Name) || names[m.Name] {
			t.Errorf("the name %q is invalid or not unique", m.Name)
		}
		names[m.Name] = true
		byTest := m.Trial.Test != (Test{})
		byRun := len(m.Trial.Workloads) > 0 && m.Trial.Length > 0 && len(m.Trial.Checkers) > 0
		if m.About == "" || len(m.Bug) == 0 || byTest == byRun {
			t.Errorf("%s is incomplete, or has both a run and a test: %+v", m.Name, m.Trial)
		}
		if m.Trial.Short {
			short++
			if m.Trial.Needs != Loopback {
				t.Errorf("make test-long cannot run mutant %s, which needs %s", m.Name, m.Trial.Needs)
			}
		}
	}
	if short != 4 {
		t.Errorf("make test-long runs %d mutants, want 4", short)
	}
}

// TestInvalidEdit checks that an edit fails if its old text is missing, occurs twice or equals the
// new text.
func TestInvalidEdit(t *testing.T) {
	for _, e := range []Edit{{"f", "b", "c"}, {"f", "a", "b"}, {"f", "x", "x"}} {
		if text, err := e.apply("a a x"); err == nil {
			t.Errorf("apply(%q) = %q, want an error for the invalid edit %+v", "a a x", text, e)
		}
	}
}

// packages maps the import path of each package of the product to its files and export data.
type packages map[string]*listedPackage

type listedPackage struct {
	ImportPath, Export string
	GoFiles            []string
}

// listPackages runs go list, which also compiles any packages that are not cached.
func listPackages(t *testing.T, root string) packages {
	t.Helper()
	list := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Export,GoFiles", "./cmd/triagemq")
	var stderr bytes.Buffer
	list.Dir, list.Stderr = root, &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	all := packages{}
	for from := json.NewDecoder(bytes.NewReader(out)); from.More(); {
		p := &listedPackage{}
		if err := from.Decode(p); err != nil {
			t.Fatal(err)
		}
		all[p.ImportPath] = p
	}
	return all
}

// check type-checks the package in dir, with texts replacing some of its files.
func (all packages) check(root, dir string, texts map[string]string) error {
	name := module + "/" + dir
	if all[name] == nil {
		return fmt.Errorf("%s is not a package of triagemq", dir)
	}
	set := token.NewFileSet()
	var files []*ast.File
	names := slices.Clone(all[name].GoFiles)
	if texts[dir+"/"+switchFile] != "" {
		names = append(names, switchFile)
	}
	for _, file := range names {
		var text any // If text is nil, the parser reads the file.
		if changed, ok := texts[dir+"/"+file]; ok {
			text = changed
		}
		parsed, err := parser.ParseFile(set, filepath.Join(root, dir, file), text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, parsed)
	}
	exported := func(path string) (io.ReadCloser, error) {
		if all[path] == nil {
			return nil, fmt.Errorf("%s is not a dependency of triagemq", path)
		}
		return os.Open(all[path].Export)
	}
	config := types.Config{Importer: importer.ForCompiler(set, "gc", exported)}
	if _, err := config.Check(name, set, files, nil); err != nil {
		return fmt.Errorf("%s does not compile: %w", strings.TrimPrefix(name, module+"/"), err)
	}
	return nil
}
