//go:build root

package system

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestRootDiskFull fills the disk of one of three nodes, first by publishing and then with another
// file that keeps taking the last free byte. The node then deletes its reserve file, which it
// preallocated to have space in this situation. Publishers must be blocked while consumers
// continue, and must resume when space is freed. If the node exits, it must log why and be able to
// restart. No confirmed message may be lost.
func TestRootDiskFull(t *testing.T) {
	dir := smallDisk(t, 640<<20)
	c := must(harness.Open(harness.Config{
		Binary: harness.Binary(t), Dir: t.TempDir(), Nodes: 3, Args: []string{"--disk-free-low", "128MiB"},
		Hosts: []harness.Host{{IP: "127.0.0.1"}, {IP: "127.0.0.1", DataDir: filepath.Join(dir, "data")}},
	}))(t)
	t.Cleanup(func() {
		c.Close()
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("the end of %s's log:\n%s", n.Name, n.LogTail(30))
			}
		}
	})
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	small := c.Nodes[1]
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{
		Queue: "work", BodyBytes: 64 << 10, Window: 16, Publishers: []*harness.Node{c.Nodes[0]}, Consumers: nil,
	}))(t)

	t.Log("filling the disk by publishing")
	check(t, awaitPublishersBlocked(t, load))
	t.Logf("blocked after %d messages, %d MiB free on the small disk", load.Ledger.Confirmed(), freeMiB(t, dir))
	if !small.Running() {
		t.Fatal("the node with the small disk exited, want it to keep running and block publishers")
	}

	t.Log("filling the remaining space with an unrelated file")
	hog := filepath.Join(dir, "hog")
	check(t, harness.Poll(within(t, 20*time.Second), func() error {
		fillDisk(t, hog)
		if reserve := filepath.Join(small.DataDir, "reserve"); exists(reserve) {
			return errors.New("the node has not deleted its reserve file yet")
		}
		return nil
	}))
	fillDisk(t, hog)
	load.Consume(c.Nodes[0], c.Nodes[2])
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if _, acked := load.Ledger.ByNode(); acked["n1"]+acked["n3"] < 500 {
			return fmt.Errorf("acks by node = %v, want at least 500 on n1 and n3 together", acked)
		}
		return nil
	}))
	t.Logf("consumed 500 messages while the disk was full; node with the small disk running: %v; %d MiB free", small.Running(), freeMiB(t, dir))
	if !small.Running() && !strings.Contains(small.LogTail(50), "is full") {
		t.Errorf("the node exited without logging why:\n%s", small.LogTail(30))
	}

	// One snapshot may be in progress.
	if left := must(filepath.Glob(filepath.Join(small.DataDir, "snapshots", "*.tmp")))(t); len(left) > 1 {
		t.Errorf("unfinished snapshots = %v, want at most one", left)
	}
	if tail := small.LogTail(50); strings.Contains(tail, "is full") && strings.Contains(tail, "no longer be trusted") {
		t.Errorf("the log reports both a full disk and an untrustworthy state, want only the full disk:\n%s", tail)
	}

	t.Log("freeing the disk space")
	check(t, os.Remove(hog))
	if !small.Running() {
		check(t, small.Start())
	}
	check(t, c.AwaitReady(within(t, time.Minute)))
	awaitProgress(t, load, 200)
	load.StopPublishing()
	check(t, load.Drain(within(t, 2*time.Minute)))
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
	checkLedger(t, load)
}

// TestRootNoSpaceAtStart checks that the first start and a later start on a full disk report how
// much space is needed, and succeed once there is enough.
func TestRootNoSpaceAtStart(t *testing.T) {
	dir := smallDisk(t, 300<<20)
	hog := filepath.Join(dir, "hog")
	fillDisk(t, hog)
	c := must(harness.Open(harness.Config{
		Binary: harness.Binary(t), Dir: t.TempDir(), Nodes: 1, Args: []string{"--disk-free-low", "32MiB"},
		Hosts: []harness.Host{{IP: "127.0.0.1", DataDir: filepath.Join(dir, "data")}},
	}))(t)
	t.Cleanup(c.Close)
	n := c.Nodes[0]
	refuses := func() {
		t.Helper()
		code, err := n.AwaitExit(within(t, 30*time.Second))
		if err != nil {
			t.Fatalf("%v; the disk has %d MiB free, and the log ends with:\n%s", err, freeMiB(t, dir), n.LogTail(20))
		}
		if code == 0 {
			t.Error("exit code on a full disk = 0, want a failure")
		}
		if tail := n.LogTail(5); !strings.Contains(tail, "is full") || !strings.Contains(tail, "MiB are needed") {
			t.Errorf("the log does not say that the disk is full and how much space is needed:\n%s", tail)
		}
	}
	refuses()
	check(t, os.Remove(hog))
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	n.Kill()
	os.Remove(filepath.Join(n.DataDir, "reserve"))
	fillDisk(t, hog)
	check(t, n.Start())
	refuses()
	check(t, os.Remove(hog))
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
}

// smallDisk mounts a new ext4 file system until the test ends, and returns its path.
func smallDisk(t *testing.T, sizeBytes int64) string {
	t.Helper()
	d, err := disk.Open(disk.Ext4, t.TempDir(), sizeBytes)
	if errors.Is(err, disk.ErrUnsupported) {
		t.Skip(err)
	}
	check(t, err)
	t.Cleanup(func() { check(t, d.Close()) })
	return d.Path()
}

// fillDisk creates or extends a file until the disk is full. One pass is not enough, because ext4
// sometimes has a free block again after the sync.
func fillDisk(t *testing.T, path string) {
	t.Helper()
	f := must(os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))(t)
	defer f.Close()
	for isFull := false; !isFull; {
		isFull = appendUntilFull(t, f) == 0
	}
}

// appendUntilFull appends to a file until a write finds no space, and syncs it. It returns the
// number of bytes that it has written.
func appendUntilFull(t *testing.T, f *os.File) (writtenBytes int) {
	t.Helper()
	for size := 1 << 20; size > 0; {
		n, err := f.Write(make([]byte, size))
		writtenBytes += n
		if errors.Is(err, syscall.ENOSPC) {
			size /= 16
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Sync(); err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return writtenBytes
}

func freeMiB(t *testing.T, dir string) uint64 {
	t.Helper()
	var st syscall.Statfs_t
	check(t, syscall.Statfs(dir, &st))
	return st.Bavail * uint64(st.Bsize) >> 20
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// awaitPublishersBlocked waits until no publish has been confirmed for three seconds.
func awaitPublishersBlocked(t *testing.T, load *harness.Load) error {
	last, at := -1, time.Now()
	return harness.Poll(within(t, 2*time.Minute), func() error {
		if n := load.Ledger.Confirmed(); n != last {
			last, at = n, time.Now()
		}
		if time.Since(at) < 3*time.Second {
			return fmt.Errorf("publishers are not blocked yet: %d messages confirmed", last)
		}
		return nil
	})
}
