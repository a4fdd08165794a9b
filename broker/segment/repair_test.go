package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/broker/internal/scrub"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// The stream of newCluster has a sealed segment with several index entries, and a growing one.
const (
	clusterMessages = 400
	bodyBytes       = 1000
)

// newCluster returns nodes that have the same stream, and a snapshot with most of it.
func newCluster(t reporter, size int) (nodes []*node) {
	for range size {
		n := newNode(t, stream.Retention{SegmentBytes: 256 << 10})
		n.apply(clusterMessages-10, bodyBytes, 1)
		n.snapshot()
		n.apply(10, bodyBytes, 1)
		for _, other := range nodes {
			n.peers, other.peers = append(n.peers, other), append(other.peers, n)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func flipBit(t reporter, path string, position uint32) {
	b, err := os.ReadFile(path)
	check(t, err)
	b[position] ^= 0x10
	check(t, os.WriteFile(path, b, 0o600))
}

func (n *node) expectLogged(text string, count int) {
	n.t.Helper()
	if logged := n.logged.String(); strings.Count(logged, text) != count {
		n.t.Fatalf("want %q %d times in the log:\n%s", text, count, logged)
	}
}

// scrub runs one step, and finishes the pass if that has started one.
func (n *node) scrub(t *testing.T, c *Scrubber) {
	for c.Step(t.Context()); len(c.remaining) > 0; {
		c.Step(t.Context())
	}
}

func forEachDamage(t *testing.T, test func(t *testing.T, n *node)) {
	removeEverywhere := func(n *node, path string) {
		check(t, os.Remove(n.Folder().SegmentPath(filepath.Base(path))))
		check(t, os.Remove(path))
	}
	for name, damage := range map[string]func(n *node){
		"a flipped bit":       func(n *node) { flipBit(n.t, n.path(1, 0), 100_000) },
		"a corrupt length":    func(n *node) { flipBit(n.t, n.path(1, 1), headBytes) },
		"a short file":        func(n *node) { check(t, os.Truncate(n.path(1, 0), 70_000)) },
		"an empty tail":       func(n *node) { check(t, os.Truncate(n.path(1, 1), 0)) },
		"a missing file":      func(n *node) { removeEverywhere(n, n.path(1, 0)) },
		"a missing tail":      func(n *node) { removeEverywhere(n, n.path(1, 1)) },
		"a missing directory": func(n *node) { check(t, os.RemoveAll(filepath.Dir(n.path(1, 0)))) },
		"a misplaced record": func(n *node) {
			b, err := os.ReadFile(n.path(1, 0))
			check(t, err)
			length := stream.RecordBytes(b[headBytes:])
			copy(b[headBytes+length:], b[headBytes:][:length])
			check(t, os.WriteFile(n.path(1, 0), b, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newCluster(t, 2)[0]
			damage(n)
			test(t, n)
			n.expectFiles()
			if logged := n.logged.String(); n.Damaged() != 0 || !strings.Contains(logged, "check the disk") {
				t.Errorf("after the repair, Damaged = %d, and the log is:\n%s", n.Damaged(), logged)
			}
			n.snapshot()
			if n.snapshot(); n.Usage().Faulty {
				t.Error("the new snapshot counts as faulty")
			}
			n.expectIntactSnapshots()
		})
	}
}

func TestReaderRepairs(t *testing.T) {
	forEachDamage(t, func(t *testing.T, n *node) {
		if n.expectAll(1); !n.Usage().Faulty {
			t.Error("the repair does not ask for a new snapshot")
		}
	})
}

// TestScrubberRepairs also checks that the damage stops neither appends nor snapshots.
func TestScrubberRepairs(t *testing.T) {
	forEachDamage(t, func(t *testing.T, n *node) {
		n.apply(5, bodyBytes, 1)
		n.peers[0].apply(5, bodyBytes, 1)
		n.snapshot()
		n.scrub(t, n.NewScrubber())
	})
}

// TestRepairCombinesDamagedCopies damages any bytes on two nodes, as long as each record and the
// index are intact on one of them.
func TestRepairCombinesDamagedCopies(t *testing.T) {
	nodes := newCluster(t, 2)
	v := nodes[0].logs[1].View()
	recordBytes := (v.At(0).RecordsEnd - headBytes) / uint32(v.At(0).Next)
	rapid.Check(t, func(t *rapid.T) {
		i := rapid.IntRange(0, 1).Draw(t, "segment")
		segment := v.At(i)
		anywhere := rapid.OneOf(rapid.Uint32Range(0, segment.Bytes-1), rapid.Uint32Range(segment.Bytes-100, segment.Bytes-1))
		part := func(position uint32) uint32 { return (max(position, headBytes) - headBytes) / recordBytes }
		for _, position := range rapid.SliceOfNDistinct(anywhere, 1, 5, part).Draw(t, "positions") {
			flipBit(t, nodes[rapid.IntRange(0, 1).Draw(t, "node")].path(1, i), position)
		}
		for _, n := range nodes {
			check(t, n.repair(t.Context(), segment.SegmentID))
			check(t, n.verify(segment))
		}
	})
}

func TestCorruptIndex(t *testing.T) {
	for size, want := range map[int]string{1: "cannot repair", 2: "repaired a corrupt"} {
		n := newCluster(t, size)[0]
		flipBit(t, n.path(1, 0), n.logs[1].View().At(0).RecordsEnd+30)
		expect(t, n.reader(1, stream.Position{Offset: 200}), 1, 200, clusterMessages)
		n.expectLogged(want, 1)
	}
}

func TestSingleNodeTakesAMissingFileFromItsSnapshot(t *testing.T) {
	n := newCluster(t, 1)[0]
	check(t, os.RemoveAll(filepath.Dir(n.path(1, 0))))
	n.expectAll(1)
	n.expectFiles()
}

func TestRecordsOfAnotherClusterAreReplaced(t *testing.T) {
	nodes := newCluster(t, 3)
	foreign := newNode(t, nodes[0].retention)
	foreign.apply(clusterMessages, bodyBytes, 2)
	b, err := os.ReadFile(foreign.path(2, 0))
	check(t, err)
	for _, n := range nodes[:2] {
		check(t, os.WriteFile(n.path(1, 0), b, 0o600))
	}
	nodes[0].scrub(t, nodes[0].NewScrubber())
	nodes[0].expectAll(1)
}

func TestWithoutAGoodCopy(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		nodes := newCluster(t, 3)
		n := nodes[0]
		flipBit(t, n.path(1, 0), 100_000)
		flipBit(t, nodes[1].path(1, 0), 100_001)
		nodes[2].down = true
		const corrupt, nextIndexed = 96, 128
		r := n.reader(1, stream.Position{})
		expect(t, r, 1, 0, corrupt)
		_, _, err := r.TryNext(t.Context())
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), fmt.Sprint("offset ", corrupt, ";")) || !strings.HasSuffix(err.Error(), fmt.Sprint("continue at offset ", nextIndexed)) {
			t.Errorf("TryNext = %v", err)
		}
		n.expectLogged(fmt.Sprintf("stream=s1 unreadable_offsets=%d-%d", corrupt, nextIndexed-1), 1)
		expect(t, n.reader(1, stream.Position{Offset: nextIndexed}), 1, nextIndexed, clusterMessages)

		scrubber := n.NewScrubber()
		n.scrub(t, scrubber)
		nodes[2].down = false
		if n.scrub(t, scrubber); n.Damaged() != 1 {
			t.Errorf("before the next attempt, Damaged = %d, want 1", n.Damaged())
		}
		<-time.After(scrub.PauseMin)
		if n.scrub(t, scrubber); n.Damaged() != 0 {
			t.Errorf("after the next attempt, Damaged = %d, want 0", n.Damaged())
		}
		expect(t, r, 1, corrupt, clusterMessages)
		n.expectIntactSnapshots()
	})
}

