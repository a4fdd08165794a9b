package examples

import (
	"context"
	"errors"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
	"github.com/triagemq/triagemq/testing/servers"
	"github.com/triagemq/triagemq/testing/terminal"
)

const pageTimeout = 2 * time.Minute // a page normally takes seconds

func TestMain(m *testing.M) {
	code := m.Run()
	harness.RemoveBinary()
	os.Exit(code)
}

// prepare holds, for each example, a function that creates the prerequisites of its README in a
// copy of its directory.
var prepare = map[string]func(t *testing.T, dir string){
	"accounts": nil, "order": nil, "reminder": nil, "reports": nil, "search-index": nil, "sign-up": nil, "worker": nil,
	"thumbnails": func(t *testing.T, dir string) {
		for _, name := range []string{"library/1.png", "library/2.png", "portrait.png"} {
			write(t, filepath.Join(dir, name), picture(t))
		}
	},
	"celery": func(t *testing.T, dir string) {
		servers.Need(t, "celery")
		if err := servers.DeferCelerySignals(filepath.Join(dir, "shop.py")); err != nil {
			t.Fatal(err)
		}
	},
	"php": func(t *testing.T, dir string) {
		servers.Need(t, "php", "/usr/share/php/PhpAmqpLib/autoload.php")
		write(t, filepath.Join(dir, "vendor/autoload.php"), "<?php require 'PhpAmqpLib/autoload.php';")
	},
	"java": func(t *testing.T, dir string) {
		for _, jar := range []string{"/usr/share/java/amqp-client.jar", "/usr/share/java/slf4j-api.jar"} {
			servers.Need(t, "javac", jar)
			link := filepath.Join(dir, "lib", filepath.Base(jar))
			if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(jar, link)); err != nil {
				t.Fatal(err)
			}
		}
	},
}

// libraryExamples use the Python and TypeScript libraries. They have their own tests, which run
// with those of the libraries.
var libraryExamples = []string{"bullmq-port", "django", "express", "fastapi"}

func installNodePackages(t *testing.T, dir string) {
	servers.Need(t, "node", "npm")
	install := exec.Command("npm", "install", "--prefer-offline", "--no-audit")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		servers.Missing(t, fmt.Sprintf("the npm registry (%s)", out))
	}
}

// TestPages runs the commands in each example's README in a separate module, as a user would after
// copying the example.
func TestPages(t *testing.T) {
	pages, err := filepath.Glob("*/README.md")
	pages = slices.DeleteFunc(pages, func(page string) bool { return slices.Contains(libraryExamples, filepath.Dir(page)) })
	if err != nil || len(pages) != len(prepare) {
		t.Fatalf("%d pages, and %d known: %v", len(pages), len(prepare), err)
	}
	cluster := harness.StartConfig(t, harness.Config{Nodes: 3, SQS: true})
	web, err := ports.Take(1)
	if err != nil {
		t.Fatal(err)
	}
	defer web.Close()
	here := strings.NewReplacer("127.0.0.1:8080", fmt.Sprintf("127.0.0.1:%d", web.Ports[0]))
	env := append(os.Environ(), "TRIAGEMQ_URL=http://"+cluster.Nodes[0].HTTP, "PATH="+filepath.Dir(harness.Binary(t))+":/usr/bin:"+os.Getenv("PATH"),
		fmt.Sprintf("AMQP_URL=amqp://guest:guest@%s,amqp://guest:guest@%s", cluster.Nodes[0].AMQP, cluster.Nodes[1].AMQP))
	for _, page := range pages {
		name := filepath.Dir(page)
		if name == "reports" {
			continue // It comes last, because it turns on records and leaves dead letters.
		}
		t.Run(name, func(t *testing.T) {
			dir := copyExample(t, name, here)
			if make := prepare[name]; make != nil {
				make(t, dir)
			}
			resetEmails(t, cluster.Nodes[0], name)
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
			defer cancel()
			if err := terminal.Follow(ctx, here.Replace(string(text)), dir, env); err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("reports", func(t *testing.T) { checkReports(t, cluster.Nodes[0], env) })
}

// resetEmails deletes the queue that several examples share, so that none of them receives a
// message that an earlier one had not acknowledged when it was interrupted.
//
// The minimal worker prints its first line before it creates the queue. A person cannot publish in
// between, but this test can, so that example starts with an empty queue.
func resetEmails(t *testing.T, n *harness.Node, example string) {
	t.Helper()
	err := harness.DeleteQueue(n, "emails")
	if err == nil && example == "worker" {
		err = harness.Declare(n, "emails", nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// copyExample copies an example into a new module that uses the client from this checkout.
func copyExample(t *testing.T, example string, here *strings.Replacer) (dir string) {
	dir = t.TempDir()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "go.mod"), "module example.org/program\n\ngo 1.26.0\n")
	write(t, filepath.Join(dir, "go.work"), "go 1.26.0\n\nuse (\n\t.\n\t"+root+"\n)\n")
	for _, file := range programs(t, example) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, filepath.Base(file)), here.Replace(string(text)))
	}
	return dir
}

func programs(t *testing.T, example string) []string {
	files, err := filepath.Glob(filepath.Join(example, "*.*"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(files, func(f string) bool { return filepath.Ext(f) == ".md" })
}

// TestPagesLinkToPrograms checks that each README links to its programs.
func TestPagesLinkToPrograms(t *testing.T) {
	for name := range prepare {
		text, err := os.ReadFile(filepath.Join(name, "README.md"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range programs(t, name) {
			program := filepath.Base(file)
			if filepath.Ext(program) != ".json" && !strings.Contains(string(text), "]("+program+")") {
				t.Errorf("the page of %s has no link to %s", name, program)
			}
		}
	}
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func picture(t *testing.T) string {
	var b strings.Builder
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, 640, 480))); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
