package servers

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Python returns the path of the interpreter that .ci/servers.d/python installs. Programs such as
// gunicorn are in the same directory.
func Python(t testing.TB) string {
	t.Helper()
	dir := toolDir("python")
	Need(t, filepath.Join(dir, "installed"))
	return filepath.Join(dir, "bin", "python")
}

// PythonPath returns the environment variable with which Python imports the library of this
// checkout.
func PythonPath(t testing.TB) string {
	t.Helper()
	return "PYTHONPATH=" + filepath.Join(Checkout(t), "client", "python", "src")
}

// TypeScriptLibrary builds the TypeScript library if its source has changed, and returns its
// directory. The library's dependencies must be installed.
func TypeScriptLibrary(t testing.TB) (dir string) {
	t.Helper()
	dir = filepath.Join(Checkout(t), "client", "typescript")
	Need(t, "node", "npm", filepath.Join(dir, "node_modules"))
	if err := buildTypeScript(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// LinkNodeModules makes the TypeScript library and its development dependencies available to the
// programs in dir.
func LinkNodeModules(t testing.TB, dir string) {
	t.Helper()
	const script = `mkdir -p node_modules/{.bin,triagemq}
cd node_modules
ln -s "$0"/node_modules/* .
ln -s "$0"/node_modules/.bin/* .bin
cp -R "$0"/{package.json,dist} triagemq
chmod +x triagemq/dist/esm/bin.js
ln -s ../triagemq/dist/esm/bin.js .bin/triagemq-worker`
	link := exec.Command("bash", "-ec", script, TypeScriptLibrary(t))
	link.Dir = dir
	if output, err := link.CombinedOutput(); err != nil {
		t.Fatalf("linking the modules: %v\n%s", err, output)
	}
}

var buildTypeScript = sync.OnceValue(func() error {
	root, err := findCheckout()
	if err != nil {
		return err
	}
	script := filepath.Join(root, ".ci", "servers.d", "typescript")
	if output, err := exec.Command(script).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return nil
})

// Checkout returns the root of the repository that contains the working directory.
func Checkout(t testing.TB) string {
	t.Helper()
	root, err := findCheckout()
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func findCheckout() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := start; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".ci", "servers.d")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("%s is not in a checkout of TriageMQ", start)
}

// toolDir returns the directory into which the script .ci/servers.d/NAME installs.
func toolDir(name string) string {
	cache := filepath.Join(os.Getenv("HOME"), ".cache", "triagemq-tools")
	return filepath.Join(cmp.Or(os.Getenv("TRIAGEMQ_TOOLS"), cache), name)
}
