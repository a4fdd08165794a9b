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
)

// languages has a row for each library.
var languages = []language{
	{name: "go", command: sync.OnceValues(buildGoDriver)},
}

// language describes the driver of one library.
type language struct {
	name string
	// command prepares the driver, and returns its program and arguments.
	command func() ([]string, error)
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

func buildGoDriver() ([]string, error) {
	program := filepath.Join(buildDir, "godriver")
	if output, err := exec.Command("go", "build", "-o", program, "./godriver").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, output)
	}
	return []string{program}, nil
}

// forEachLanguage runs a subtest for each library.
func forEachLanguage(t *testing.T, test func(t *testing.T, l language)) {
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) { test(t, l) })
	}
}
