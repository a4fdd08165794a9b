package conformance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Cache is a directory in the user's cache directory that keeps the suites' downloads between runs.
type Cache struct {
	Dir     string
	refresh func(context.Context) error // runs "apt-get update", at most once
}

// OpenCache returns the cache, and creates its directory if necessary.
func OpenCache() (*Cache, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	c := &Cache{Dir: filepath.Join(base, "triagemq-conformance")}
	var once sync.Once
	var failed error
	c.refresh = func(ctx context.Context) error {
		once.Do(func() { failed = command(ctx, "", "apt-get", "update", "-q") })
		return failed
	}
	return c, os.MkdirAll(c.Dir, 0o755)
}

// Prepare installs a suite's dependencies.
func (c *Cache) Prepare(ctx context.Context, s Suite) error {
	if s.Available != nil {
		if err := s.Available(); err != nil {
			return err
		}
	}
	if err := c.debian(ctx, s.Debian); err != nil {
		return err
	}
	for _, name := range s.Unpacked {
		if err := c.unpack(ctx, name); err != nil {
			return err
		}
	}
	if s.Install == nil {
		return nil
	}
	return s.Install(ctx, c)
}

// Folder creates a subdirectory of the cache and returns its path.
func (c *Cache) Folder(name string) (string, error) {
	dir := filepath.Join(c.Dir, name)
	return dir, os.MkdirAll(dir, 0o755)
}

// Unpacked returns the directory into which a package from Suite.Unpacked is extracted.
func (c *Cache) Unpacked(name string) string { return filepath.Join(c.Dir, "debian", name) }

// DebianVersion returns a Suite.Version function that reports the installed version of a package.
func DebianVersion(name string) func(context.Context, *Cache) (string, error) {
	return func(ctx context.Context, _ *Cache) (string, error) {
		out, err := exec.CommandContext(ctx, "dpkg-query", "-W", "-f", "${Version}", name).Output()
		return strings.TrimSpace(string(out)), err
	}
}

// debian installs the named packages that are not installed yet.
func (c *Cache) debian(ctx context.Context, names []string) error {
	var missing []string
	for _, name := range names {
		if out, err := exec.CommandContext(ctx, "dpkg-query", "-W", "-f", "${db:Status-Status}", name).Output(); err != nil || string(out) != "installed" {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	// Wait for the lock, because another apt-get may be running.
	install := append([]string{"apt-get", "install", "-o", "DPkg::Lock::Timeout=300", "-q", "-y", "--no-install-recommends"}, missing...)
	if os.Geteuid() != 0 {
		return fmt.Errorf("missing Debian packages; as root: %s", strings.Join(install, " "))
	}
	return c.runApt(ctx, "", install...)
}

// unpack downloads and extracts a package without installing it.
func (c *Cache) unpack(ctx context.Context, name string) error {
	to := c.Unpacked(name)
	if _, err := os.Stat(to); err == nil {
		return nil
	}
	dir, err := os.MkdirTemp(c.Dir, "download-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o777); err != nil { // apt-get downloads as an unprivileged user
		return err
	}
	if err := c.runApt(ctx, dir, "apt-get", "download", "-q", name); err != nil {
		return err
	}
	found, err := filepath.Glob(filepath.Join(dir, name+"_*.deb"))
	if err != nil || len(found) != 1 {
		return errors.Join(fmt.Errorf("apt-get download %s left %d packages", name, len(found)), err)
	}
	fresh := filepath.Join(dir, "unpacked")
	if err := command(ctx, dir, "dpkg", "-x", found[0], fresh); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return os.Rename(fresh, to)
}

// Conda returns the directory of the named conda environment.
func (c *Cache) Conda(name string) string { return filepath.Join(c.Dir, "conda", name) }

// conda creates an environment with packages from conda-forge, given as NAME=VERSION, unless it
// already has exactly those.
func (c *Cache) conda(ctx context.Context, name string, packages ...string) error {
	to, want := c.Conda(name), strings.Join(packages, " ")
	if have, err := os.ReadFile(to + ".packages"); err == nil && string(have) == want {
		return nil
	}
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	if err := command(ctx, "", append([]string{"micromamba", "create", "-y", "-q", "-p", to, "-c", "conda-forge"}, packages...)...); err != nil {
		return err
	}
	return os.WriteFile(to+".packages", []byte(want), 0o644)
}

// runApt runs an apt command. If it fails, runApt updates the package lists and tries once more.
func (c *Cache) runApt(ctx context.Context, dir string, args ...string) error {
	first := command(ctx, dir, args...)
	if first == nil {
		return nil
	}
	if err := c.refresh(ctx); err != nil {
		return errors.Join(first, err)
	}
	return command(ctx, dir, args...)
}

// Command runs an installer in dir. An error includes the last lines of its output.
func (c *Cache) Command(ctx context.Context, dir string, args ...string) error {
	return command(ctx, dir, args...)
}

func command(ctx context.Context, dir string, args ...string) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive", "LC_ALL=C.UTF-8")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, tail(string(out), 20))
	}
	return nil
}
