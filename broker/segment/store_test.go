package segment

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestReadersFollowTheWriter(t *testing.T) {
	const entries, perEntry = 300, 7
	n := newNode(t, stream.Retention{SegmentBytes: 16 << 10})
	n.apply(0, 0, 1, 2)
	var readers sync.WaitGroup
	for i := range uint64(4) {
		r := n.reader(1+i%2, stream.Position{})
		readers.Go(func() {
			for next := uint64(0); next < entries*perEntry; {
				record, ok, err := r.TryNext(t.Context())
				switch {
				case err != nil || ok && record.Offset != next || !ok && next%perEntry != 0:
					t.Errorf("got offset %d (ok %v, error %v), want %d or the end of a whole entry", record.Offset, ok, err, next)
					return
				case ok:
					next++
				case r.Wait(t.Context()) != nil:
					return
				}
			}
		})
	}
	for range entries {
		n.apply(perEntry, 100, 1, 2)
	}
	readers.Wait()
}

func TestWait(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*node)
		want  error
	}{
		"an append":                {func(n *node) { n.apply(1, 10, 1) }, nil},
		"a deletion":               {func(n *node) { n.remove(1) }, ErrGone},
		"a snapshot that lacks it": {func(n *node) { n.restore(snapshot{}) }, ErrGone},
		"the node's shutdown":      {func(n *node) { n.Close() }, errClosed},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				n := newNode(t, stream.Retention{})
				n.apply(3, 10, 1, 2)
				r := n.reader(1, stream.Position{Offset: 100})
				expectEnd(t, r)
				woken := make(chan error, 1)
				go func() { woken <- r.Wait(t.Context()) }()
				n.apply(1, 10, 2)
				check(t, n.flush())
				if synctest.Wait(); len(woken) > 0 {
					t.Fatal("Wait returned although the stream has not changed")
				}
				c.event(n)
				check(t, <-woken)
				if _, ok, err := r.TryNext(t.Context()); ok || err != c.want {
					t.Errorf("TryNext = %v, %v; want false, %v", ok, err, c.want)
				}
			})
		})
	}
}

func TestStreamThatDoesNotExist(t *testing.T) {
	n := newNode(t, stream.Retention{})
	if _, err := n.Read(1, stream.Position{}); !errors.Is(err, ErrGone) {
		t.Errorf("Read() = %v, want ErrGone", err)
	}
	part, err := n.ReadPart(t.Context(), Part{SegmentID: stream.SegmentID{Stream: 1}})
	check(t, err)
	if len(part) > 0 {
		t.Errorf("ReadPart() returned %d bytes, want none", len(part))
	}
}

func TestEntryLargerThanABatch(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.apply(2, batchBytes+12345, 1, 2)
	n.expectAll(1)
	n.expectAll(2)
	n.expectFiles()
}

func TestApplyWaitsForAWriterThatIsBehind(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.filesMu.Lock() // stands in for a disk that hangs
	applied := make(chan struct{})
	go func() {
		defer close(applied)
		n.apply(3*batchBytes>>20, 1<<20, 1)
	}()
	for full := false; !full; runtime.Gosched() {
		n.mu.Lock()
		full = n.writing != nil && n.pending != nil && len(n.pending.data) > batchBytes-1<<10
		n.mu.Unlock()
	}
	select {
	case <-applied:
		t.Error("apply has buffered more than two batches")
	default:
	}
	n.filesMu.Unlock()
	<-applied
	n.expectAll(1)
}

func TestStreamsAndReadersHoldNoDescriptors(t *testing.T) {
	n := newNode(t, stream.Retention{})
	var serials []uint64
	for serial := range uint64(300) {
		serials = append(serials, serial+1)
	}
	n.apply(2, 10, serials...)
	for _, serial := range serials {
		expect(t, n.reader(serial, stream.Position{}), serial, 0, 1)
	}
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	if err != nil || len(descriptors) == 0 {
		t.Skip("this system does not list file descriptors")
	}
	for _, d := range descriptors {
		if target, _ := os.Readlink(d); strings.HasPrefix(target, n.root) {
			t.Fatalf("%s is still open", target)
		}
	}
}

func TestReadersShareAMemoryBudget(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode(t, stream.Retention{})
		n.buffers = newBuffers(4 * readAheadBytes) // one read-ahead buffer, and one large message
		n.apply(2, 2*readAheadBytes, 1)
		n.apply(2000, 100, 2)
		n.apply(1, 8*readAheadBytes, 3)
		first, second := n.reader(1, stream.Position{}), n.reader(1, stream.Position{})
		expect(t, first, 1, 0, 1)
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() {
			_, _, err := second.TryNext(ctx)
			result <- err
		}()
		if synctest.Wait(); len(result) > 0 {
			t.Fatalf("two readers hold a large message (%v)", <-result)
		}

		ahead, other := n.reader(2, stream.Position{}), n.reader(2, stream.Position{})
		expect(t, ahead, 2, 0, 1)
		if expect(t, other, 2, 0, 1000); len(ahead.buffer.bytes) != readAheadBytes || len(other.buffer.bytes) != smallBytes {
			t.Errorf("readers of small messages have buffers of %d and %d bytes", len(ahead.buffer.bytes), len(other.buffer.bytes))
		}

		if cancel(); !errors.Is(<-result, context.Canceled) {
			t.Error("a reader that waits for memory ignores its context")
		}
		first.Release()
		expect(t, second, 1, 0, 2)
		expectEnd(t, second)
		expect(t, first, 1, 1, 2)
		first.Close()
		n.expectAll(3) // larger than the whole budget
	})
}

func TestWriteErrorIsFatal(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.apply(1, 10, 1)
	path := n.path(1, 0)
	check(t, os.Remove(path))
	check(t, os.Mkdir(path, 0o700))
	r := n.reader(1, stream.Position{Offset: 1})
	n.apply(3*batchBytes>>20, 1<<20, 1) // must not block
	if err := <-n.fatal; !strings.Contains(err.Error(), "no confirmed message is lost") {
		t.Errorf("fatal error = %v", err)
	}
	if _, _, err := r.TryNext(t.Context()); err == nil {
		t.Error("a reader of a failed store gets no error")
	}
	if err := n.Freeze(n.views()).Save(nil); err == nil || !strings.Contains(err.Error(), "cannot store") {
		t.Errorf("Save = %v, want the write error", err)
	}
}

func TestTemporaryDirectory(t *testing.T) {
	parent := t.TempDir()
	t.Setenv("TMPDIR", parent)
	s := New(Config{Logger: hclog.NewNullLogger()})
	count := func() int {
		check(t, s.flush())
		entries, _ := os.ReadDir(parent)
		return len(entries)
	}
	log := stream.NewLog(1)
	if s.Publish(*log.View()); count() != 0 {
		t.Error("an empty stream has created a directory")
	}
	log.Append(&stream.Writer{Sink: s}, message(1, 0, 10), 0, stream.Retention{})
	if s.Publish(*log.View()); count() != 1 {
		t.Error("there is no temporary directory")
	}
	s.Close()
	if entries, _ := os.ReadDir(parent); len(entries) > 0 {
		t.Error("Close has left the temporary directory")
	}
}
