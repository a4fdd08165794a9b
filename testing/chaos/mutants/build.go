package mutants

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const module = "github.com/triagemq/triagemq"

// Build compiles the mutant below dir, which it creates if necessary. It does not modify the
// source, but passes the changed files to the compiler as an overlay. Most mutants share their
// compiled packages (see schema), so only the first build takes more than a few seconds.
func (m Mutant) Build(ctx context.Context, dir string) (binary string, err error) {
	root, err := repositoryRoot()
	if err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(filepath.Join(dir, m.Name)); err != nil {
		return "", err
	}
	return m.build(ctx, root, dir, newSchema(root, All()))
}

func (m Mutant) build(ctx context.Context, root, dir string, shared schema) (binary string, err error) {
	texts, err := m.sources(root)
	if err != nil {
		return "", err
	}
	linkerFlags := "-w"
	if shared.contains(m) {
		texts = shared.texts
		linkerFlags += " " + strings.Join(activate(m), " ")
	}
	overlay, err := writeOverlay(root, dir, texts)
	if err != nil {
		return "", err
	}
	binary = filepath.Join(dir, "triagemq")
	// With the default compiler flags, running the tests has already cached the unchanged packages.
	build := exec.CommandContext(ctx, "go", "build", "-overlay", overlay, "-ldflags", linkerFlags, "-o", binary, "./cmd/triagemq")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("mutants: %s does not compile: %w\n%s", m.Name, err, out)
	}
	return binary, nil
}

// writeOverlay writes the changed files and the overlay file that lists them (see "go help build").
// It returns the path of the overlay file.
func writeOverlay(root, dir string, texts map[string]string) (file string, err error) {
	replace := map[string]string{}
	for name, text := range texts {
		changed := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(changed), 0o700); err != nil {
			return "", err
		}
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(name))] = changed
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	file = filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}

// repositoryRoot returns the root of the checkout that contains the working directory.
func repositoryRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		head, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(head), "module "+module+"\n") {
			return dir, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", fmt.Errorf("mutants: run this command inside a checkout of %s, because mutants are built from source", module)
		}
		dir = up
	}
}
