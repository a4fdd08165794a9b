package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const sampleLibrary = `package sample

const base = 10

func Print() { print(sum(1)) }

func sum(n int) (total int) {
	defer func() { total *= 2 }()
	total, extra := base, n
	return total + extra
}
`

// TestBuildActivatesOnlyItsMutant runs the mutants of a small program.
func TestBuildActivatesOnlyItsMutant(t *testing.T) {
	root := writeSampleModule(t)
	edit := func(old, changed string) []Edit { return []Edit{{"sample/sample.go", old, changed}} }
	minus := Mutant{Name: "minus", Bug: edit("+ extra", "- extra")}
	staged := Mutant{Name: "staged", Bug: edit("*= 2", "*= 3"), Stage: edit("sum(1)", "sum(2)")}
	constant := Mutant{Name: "constant", Bug: edit("= 10", "= 20")}
	stale := Mutant{Name: "stale", Bug: edit("missing", "")}
	malformed := Mutant{Name: "malformed", Bug: edit("return", "return {")}
	shared := newSchema(root, []Mutant{minus, staged, constant, stale, malformed})
	for _, c := range []struct {
		mutant   Mutant
		isShared bool
		want     string
	}{
		{minus, true, "18"},
		{minus.Control(), true, "22"},
		{staged, true, "36"},
		{staged.Control(), true, "24"},
		{constant, false, "42"},
		{Mutant{Name: minus.Name, Bug: edit("+ extra", "* extra")}, false, "20"},
	} {
		if got := shared.contains(c.mutant); got != c.isShared {
			t.Errorf("the schema contains %+v: %t, want %t", c.mutant, got, c.isShared)
		}
		binary, err := c.mutant.build(t.Context(), root, t.TempDir(), shared)
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(binary).CombinedOutput()
		if err != nil || string(out) != c.want {
			t.Errorf("%s printed %q (error: %v), want %s", c.mutant.Name, out, err, c.want)
		}
	}
	for want, m := range map[string]Mutant{"0 times": stale, "does not compile": malformed} {
		_, err := m.build(t.Context(), root, t.TempDir(), shared)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("building %s returned %v, want an error with %q", m.Name, err, want)
		}
	}
}

func writeSampleModule(t *testing.T) (root string) {
	root = t.TempDir()
	for name, text := range map[string]string{
		"go.mod":               "module " + module + "\n",
		"sample/sample.go":     sampleLibrary,
		"cmd/triagemq/main.go": "package main\n\nimport \"" + module + "/sample\"\n\nfunc main() { sample.Print() }\n",
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}
