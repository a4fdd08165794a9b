package library

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/testing/servers"
)

// These tests run the tests of the libraries' examples, each in a copy of its directory.

func TestDjangoExample(t *testing.T)  { testPythonExample(t, "django") }
func TestFastAPIExample(t *testing.T) { testPythonExample(t, "fastapi") }
func TestExpressExample(t *testing.T) { testNodeExample(t, "express") }
func TestBullMQExample(t *testing.T)  { testNodeExample(t, "bullmq-port") }

func testPythonExample(t *testing.T, name string) {
	t.Parallel()
	// The library is not installed, so pytest cannot find its plugin.
	runPytest(t, copyExample(t, name), "-p", "triagemq.testing.pytest_plugin", "-o", "python_files=test_*.py tests.py")
}

func testNodeExample(t *testing.T, name string) {
	t.Parallel()
	dir := copyExample(t, name)
	check(t, os.RemoveAll(filepath.Join(dir, "node_modules")))
	servers.LinkNodeModules(t, dir)
	runNodeTests(t, dir, "*.test.*js")
}

func copyExample(t *testing.T, name string) (dir string) {
	dir = t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join(servers.Checkout(t), "docs", "examples", name))))
	return dir
}
