package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

const operations = "../../docs/operations"

// read returns a file below docs/operations.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(operations, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestConfiguration: a server takes the package's configuration file, as it is and with the lines of a cluster.
func TestConfiguration(t *testing.T) {
	text := read(t, "package/triagemq.toml")
	cluster := regexp.MustCompile(`(?m)^#([a-z])`).ReplaceAllString(text, "$1")
	for name, test := range map[string]struct {
		text  string
		nodes int
	}{"as it is": {text, 1}, "cluster": {cluster, 3}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			secret, file := filepath.Join(dir, "secret"), filepath.Join(dir, "triagemq.toml")
			text := strings.ReplaceAll(test.text, "/etc/triagemq/secret", secret)
			for file, text := range map[string]string{secret: strings.Repeat("s", 44), file: text} {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			c, err := node.Parse([]string{"--config", file}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if c.BootstrapExpect != test.nodes || c.DataDir != "/var/lib/triagemq/node" {
				t.Errorf("%d nodes, data in %s", c.BootstrapExpect, c.DataDir)
			}
		})
	}
}

// TestService: the unit starts the program that the package has, with the file that it has, and is what the page says.
func TestService(t *testing.T) {
	unit, pack, page := read(t, "package/triagemq.service"), read(t, "package/nfpm.yaml"), read(t, "install.md")
	start := regexp.MustCompile(`(?m)^ExecStart=(\S+) server --config (\S+)$`).FindStringSubmatch(unit)
	if start == nil {
		t.Fatal("the unit starts no server")
	}
	for _, file := range start[1:] {
		if !strings.Contains(pack, "dst: "+file+",") {
			t.Errorf("the package has no %s", file)
		}
	}
	lines := regexp.MustCompile("(?m)^\\| `([A-Z][A-Za-z]+=.*?)` \\|").FindAllStringSubmatch(page, -1)
	if len(lines) != 4 {
		t.Errorf("install.md explains %d lines of the unit", len(lines))
	}
	for _, line := range lines {
		if !strings.Contains(unit, "\n"+line[1]+"\n") {
			t.Errorf("the unit has no line %s", line[1])
		}
	}
}

// TestPackageFiles: what nfpm is told to pack is there, or made by .ci/dist.
func TestPackageFiles(t *testing.T) {
	made, err := os.ReadFile("../../.ci/dist")
	if err != nil {
		t.Fatal(err)
	}
	sources := regexp.MustCompile(`(?m)(?:src: |^  (?:post|pre)[a-z]+: )([a-zA-Z0-9.-]+)`).FindAllStringSubmatch(read(t, "package/nfpm.yaml"), -1)
	if len(sources) < 12 {
		t.Fatalf("only %d files are packed", len(sources))
	}
	for _, source := range sources {
		_, err := os.Stat(filepath.Join(operations, "package", source[1]))
		stem, _, _ := strings.Cut(source[1], ".")
		if err != nil && !strings.Contains(string(made), "/package/"+stem) && source[1] != "triagemq" {
			t.Errorf("nobody makes %s", source[1])
		}
	}
}
