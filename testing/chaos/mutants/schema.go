package mutants

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Each package of a schema gets a file with a variable that holds the name of the active mutant.
const (
	switchFile     = "active_mutant.go"
	switchVariable = "activeMutant"
)

// schema is a version of the source that contains many mutants. A linker flag selects the active
// one. Compiling fsm and its dependents for each mutant would take longer than the trials do. A
// function that a mutant changes becomes:
//
//	func f() error {
//		if activeMutant == "NAME" {
//			return func() error { CHANGED BODY }()
//		}
//		ORIGINAL BODY
//	}
type schema struct {
	texts   map[string]string // the changed and added files, by path relative to the repository root
	members map[string]Mutant // by name
}

// newSchema combines the mutants and controls that change only the bodies of functions. It leaves
// out a mutant whose edits no longer apply, so that only the build of that mutant fails.
func newSchema(root string, all []Mutant) schema {
	s := schema{texts: map[string]string{}, members: map[string]Mutant{}}
	files := map[string]*splitFile{}
	for _, m := range all {
		if m.Trial.Test != (Test{}) {
			continue
		}
		for _, variant := range []Mutant{m, m.Control()} {
			if addBranches(root, variant, files) {
				s.members[variant.Name] = variant
			}
		}
	}
	for name, file := range files {
		s.texts[name] = file.join()
		declaration := fmt.Sprintf("package %s\n\nvar %s string\n", file.packageName, switchVariable)
		s.texts[path.Join(path.Dir(name), switchFile)] = declaration
	}
	return s
}

// addBranches adds the changed bodies of a mutant to the files, and reports whether it could.
func addBranches(root string, m Mutant, files map[string]*splitFile) bool {
	texts, err := m.sources(root)
	if err != nil {
		return false
	}
	originals, changes := map[string]*splitFile{}, map[string]*splitFile{}
	for name, text := range texts {
		content, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if err != nil {
			return false
		}
		original, changed := split(string(content)), split(text)
		if original == nil || changed == nil || !slices.Equal(original.outside, changed.outside) {
			return false
		}
		originals[name], changes[name] = original, changed
	}
	for name, changed := range changes {
		if files[name] == nil {
			files[name] = originals[name]
		}
		for i, function := range changed.functions {
			files[name].functions[i].addBranch(m.Name, function.body)
		}
	}
	return true
}

// contains reports whether the schema has a mutant with the same name and the same edits.
func (s schema) contains(m Mutant) bool {
	member, ok := s.members[m.Name]
	return ok && slices.Equal(member.edits(), m.edits())
}

// activate returns the linker flags that activate a member of a schema.
func activate(m Mutant) []string {
	flags := map[string]bool{}
	for _, e := range m.edits() {
		flags[fmt.Sprintf("-X=%s/%s.%s=%s", module, path.Dir(e.File), switchVariable, m.Name)] = true
	}
	return slices.Sorted(maps.Keys(flags))
}

// splitFile is a Go file that is divided into the bodies of its functions and the text around them.
type splitFile struct {
	packageName string
	functions   []function
	outside     []string // the text before each body, and after the last one
}

type function struct {
	results  string // as in the signature; may be empty
	body     string // without its braces
	branches string // the statements that run the bodies of mutants
}

// split returns nil if the text is not valid Go.
func split(text string) *splitFile {
	parsed, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	between := func(from, to token.Pos) string { return text[from-parsed.FileStart : to-parsed.FileStart] }
	file := &splitFile{packageName: parsed.Name.Name}
	next := parsed.FileStart
	for _, declaration := range parsed.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		file.outside = append(file.outside, between(next, f.Body.Lbrace+1))
		file.functions = append(file.functions, function{
			results: strings.TrimSpace(between(f.Type.Params.End(), f.Body.Lbrace)),
			body:    between(f.Body.Lbrace+1, f.Body.Rbrace),
		})
		next = f.Body.Rbrace
	}
	file.outside = append(file.outside, between(next, parsed.FileEnd))
	return file
}

func (f *splitFile) join() string {
	var text strings.Builder
	for i, function := range f.functions {
		text.WriteString(f.outside[i] + function.branches + function.body)
	}
	return text.String() + f.outside[len(f.functions)]
}

// addBranch wraps the body in a function literal, where its labels and named results keep their
// meaning.
func (f *function) addBranch(mutant, body string) {
	if body == f.body {
		return
	}
	call := fmt.Sprintf("func() %s {%s}()", f.results, body)
	statements := "return " + call
	if f.results == "" {
		statements = call + "\nreturn"
	}
	f.branches += fmt.Sprintf("\nif %s == %q {\n%s\n}\n", switchVariable, mutant, statements)
}
