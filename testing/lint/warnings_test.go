package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const warningsPage = "docs/reference/findings.md"

var (
	documentedCode    = regexp.MustCompile("(?m)^### `([a-z_]+)`$")
	documentedMessage = regexp.MustCompile("(?m)^- (WARN|ERROR) `([^`]+)`: ")
	endOfFirstClause  = regexp.MustCompile(`[;:.] `)
)

// TestWarningsAreDocumented checks that the page lists exactly the warning codes of a cluster and
// the messages that a node logs at the levels WARN and ERROR. The page quotes the first clause of
// each message. It is generated, and the messages are in broker/findings/testdata/reference.tmpl.
func TestWarningsAreDocumented(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(repository, warningsPage))
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]bool{}
	_, warnings, _ := strings.Cut(string(page), "\n## Cluster warnings\n")
	warnings, _, _ = strings.Cut(warnings, "\n## Warnings of the command line\n")
	for _, m := range documentedCode.FindAllStringSubmatch(warnings, -1) {
		documented["code "+m[1]] = true
	}
	for _, m := range documentedMessage.FindAllStringSubmatch(string(page), -1) {
		documented[m[1]+" "+m[2]] = true
	}

	tree, err := loadRepository()
	if err != nil {
		t.Fatal(err)
	}
	found := warningsInSource(tree)
	for _, warning := range slices.Sorted(maps.Keys(found)) {
		if !documented[warning] {
			t.Errorf("%s: %s does not list %q", tree.Fset.Position(found[warning]), warningsPage, warning)
		}
	}
	for _, warning := range slices.Sorted(maps.Keys(documented)) {
		if _, ok := found[warning]; !ok {
			t.Errorf("%s lists %q, which is not in the source", warningsPage, warning)
		}
	}
}

// warningsInSource returns the positions of the server's warning codes ("code no_quorum") and log
// messages ("WARN cannot take a snapshot").
func warningsInSource(tree *Tree) map[string]token.Pos {
	found := map[string]token.Pos{}
	for p, f := range tree.files {
		if f.Test || !below(p.Dir, "broker", "cluster", "transport", "cmd/triagemq/node") {
			continue
		}
		ast.Inspect(f.AST, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if typ, ok := n.Type.(*ast.Ident); ok && typ.Name == "WarningCode" && len(n.Values) == 1 {
					found["code "+leadingLiteral(n.Values[0])] = n.Pos()
				}
			case *ast.CallExpr:
				if level, message := loggedWarning(p, n); message != "" {
					found[level+" "+endOfFirstClause.Split(message, 2)[0]] = n.Pos()
				}
			}
			return true
		})
	}
	return found
}

// loggedWarning returns the level and the message of a call that logs a warning or an error. The
// message is empty for any other call.
func loggedWarning(p *Package, call *ast.CallExpr) (level, message string) {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 {
		return "", ""
	}
	switch name := method.Sel.Name; {
	case name == "Warn", name == "Error":
		return strings.ToUpper(name), leadingLiteral(call.Args[0])
	case name == "warn" && p.Dir == "cluster/membership" && len(call.Args) > 1: // rate-limited
		return "WARN", leadingLiteral(call.Args[1])
	}
	return "", ""
}

// leadingLiteral returns the first string literal of a concatenation, or "" if there is none. An
// ellipsis stands for any variables before it.
func leadingLiteral(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		if text := leadingLiteral(e.X); text != "" {
			return text
		}
		if text := leadingLiteral(e.Y); text != "" {
			return "…" + text
		}
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number yields ""
		return text
	}
	return ""
}
