package library

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/servers"
)

// The tests in this file build and install the packages without network access. Each program
// prints the result of a job that adds 20 and 22. They are not parallel, because they would take
// CPU time from tests that have timeouts.

func TestPythonPackage(t *testing.T) {
	python := servers.Python(t)
	repository, n := commitPythonLibrary(t), startNode(t)
	for name, source := range map[string]func(*project) string{
		"wheel": func(p *project) string {
			// This builds a source archive, and then the wheel from that archive.
			p.run(python, "-m", "build", "--no-isolation", "--outdir", "dist", filepath.Join(repository, "client", "python"))
			return p.onlyMatch("dist/*.whl")
		},
		"git": func(*project) string { return "git+file://" + repository + "#subdirectory=client/python" },
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, "python", n.URL())
			// The environment shares pika, pip and the build back end with the tools' interpreter.
			p.run(python, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
			installed := p.path("venv/bin/python")
			p.run(installed, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir", source(p))

			const packages = "venv/lib/python*/site-packages/"
			p.onlyMatch(packages + "triagemq/py.typed")
			p.expectLicense(packages + "triagemq-*.dist-info/licenses/LICENSE")
			p.start(installed, "-m", "triagemq", "worker", "shop:app")
			expectEqual(t, "the result", p.run(installed, "shop.py"), "42")
		})
	}
}

// commitPythonLibrary returns a new git repository that has the library as it is in the working
// tree, so that the test also sees uncommitted changes.
func commitPythonLibrary(t *testing.T) string {
	const script = `git -C "$0" ls-files -z --cached --others --exclude-standard LICENSE .gitignore client/python |
  tar -C "$0" --null --ignore-failed-read -T - -c | tar -x
git init --quiet
git add .
git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit --quiet -m library`
	p := &project{T: t, dir: t.TempDir(), env: os.Environ()}
	p.run("bash", "-euo", "pipefail", "-c", script, servers.Checkout(t))
	return p.dir
}

func TestTypeScriptPackage(t *testing.T) {
	tarball, n := packTarball(t), startNode(t)
	installed := newProject(t, "node")
	installed.installTarball(tarball)
	for name, test := range map[string]func(*project){
		"publint": func(p *project) { p.run(nodeTool(p.T, "publint"), "--strict", tarball) },
		"licenses": func(p *project) {
			p.expectLicense("node_modules/triagemq/LICENSE")
			p.onlyMatch("node_modules/triagemq/dist/LICENSE-amqplib")
		},
		"module": func(p *project) {
			p.start(p.path("node_modules/.bin/triagemq-worker"), "./shop.mjs")
			expectEqual(p.T, "the result", p.run("node", "enqueue.mjs"), "42")
		},
		"commonjs": func(p *project) { expectEqual(p.T, "the result", p.run("node", "alone.cjs"), "42") },
		"bundle": func(p *project) {
			p.bundle("alone.cjs", "bundle.cjs")
			expectEqual(p.T, "the result", p.run("node", "bundle.cjs"), "42")
		},
		"entry-points": checkEntryPoints,
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, "node", n.URL())
			p.run("cp", "-RP", installed.path("node_modules"), ".")
			test(p)
		})
	}
}

// checkEntryPoints checks the types of every entry point, and loads each, in both module systems.
func checkEntryPoints(p *project) {
	modules := filepath.Join(servers.TypeScriptLibrary(p.T), "node_modules")
	for _, scope := range []string{"@types", "@opentelemetry"} {
		check(p.T, os.Symlink(filepath.Join(modules, scope), p.path("node_modules/"+scope)))
	}
	p.run("cp", "types.ts", "types.mts")
	p.run("cp", "types.ts", "types.cts")
	p.run(nodeTool(p.T, "tsc"), "--strict", "--module", "node16", "--target", "es2022", "--types", "node", "types.mts", "types.cts")
	p.run("node", "types.mjs")
	p.run("node", "types.cjs")
}

// onlyMatch returns the path of the one file that matches a pattern.
func (p *project) onlyMatch(pattern string) string {
	p.Helper()
	matches := must(filepath.Glob(p.path(pattern)))(p.T)
	expectEqual(p.T, "the number of files that match "+pattern, len(matches), 1)
	return matches[0]
}

func (p *project) expectLicense(pattern string) {
	p.Helper()
	got := must(os.ReadFile(p.onlyMatch(pattern)))(p.T)
	want := must(os.ReadFile(filepath.Join(servers.Checkout(p.T), "LICENSE")))(p.T)
	if strings.TrimSpace(string(got)) != strings.TrimSpace(string(want)) {
		p.Errorf("%s differs from the repository's LICENSE", pattern)
	}
}
