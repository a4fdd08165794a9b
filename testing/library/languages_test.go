package library

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// languages has a row for each library.
var languages = []language{
	{name: "go", command: goDriver},
	{name: "python", command: pythonDriver("pydriver/driver.py")},
	{name: "typescript", command: nodeDriver("tsdriver/driver.mjs")},
}

// language describes the driver of one library.
type language struct {
	name string
	// command prepares the driver, and returns its program and arguments. It skips the test if
	// the language's tools are not installed.
	command func(*testing.T) []string
}

// pythonDriver returns the command of a Python script, which can import triagemq.
func pythonDriver(script string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{"env", servers.PythonPath(t), servers.Python(t), script}
	}
}

// nodeDriver returns the command of a Node.js script, which can import client/typescript/dist.
func nodeDriver(script string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		servers.TypeScriptLibrary(t)
		return []string{"node", script}
	}
}

// buildDir holds the drivers that the tests have built.
var buildDir string

func TestMain(m *testing.M) {
	var err error
	buildDir, err = os.MkdirTemp("", "triagemq-drivers-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
	harness.RemoveBinary()
}

func goDriver(t *testing.T) []string { return must(buildGoDriver())(t) }

var buildGoDriver = sync.OnceValues(func() ([]string, error) {
	program := filepath.Join(buildDir, "godriver")
	if output, err := exec.Command("go", "build", "-o", program, "./godriver").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, output)
	}
	return []string{program}, nil
})

// forEachLanguage runs a subtest for each library.
func forEachLanguage(t *testing.T, test func(t *testing.T, l language)) {
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			l.command(t)
			test(t, l)
		})
	}
}
