package lint

import (
	"go/ast"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/suites"
)

// concurrentPrefix begins the names of the tests that `make race` runs in sequential packages.
const concurrentPrefix = "TestConcurrent"

func isSequential(dir string) bool {
	return slices.Contains(strings.Fields(suites.SequentialPackages), dir)
}

// Goroutines reports code in a sequential package that starts a goroutine outside a test whose name
// begins with concurrentPrefix. The race detector does not run the other tests of these packages,
// and could find nothing in them.
func Goroutines(t *Tree) []Finding {
	var found []Finding
	for p, f := range t.files {
		if !isSequential(p.Dir) {
			continue
		}
		for _, decl := range f.AST.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(fn.Name.Name, concurrentPrefix) {
				continue
			}
			for n := range ast.Preorder(decl) {
				if startsGoroutine(n) {
					found = append(found, t.at(n.Pos(), "the race detector does not see this goroutine: start it in a test named "+concurrentPrefix+"..."))
				}
			}
		}
	}
	return found
}

// startsGoroutine reports whether n is a go statement, or names a function such as WaitGroup.Go or
// time.AfterFunc.
func startsGoroutine(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GoStmt:
		return true
	case *ast.SelectorExpr:
		return n.Sel.Name == "Go" || n.Sel.Name == "AfterFunc"
	}
	return false
}
