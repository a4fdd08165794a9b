package monitoring

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sourceNames holds the names that the product's source has as string literals.
type sourceNames struct {
	// metrics has whole names, the starts of computed names, which end with an underscore, and the
	// names of per-queue metrics without RabbitMQ's prefix. Some labels look like names too.
	metrics  []string
	families []string // of /metrics/detailed
}

var metricLiteral = regexp.MustCompile(`^(triagemq|rabbitmq|queue)_[a-z0-9_]+$`)

// readSource reads package metrics, and every other file of the server that imports Prometheus.
func readSource(t *testing.T) (names sourceNames) {
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		if filepath.Base(filepath.Dir(path)) == "relay" { // It is not part of a node.
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		isExporter := filepath.Base(filepath.Dir(path)) == "metrics"
		if !isExporter && !bytes.Contains(text, []byte(`"github.com/prometheus/`)) {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if err == nil {
			names.addFile(file)
		}
		return err
	}
	for _, dir := range []string{"broker", "cluster", "cmd/triagemq", "transport"} {
		check(t, filepath.WalkDir(filepath.Join("../..", dir), visit))
	}
	names.families = slices.Compact(slices.Sorted(slices.Values(names.families)))
	names.metrics = slices.DeleteFunc(names.metrics, func(name string) bool {
		return name == detailedPrefix || slices.Contains(names.families, name)
	})
	if len(names.metrics) < 100 {
		t.Fatalf("found %d names of metrics in the source, want at least 100", len(names.metrics))
	}
	return names
}

func (s *sourceNames) addFile(file *ast.File) {
	for node := range ast.Preorder(file) {
		if text := stringOf(node); metricLiteral.MatchString(text) {
			s.metrics = append(s.metrics, text)
		}
		if variable, ok := node.(*ast.ValueSpec); ok {
			s.families = append(s.families, familiesOf(variable)...)
		}
	}
}

// familiesOf returns the elements or keys of a variable such as families or groupFamilies.
func familiesOf(variable *ast.ValueSpec) (families []string) {
	name := strings.ToLower(variable.Names[0].Name)
	if !strings.HasSuffix(name, "families") || len(variable.Values) != 1 {
		return nil
	}
	list, ok := variable.Values[0].(*ast.CompositeLit)
	if !ok {
		return nil
	}
	for _, element := range list.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok {
			element = pair.Key
		}
		if family := stringOf(element); family != "" {
			families = append(families, family)
		}
	}
	return families
}

// stringOf returns the text of a string literal, or "" for any other node.
func stringOf(node ast.Node) string {
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	return literal.Value[1 : len(literal.Value)-1]
}

// checkReported returns an error if the scrapes lack a metric that the source names.
func (s sourceNames) checkReported(found catalog) error {
	missing := slices.DeleteFunc(slices.Clone(s.metrics), found.explains)
	if len(missing) > 0 {
		return fmt.Errorf("no node reports %s; use the feature in startClusterWithEveryFeature",
			strings.Join(missing, ", "))
	}
	return nil
}

// explains reports whether a literal is the name of a metric or label, or a part of such a name
// that sourceNames.metrics allows.
func (c catalog) explains(literal string) bool {
	for m := range c {
		isName := m.name == literal || m.name == rabbitPrefix+literal
		isStart := strings.HasSuffix(literal, "_") && strings.HasPrefix(m.name, literal)
		if isName || isStart || slices.Contains(strings.Split(m.labels, ", "), literal) {
			return true
		}
	}
	return false
}
