package lint

import "go/ast"

// mayReadSegments lists the directories that may read stored records without a cursor.
var mayReadSegments = []string{"broker/cursor", "broker/segment", "fsm/stream", "testing"}

// Cursors reports code in the product that reads a stream without package broker/cursor. Such code
// would get the records of open and aborted transactions. It allows a method named ReadStream to
// pass the call on.
func Cursors(t *Tree) []Finding {
	var found []Finding
	for p, f := range t.files {
		if f.Test || below(p.Dir, mayReadSegments...) {
			continue
		}
		for _, decl := range f.AST.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Name.Name == "ReadStream" {
				continue
			}
			for n := range ast.Preorder(decl) {
				if name := rawRead(n); name != "" {
					found = append(found, t.at(n.Pos(), name+" can return aborted records: use broker/cursor"))
				}
			}
		}
	}
	return found
}

// rawRead returns the name through which a node opens or uses a segment reader, or "".
func rawRead(n ast.Node) string {
	switch n := n.(type) {
	case *ast.CallExpr: // The method of the Go client has three arguments.
		if sel, ok := n.Fun.(*ast.SelectorExpr); ok && sel.Sel.Name == "ReadStream" && len(n.Args) == 2 {
			return sel.Sel.Name
		}
	case *ast.SelectorExpr:
		name := n.Sel.Name
		if name == "TryNext" || name == "TryNextRaw" || name == "ParseRecord" && isIdentifier(n.X, "stream") {
			return name
		}
	}
	return ""
}
