package lint

import (
	"go/ast"
	"strings"
)

// concurrentPrefix begins the names of the tests that `make race` runs in fsm and fsm/store.
const concurrentPrefix = "TestConcurrent"

// Goroutines reports test code in fsm and fsm/store that starts a goroutine outside a test whose
// name begins with concurrentPrefix. The race detector does not run their other tests. It could
// find nothing in them, because the state machine starts no goroutines either (see Purity).
func Goroutines(t *Tree) []Finding {
	var found []Finding
	for p, f := range t.files {
		if (p.Dir != "fsm" && p.Dir != "fsm/store") || !f.Test {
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
