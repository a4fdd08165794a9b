// Command pack writes the built-in copy of package zonedata from a directory of compiled zone files
// that includes tzdata.zi. The same directory and Go version always give the same bytes.
//
// Usage:
//
//	pack DIRECTORY ZIP_FILE    write the copy
//	pack -check DIRECTORY      fail if the directory has a newer release than the built-in copy
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/triagemq/triagemq/broker/zonedata"
)

func main() {
	err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) != 2:
		return errors.New("usage: pack DIRECTORY ZIP_FILE, or pack -check DIRECTORY")
	case args[0] == "-check":
		return check(args[1])
	}
	return write(args[0], args[1])
}

func check(dir string) error {
	release, err := releaseOf(dir)
	if err != nil {
		return err
	}
	builtIn := zonedata.BuiltInRelease()
	if release > builtIn {
		return fmt.Errorf(`the built-in zone data is %s, but %s has %s; run "make zones" and commit`,
			builtIn, dir, release)
	}
	fmt.Printf("The built-in zone data is %s, and %s has %s.\n", builtIn, dir, release)
	return nil
}

func write(dir, path string) error {
	release, err := releaseOf(dir)
	if err != nil {
		return err
	}
	builtIn := zonedata.BuiltInRelease()
	if release < builtIn {
		return fmt.Errorf("%s has %s, which is older than the built-in %s; upgrade tzdata first", dir, release, builtIn)
	}
	data, err := pack(os.DirFS(dir), release)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return os.WriteFile(path, data, 0o644)
}

func releaseOf(dir string) (string, error) {
	release := zonedata.ReleaseOf(os.DirFS(dir))
	if release == "" {
		return "", fmt.Errorf("%s does not name its release in tzdata.zi or +VERSION", dir)
	}
	return release, nil
}
