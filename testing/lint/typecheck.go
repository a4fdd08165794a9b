package lint

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"strings"
)

// checker type-checks the packages of a tree from their parsed files. It reads the types of the
// standard library from the build cache.
type checker struct {
	tree     *Tree
	standard types.Importer
	done     map[string]*checked // by directory
}

type checked struct {
	types *types.Package
	info  *types.Info
	err   error
}

func newChecker(t *Tree) *checker {
	return &checker{tree: t, standard: importer.ForCompiler(t.Fset, "gc", openExportData), done: map[string]*checked{}}
}

// openExportData opens the compiled form of a package. The importer's own search needs GOROOT,
// which a program that was built with -trimpath does not know.
func openExportData(importPath string) (io.ReadCloser, error) {
	file, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", importPath).Output()
	if err != nil {
		return nil, fmt.Errorf("go list %s: %w", importPath, err)
	}
	return os.Open(strings.TrimSpace(string(file)))
}

var errNotFound = errors.New("no such package in the tree")

// Import implements types.Importer.
func (c *checker) Import(importPath string) (*types.Package, error) {
	dir, ok := localDir(importPath)
	if !ok {
		return c.standard.Import(importPath)
	}
	for _, p := range c.tree.Packages {
		if p.Dir == dir {
			pkg, err := c.load(p)
			return pkg.types, err
		}
	}
	return nil, errNotFound
}

// load type-checks the non-test files of a package that are part of the build. If there are errors,
// it returns the first one together with the partial result.
func (c *checker) load(p *Package) (*checked, error) {
	if pkg, ok := c.done[p.Dir]; ok {
		return pkg, pkg.err
	}
	pkg := &checked{info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
	c.done[p.Dir] = pkg
	var files []*ast.File
	for _, f := range p.Files {
		if f.Built && !f.Test {
			files = append(files, f.AST)
		}
	}
	config := types.Config{Importer: c, Error: func(err error) {
		if pkg.err == nil {
			pkg.err = err
		}
	}}
	// config.Error has already recorded the error.
	pkg.types, _ = config.Check(path.Join(Module, p.Dir), c.tree.Fset, files, pkg.info)
	return pkg, pkg.err
}
