package storage

import (
	"bytes"
	"errors"
	"io"
	"os"
	"reflect"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestSnapshotReachesDiskSteadily holds the writer of snapshots to its promise: never more than steadyBytes wait for the disk.
func TestSnapshotReachesDiskSteadily(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	synced, most := 0, 0
	w := steadyWriter{stepBytes: steadyBytes, w: &out, sync: func() error {
		most, synced = max(most, out.Len()-synced), out.Len()
		return nil
	}}
	large := bytes.Repeat([]byte("0123456789abcdef"), (3*steadyBytes+4096)/16)
	for _, part := range [][]byte{large[:1], large[1:4097], large[4097:]} {
		if n, err := w.Write(part); n != len(part) || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
		}
	}
	most = max(most, out.Len()-synced)
	if most > steadyBytes {
		t.Errorf("%d bytes waited for the disk, want %d at most", most, steadyBytes)
	}
	if !bytes.Equal(out.Bytes(), large) {
		t.Error("what arrived is not what was written")
	}
}

// TestFailedSyncFailsSnapshot: what a failed fsync was to write may be lost, and no later one would say so.
func TestFailedSyncFailsSnapshot(t *testing.T) {
	t.Parallel()
	broken := errors.New("the disk is gone")
	w := steadyWriter{stepBytes: steadyBytes, w: &bytes.Buffer{}, sync: func() error { return broken }}
	if _, err := w.Write(make([]byte, 2*steadyBytes)); !errors.Is(err, broken) {
		t.Errorf("error %v, want %v", err, broken)
	}
}

// smallFiles is a file system on which so many bytes are free.
type smallFiles struct {
	left, open int
}

type smallFile struct{ on *smallFiles }

func (s *smallFiles) create(string) (File, error) {
	if s.left == 0 {
		return nil, syscall.ENOSPC
	}
	s.open++
	return smallFile{s}, nil
}

func (f smallFile) Write(b []byte) (int, error) {
	n := min(len(b), f.on.left)
	if f.on.left -= n; n < len(b) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func (f smallFile) Sync() error { return nil }

func (f smallFile) Close() error {
	f.on.open--
	return nil
}

// TestSnapshotWithoutSpaceLeavesNothing: wherever the space ends.
func TestSnapshotWithoutSpaceLeavesNothing(t *testing.T) {
	t.Parallel()
	s, err := openSnapshots(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	const state = 100_000
	for _, left := range []int{0, 1, state - 1, state, state + 10} {
		files := &smallFiles{left: left}
		s.NewFile = files.create
		s.Full.Store(false)
		sink, err := s.Create(1, 10, 1, raft.Configuration{}, 1, nil)
		if err == nil {
			if _, err = sink.Write(make([]byte, state)); err == nil {
				err = sink.Close()
			}
			if cancelled := sink.Cancel(); cancelled != nil {
				t.Errorf("%d bytes free: cancelling: %v", left, cancelled)
			}
		}
		if !IsFull(err) || !s.Full.Load() {
			t.Errorf("%d bytes free: %v, noted: %v", left, err, s.Full.Load())
		}
		if entries, err := os.ReadDir(s.Path); files.open != 0 || len(entries) != 0 || err != nil {
			t.Errorf("%d bytes free: %d files are open, %v there, %v", left, files.open, entries, err)
		}
	}
}

// TestRaftReadsOurSnapshots: earlier releases read them with raft's own store.
func TestRaftReadsOurSnapshots(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := openSnapshots(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	conf := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a"}}}
	sink, err := s.Create(1, 10, 2, conf, 7, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	theirs, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotKeep, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := theirs.List()
	if err != nil || len(list) != 1 {
		t.Fatalf("%v, %v", list, err)
	}
	meta, state, err := theirs.Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	want := raft.SnapshotMeta{Version: 1, ID: sink.ID(), Index: 10, Term: 2, Configuration: conf, ConfigurationIndex: 7, Size: 5}
	if got, err := io.ReadAll(state); string(got) != "state" || err != nil || !reflect.DeepEqual(*meta, want) {
		t.Errorf("%q, %v, %+v", got, err, meta)
	}
}
