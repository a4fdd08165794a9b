package nemesis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/testing/harness"
)

// damage does harm to a node's folder while its process is gone. What is written goes through the node's own disk, where it has one, and is durable there.
func damage(harm func(folder string) error) striker {
	return func(_ context.Context, _ *Arena, n *harness.Node) (heal, error) {
		n.Kill()
		return starts(n), harm(n.DataDir)
	}
}

func flipLog(folder string) error {
	path, used, err := newest(filepath.Join(folder, "log", "*.wal"))
	if err != nil {
		return err
	}
	return flip(path, used)
}

func flipSnapshot(folder string) error {
	path, used, err := newest(filepath.Join(folder, "snapshots", "*", "state.bin"))
	if errors.Is(err, os.ErrNotExist) {
		return flipLog(folder)
	}
	if err != nil {
		return err
	}
	return flip(path, used)
}

// flipData is over when no snapshot has the file any more, or the node has ended because it needed the message first.
func flipData(_ context.Context, _ *Arena, n *harness.Node) (heal, error) {
	snapshots := filepath.Join(n.DataDir, "snapshots", "*[0-9]")
	path, used, err := newest(filepath.Join(snapshots, "data-*"))
	if err == nil {
		err = flip(path, used)
	}
	if errors.Is(err, os.ErrNotExist) {
		return starts(n), nil
	}
	return func(ctx context.Context) error {
		err := harness.Poll(ctx, func() error {
			left, err := filepath.Glob(filepath.Join(snapshots, filepath.Base(path)))
			if len(left) > 0 && n.Running() {
				return fmt.Errorf("%s is damaged, and still there", left[0])
			}
			return err
		})
		return errors.Join(err, starts(n)(ctx))
	}, err
}

// cutLog leaves half of what is in use.
func cutLog(folder string) error {
	path, used, err := newest(filepath.Join(folder, "log", "*.wal"))
	if err != nil {
		return err
	}
	return alter(path, func(f *os.File) error { return f.Truncate(int64(used / 2)) })
}

// newest returns the last of the files that match, by name, which has anything in it, and how much: files of the log are longer than what is in use.
func newest(pattern string) (path string, used int, err error) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		return "", 0, err
	}
	slices.Sort(paths)
	for _, path := range slices.Backward(paths) {
		content, err := os.ReadFile(path)
		if err != nil {
			return "", 0, err
		}
		if used := len(bytes.TrimRight(content, "\x00")); used > 0 {
			return path, used, nil
		}
	}
	return "", 0, fmt.Errorf("%s: %w", pattern, os.ErrNotExist)
}

// flip changes one bit, anywhere in what is in use.
func flip(path string, used int) error {
	at := rand.Int64N(int64(used))
	return alter(path, func(f *os.File) error {
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, at); err != nil {
			return err
		}
		b[0] ^= 1 << rand.IntN(8)
		_, err := f.WriteAt(b, at)
		return err
	})
}

func alter(path string, change func(*os.File) error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(change(f), f.Sync(), f.Close())
}
