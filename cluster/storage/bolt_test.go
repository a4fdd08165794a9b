package storage

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// TestBoltFileThatDidNotFitIsCreatedAgain stops the creation of a file after each of its first
// pages, as a full disk does. The limit on file sizes applies to a whole process, so the test runs
// in one of its own.
func TestBoltFileThatDidNotFitIsCreatedAgain(t *testing.T) {
	const childVariable = "TEST_WITH_FILE_SIZE_LIMIT"
	if os.Getenv(childVariable) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), childVariable+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &usual); err != nil {
		t.Fatal(err)
	}
	open := func(path string, limitBytes uint64) error {
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: limitBytes, Max: usual.Max}); err != nil {
			t.Fatal(err)
		}
		var s Stores
		_, err := s.openBolt(path)
		return errors.Join(err, s.Close())
	}
	for pages := range 4 {
		path := filepath.Join(t.TempDir(), "stable.bolt")
		err := open(path, uint64(pages*os.Getpagesize()))
		if !errors.Is(err, syscall.EFBIG) {
			t.Errorf("with room for %d pages, the error is %v, want EFBIG", pages, err)
		}
		err = open(path, usual.Cur)
		if err != nil {
			t.Errorf("after an attempt with room for %d pages: %v", pages, err)
		}
	}
}