func TestRecoveredStreamHasAGap(t *testing.T) {
	n := newCluster(t, 1)[0]
	saved := n.snapshot()
	path, segment := n.path(1, 0), &saved.views[0].Sealed[0]
	b, err := os.ReadFile(path)
	check(t, err)
	clear(b[100_000:103_000])
	var rewritten bytes.Buffer
	salvaged, err := stream.Salvage(*segment, nil, []io.ReaderAt{bytes.NewReader(b)}, &rewritten)
	check(t, err)
	check(t, os.WriteFile(path, rewritten.Bytes(), 0o600))
	n.Close()
	*segment, saved.folder.Segments[0] = salvaged.Segment, describe(salvaged.Segment)
	n.open()
	n.restore(saved)

	lost := salvaged.Lost[0]
	r := n.reader(1, stream.Position{})
	expect(t, r, 1, 0, lost.First)
	for _, r := range []*Reader{r, n.reader(1, stream.Position{Offset: lost.First + 1})} {
		if gap, _, err := r.TryNext(t.Context()); gap.Offset != lost.First || uint64(gap.Lost) != lost.Last+1-lost.First {
			t.Fatalf("got %d lost offsets from %d on (error %v), want %v", gap.Lost, gap.Offset, err, lost)
		}
		expect(t, r, 1, lost.Last+1, clusterMessages)
	}
}

func TestDroppedSegmentIsNoLongerDamaged(t *testing.T) {
	n := newCluster(t, 1)[0]
	flipBit(t, n.path(1, 0), 100_000)
	n.scrub(t, n.NewScrubber())
	before := n.Damaged()
	if n.remove(1); before != 1 || n.Damaged() != 0 {
		t.Errorf("Damaged = %d before the deletion and %d after it, want 1 and 0", before, n.Damaged())
	}
	n.expectFiles()
}

func TestScrubberSchedule(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode(t, stream.Retention{})
		n.apply(scrubStepBytes>>20+1, 1<<20, 1)
		n.snapshot()
		scrubber := n.NewScrubber()
		if scrubber.Step(t.Context()); scrubber.current.position != scrubStepBytes {
			t.Errorf("one step has verified %d bytes, want %d", scrubber.current.position, scrubStepBytes)
		}
		n.scrub(t, scrubber)
		n.expectLogged("corrupt", 0)

		check(t, os.Remove(n.Folder().SegmentPath(filepath.Base(n.path(1, 0)))))
		if n.scrub(t, scrubber); n.Usage().Faulty {
			t.Error("the scrubber does not pause between passes")
		}
		<-time.After(scrub.PauseMin)
		if n.scrub(t, scrubber); !n.Usage().Faulty {
			t.Error("the scrubber has not noticed that the snapshot lacks a file")
		}

		flipBit(t, n.path(1, 0), scrubStepBytes+1)
		scrubber.Suspect()
		if scrubber.Step(t.Context()); n.Damaged() != 1 {
			t.Error("the scrubber has not followed a suspicion at once")
		}
	})
}
