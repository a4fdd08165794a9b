package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/suites"
)

// sampleTests misbehave as the variable FAULTS says.
const sampleTests = `package a

import (
	"os"
	"strings"
	"testing"
)

func has(fault string) bool { return strings.Contains(os.Getenv("FAULTS"), fault) }

func TestMain(m *testing.M) {
	m.Run()
	if has("leak") {
		os.Exit(1)
	}
}

func TestPaused(t *testing.T) { t.Parallel() }

func TestFirst(t *testing.T) {
	t.Log("a quiet remark")
	if has("skip") {
		t.Skip("needs a disk")
	}
}

func TestSecond(t *testing.T) {
	t.Run("good", func(t *testing.T) {})
	t.Run("bad(1)", func(t *testing.T) {
		if has("fail") {
			t.Error("the wrong result")
		}
		if has("crash") {
			t.Log("the last words")
			os.Exit(3)
		}
	})
}
`

// checkout is a git repository with a Go module, in which a runner runs the real go command.
type checkout struct {
	*runner
	t      *testing.T
	output strings.Builder
}

func newCheckout(t *testing.T) *checkout {
	t.Setenv(resultsVariable, t.TempDir())
	t.Setenv("TRIAGEMQ_TEST_SERVERS", "")
	c := &checkout{t: t}
	c.runner = newRunner(t.TempDir(), &c.output)
	c.write("go.mod", "module "+mainModule+"\n")
	c.write("a/a_test.go", sampleTests)
	c.mustGit("init")
	c.mustGit("config", "user.name", "test")
	c.mustGit("config", "user.email", "test@example.org")
	c.mustGit("config", "commit.gpgsign", "false")
	c.commit()
	return c
}

func (c *checkout) write(name, text string) {
	c.t.Helper()
	file := filepath.Join(c.root, name)
	c.check(os.MkdirAll(filepath.Dir(file), 0o755))
	c.check(os.WriteFile(file, []byte(text), 0o644))
}

func (c *checkout) commit() {
	c.t.Helper()
	c.mustGit("add", ".")
	c.mustGit("commit", "--allow-empty", "--message", "a change")
}

func (c *checkout) mustGit(args ...string) {
	c.t.Helper()
	_, err := c.git(args...)
	c.check(err)
}

// next prepares another run, with the given faults and an empty output.
func (c *checkout) next(faults string) {
	c.env = append(c.env, "FAULTS="+faults)
	c.output.Reset()
}

func (c *checkout) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%v\n%s", err, &c.output)
	}
}

func (c *checkout) wantError(err error, part string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		c.t.Errorf("error = %v, want one with %q\n%s", err, part, &c.output)
	}
}

func (c *checkout) wantOutput(parts ...string) {
	c.t.Helper()
	for _, part := range parts {
		if !strings.Contains(c.output.String(), part) {
			c.t.Errorf("the output lacks %q:\n%s", part, &c.output)
		}
	}
}

func (c *checkout) wantNoOutput(part string) {
	c.t.Helper()
	if strings.Contains(c.output.String(), part) {
		c.t.Errorf("the output has %q:\n%s", part, &c.output)
	}
}

func (c *checkout) wantFailures(res result, want ...string) {
	c.t.Helper()
	var got []string
	for _, f := range res.Failures {
		got = append(got, f.What)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("failures = %q, want %q\n%s", got, want, &c.output)
	}
}

func sampleSuite(call suites.GoTest) suites.Suite {
	call.Timeout = time.Minute
	return suites.Suite{Name: "sample", Tests: []suites.GoTest{call}}
}
