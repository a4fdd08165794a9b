//go:build conformance

package conformance

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// npmInstall returns a Suite.Install function that copies a suite's directory into the cache, and
// installs the packages that its package-lock.json pins.
func npmInstall(suite string) func(context.Context, *Cache) error {
	return func(ctx context.Context, c *Cache) error {
		dir, err := c.Folder(suite)
		if err != nil {
			return err
		}
		lock, err := os.ReadFile(filepath.Join(suite, "package-lock.json"))
		if err != nil {
			return err
		}
		installed, _ := os.ReadFile(filepath.Join(dir, "installed.json"))
		if err := copyOver(dir, suite); err != nil || bytes.Equal(lock, installed) {
			return err
		}
		if err := c.Command(ctx, dir, "npm", "ci", "--no-audit", "--no-fund"); err != nil {
			return fmt.Errorf("%w\nnpm and Node.js 18 or later are needed, and the registry must be reachable", err)
		}
		return os.WriteFile(filepath.Join(dir, "installed.json"), lock, 0o644)
	}
}

// copyOver copies the files of a directory, and overwrites existing ones.
func copyOver(to, from string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(from, e.Name()))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, e.Name()), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func npmVersion(suite, name string) func(context.Context, *Cache) (string, error) {
	return func(ctx context.Context, c *Cache) (string, error) {
		text, err := os.ReadFile(filepath.Join(c.Dir, suite, "node_modules", name, "package.json"))
		_, after, _ := strings.Cut(string(text), `"version": "`)
		version, _, _ := strings.Cut(after, `"`)
		return version, err
	}
}
