package segment

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

func TestDiscardedStreamIsNotStored(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.Discard(1)
	n.apply(10, 1000, 1, 2)
	if _, err := os.Stat(n.path(1, 0)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat() of the discarded segment = %v, want no file", err)
	}
	if _, err := n.Read(1, stream.Position{}); !errors.Is(err, ErrGone) {
		t.Errorf("Read() = %v, want ErrGone", err)
	}
	n.expectAll(2)
}

func TestDiscardedStreamSurvivesSnapshotsAndScrubbing(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.Discard(1)
	n.apply(10, 1000, 1, 2)
	n.snapshot()
	n.apply(10, 1000, 1, 2)
	n.restore(n.snapshot())
	n.NewScrubber().Step(t.Context())
	if logged := n.logged.String(); logged != "" {
		t.Errorf("the store logged %q, want nothing", logged)
	}
	part, err := n.ReadPart(t.Context(), Part{SegmentID: n.logs[1].View().Tail.SegmentID})
	check(t, err)
	if len(part) > 0 {
		t.Errorf("ReadPart() returned %d bytes of a discarded stream, want none", len(part))
	}
	n.expectAll(2)
}

// TestFatalMayWaitForTheEntry has a Fatal that waits for the end of the entry, as the node's does
// in order to name the streams that fill the disk.
func TestFatalMayWaitForTheEntry(t *testing.T) {
	n := newNode(t, stream.Retention{})
	check(t, os.WriteFile(filepath.Join(n.root, "streams"), nil, 0o600)) // makes every write fail
	applied := make(chan struct{})
	n.cfg.Fatal = func(error) { <-applied }
	n.filesMu.Lock() // holds the writer back until apply has filled the next batch too
	go func() {
		defer n.filesMu.Unlock()
		for !n.hasFullBatchBehindWriter() {
			runtime.Gosched()
		}
	}()
	n.apply(3, batchBytes, 1)
	close(applied)
}

func (n *node) hasFullBatchBehindWriter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.writing != nil && n.pending != nil && len(n.pending.data) > batchBytes/2
}
