package helm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/servers"
)

const (
	operations = "../../docs/operations/"
	chart      = operations + "helm/triagemq"
	everything = "--values=testdata/everything.yaml"
	image      = "--set=image.repository=triagemq,image.tag=build-1"
)

// tools runs helm and kubectl. They get none of the test's environment, so they cannot reach a
// developer's own cluster.
type tools struct {
	t          *testing.T
	kubeconfig string
	namespace  string
}

// try runs a program and returns its standard output. A warning counts as an error.
func (c tools) try(program string, args ...string) (string, error) {
	c.t.Helper()
	args = append([]string{"--kubeconfig=" + c.kubeconfig, "--namespace=" + c.namespace}, args...)
	cmd := exec.CommandContext(c.t.Context(), servers.KubernetesProgram(c.t, program), args...)
	// The home directory holds the cache of API resources, which the tests of one server share.
	cmd.Env = []string{"HOME=" + filepath.Dir(c.kubeconfig)}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil || strings.Contains(strings.ToLower(stderr.String()), "warn") {
		return "", fmt.Errorf("%s %s: %v\n%s", program, strings.Join(args[2:], " "), err, &stderr)
	}
	return string(out), nil
}

func (c tools) run(program string, args ...string) string {
	c.t.Helper()
	out, err := c.try(program, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

// refuses checks that helm fails with an error that contains want.
func (c tools) refuses(want string, args ...string) {
	c.t.Helper()
	_, err := c.try("helm", args...)
	if err == nil {
		c.t.Fatalf("helm %s succeeded, want an error with %q", strings.Join(args, " "), want)
	}
	// The first line repeats the arguments.
	_, message, _ := strings.Cut(err.Error(), "\n")
	if !strings.Contains(message, want) {
		c.t.Errorf("want an error with %q, got: %v", want, err)
	}
}

// offline returns tools that know no cluster.
func offline(t *testing.T) tools {
	return tools{t, writeFile(t, t.TempDir(), "kubeconfig", ""), "default"}
}

// render returns the objects of a release named triagemq.
func render(t *testing.T, args ...string) objects {
	t.Helper()
	return decode(t, offline(t).run("helm", append([]string{"template", "triagemq", chart}, args...)...))
}

// values returns the argument for a values file with the given text.
func values(t *testing.T, text string) string {
	return "--values=" + writeFile(t, t.TempDir(), "values.yaml", text)
}

// eventually waits until check returns nil. Most checks start a process, so it polls slowly.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	again := time.NewTicker(400 * time.Millisecond)
	defer again.Stop()
	for end := time.Now().Add(3 * time.Minute); ; <-again.C {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
