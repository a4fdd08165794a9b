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
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// corruptFiles returns an injector that kills a node and then corrupts its data directory. If the
// node has its own disk, the changes are made durable on that disk.
func corruptFiles(corrupt func(dataDir string) error) injector {
	return func(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
		n.Kill()
		return restart(n), corrupt(n.DataDir)
	}
}

// flipLog flips a random bit in the newest segment of the Raft log.
func flipLog(dataDir string) error {
	path, used, err := newestFile(filepath.Join(dataDir, "log", "*.wal"))
	if err != nil {
		return err
	}
	return flipRandomBit(path, used)
}

// flipSnapshot flips a random bit in the newest snapshot, or in the log if there is no snapshot.
func flipSnapshot(dataDir string) error {
	path, used, err := newestFile(filepath.Join(dataDir, "snapshots", "*", "state.bin"))
	if errors.Is(err, os.ErrNotExist) {
		return flipLog(dataDir)
	}
	if err != nil {
		return err
	}
	return flipRandomBit(path, used)
}

// flipData flips a bit in a data file of a running node. Data files hold the messages that have
// been moved out of memory, and are part of snapshots. The fault ends when no snapshot contains the
// file anymore, or when the node has exited because it needed the corrupt message first.
func flipData(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	snapshots := filepath.Join(n.DataDir, "snapshots", "*[0-9]")
	path, used, err := newestFile(filepath.Join(snapshots, "data-*"))
	if err == nil {
		err = flipRandomBit(path, used)
	}
	if errors.Is(err, os.ErrNotExist) {
		return restart(n), nil
	}
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healTimeout+scrubCycle(snapshots))
		defer cancel()
		err := harness.Poll(ctx, func() error {
			left, err := filepath.Glob(filepath.Join(snapshots, filepath.Base(path)))
			if len(left) > 0 && n.Running() {
				return fmt.Errorf("the corrupt file %s has not been replaced", left[0])
			}
			return err
		})
		return errors.Join(err, a.restartAfterFailure(n))
	}, err
}

// scrubCycle returns how long a node may take to reach any one of its data files. It verifies 8 MiB
// per second, and then pauses for nine times as long, or for at least 30 seconds.
func scrubCycle(snapshots string) time.Duration {
	paths, _ := filepath.Glob(filepath.Join(snapshots, "data-*")) // The pattern is valid.
	sizes := map[string]int64{}                                   // Snapshots share their files.
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sizes[info.Name()] = info.Size()
		}
	}
	var pass time.Duration
	for _, sizeBytes := range sizes {
		pass += time.Duration(sizeBytes) * time.Second / (8 << 20)
	}
	return pass + max(9*pass, 30*time.Second)
}

// flipSegment flips a bit in a random segment of a running node. It needs no heal, because the node
// repairs the file when a reader, the scrubber or a snapshot transfer reaches the damage.
func flipSegment(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	paths, err := filepath.Glob(filepath.Join(n.DataDir, "streams", "stream-*"))
	if len(paths) == 0 {
		return nil, err
	}
	path := paths[rand.N(len(paths))]
	info, err := os.Stat(path)
	if err == nil && info.Size() > 0 {
		err = flipRandomBit(path, int(info.Size()))
	}
	if errors.Is(err, os.ErrNotExist) { // Retention has removed it.
		return nil, nil
	}
	return nil, err
}

// truncateLog cuts off half of the used part of the newest log segment.
func truncateLog(dataDir string) error {
	path, used, err := newestFile(filepath.Join(dataDir, "log", "*.wal"))
	if err != nil {
		return err
	}
	return modifyFile(path, func(f *os.File) error { return f.Truncate(int64(used / 2)) })
}

// newestFile returns the last file by name that matches pattern and has content, and the number of
// bytes in use. Trailing zeros do not count, because log segments are preallocated.
func newestFile(pattern string) (path string, used int, err error) {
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

// flipRandomBit flips one bit in the first used bytes of a file.
func flipRandomBit(path string, used int) error {
	at := rand.Int64N(int64(used))
	return modifyFile(path, func(f *os.File) error {
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, at); err != nil {
			return err
		}
		b[0] ^= 1 << rand.IntN(8)
		_, err := f.WriteAt(b, at)
		return err
	})
}

func modifyFile(path string, change func(*os.File) error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(change(f), f.Sync(), f.Close())
}
