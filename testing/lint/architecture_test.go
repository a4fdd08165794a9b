package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

var (
	documentedStep   = regexp.MustCompile("(?m)^\\| \\d+ \\| ([^|]+) \\| `([^`]+)` \\|")
	documentedMethod = regexp.MustCompile("`([^`]+)`")
)

// TestArchitectureNamesExist checks that each method in the architecture page's paths is declared
// in the file that the page gives.
func TestArchitectureNamesExist(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(repository, "docs/design/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	tree, err := loadRepository()
	if err != nil {
		t.Fatal(err)
	}
	declared := map[[2]string]bool{} // by file and method
	for _, f := range tree.files {
		for _, decl := range f.AST.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv != nil {
				declared[[2]string{f.Name, receiver(fn).Name + "." + fn.Name.Name}] = true
			}
		}
	}
	steps := documentedStep.FindAllStringSubmatch(string(page), -1)
	if len(steps) == 0 {
		t.Fatal("the page has no steps")
	}
	for _, step := range steps {
		for _, method := range documentedMethod.FindAllStringSubmatch(step[1], -1) {
			if !declared[[2]string{step[2], method[1]}] {
				t.Errorf("%s does not declare %s", step[2], method[1])
			}
		}
	}
}
