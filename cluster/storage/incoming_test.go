package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// segmentNode is a data directory with snapshots and the segments of a stream.
type segmentNode struct {
	*testing.T
	*Snapshots
	dir      string
	segments []datafile.Segment
}

func newSegmentNode(t *testing.T) *segmentNode {
	n := &segmentNode{T: t, dir: t.TempDir()}
	n.must(os.Mkdir(filepath.Join(n.dir, datadir.Streams), 0o700))
	n.restart()
	return n
}

func (n *segmentNode) restart() {
	var err error
	n.Snapshots, err = openSnapshots(n.dir, hclog.NewNullLogger())
	n.must(err)
}

func (n *segmentNode) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *segmentNode) pathOf(name string) string { return filepath.Join(n.dir, datadir.Streams, name) }

// add adds a segment for each content.
func (n *segmentNode) add(contents ...string) {
	for _, c := range contents {
		s := datafile.Segment{Name: fmt.Sprint("stream-1-", len(n.segments)), Bytes: uint32(len(c)), CRC: crc32.Checksum([]byte(c), castagnoli)}
		n.must(os.WriteFile(n.pathOf(s.Name), []byte(c), 0o600))
		n.segments = append(n.segments, s)
	}
}

// Save implements Saver.
func (n *segmentNode) Save(_ io.Writer, files *datafile.Writer) (err error) {
	for _, s := range n.segments {
		err = cmp.Or(err, files.LinkSegment(n.pathOf(s.Name), s))
	}
	return err
}

func (n *segmentNode) sink(index uint64) raft.SnapshotSink {
	sink, err := n.Create(1, index, 1, raft.Configuration{}, 1, nil)
	n.must(err)
	return sink
}

// snapshot takes a snapshot and opens it.
func (n *segmentNode) snapshot(index uint64) *Source {
	sink := n.sink(index)
	_, err := WriteState(n.Context(), sink, index, n)
	n.must(err)
	return n.open(sink.ID())
}

func (n *segmentNode) open(id string) *Source {
	_, rc, err := n.Open(id)
	n.must(err)
	n.Cleanup(func() { rc.Close() })
	return SourceOf(rc)
}

// offer offers a snapshot to the node. It returns the number of bytes that the node holds of each
// segment, and the stream that omits them.
func (n *segmentNode) offer(from *Source) (heldBytes []uint32, stream []byte) {
	held := map[string]datafile.Segment{}
	for i, s := range from.Files.Segments {
		answers, err := n.Incoming.Gather(n.Context(), 9, i == 0, []datafile.Segment{s})
		n.must(err)
		held[s.Name], heldBytes = answers[0], append(heldBytes, answers[0].Bytes)
	}
	n.must(n.Incoming.Prune(n.Context()))
	r, _ := from.Without(held)
	stream, err := io.ReadAll(r)
	n.must(err)
	return heldBytes, stream
}

// receive installs a snapshot, and verifies it if that succeeds.
func (n *segmentNode) receive(stream []byte) error {
	sink := n.sink(9)
	if _, err := sink.Write(stream); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if damaged, err := n.DamagedFiles(sink.ID()); err != nil || len(damaged.Segments) > 0 || datadir.Exists(filepath.Join(n.dir, datadir.Incoming)) {
		n.Errorf("the received snapshot has the damaged segments %v (error: %v), or the incoming directory remains", damaged.Segments, err)
	}
	return nil
}

func TestReceiverReusesOnlyWhatItHasVerified(t *testing.T) {
	t.Parallel()
	leader, follower := newSegmentNode(t), newSegmentNode(t)
	leader.add("the same", "only in a snapshot", "corrupt", "grown since", "shorter", "new")
	follower.add("the same", "only in a snapshot")
	follower.must(follower.snapshot(1).Close())
	follower.must(os.Remove(follower.pathOf("stream-1-1")))
	follower.add("c0rrupt", "grown", "shorter than here")

	held, stream := follower.offer(leader.snapshot(9))
	if want := []uint32{8, 18, 0, 5, 7, 0}; !slices.Equal(held, want) {
		t.Errorf("the follower holds %v bytes of the segments, want %v", held, want)
	}
	// Retention may delete a segment between the offer and the transfer.
	follower.must(os.Remove(follower.pathOf("stream-1-0")))
	follower.must(follower.receive(stream))
	if own, _ := os.ReadFile(follower.pathOf("stream-1-3")); string(own) != "grown" {
		t.Errorf("the transfer changed the follower's own segment to %q", own)
	}
	if copies := datafile.Copies("stream-1-4", datadir.SegmentDirs(follower.dir)); len(copies) != 1 {
		t.Errorf("a reused segment has the copies %v, want only links to one file", copies)
	}
	if err := newSegmentNode(t).receive(stream); err == nil {
		t.Error("a node that holds nothing accepted a snapshot with omitted segments")
	}
}

func TestInterruptedTransferContinues(t *testing.T) {
	t.Parallel()
	leader, follower := newSegmentNode(t), newSegmentNode(t)
	leader.add("dropped meanwhile", "complete", "half|received", "not started")
	_, stream := follower.offer(leader.snapshot(8))
	if err := follower.receive(stream[:bytes.Index(stream, []byte("|"))]); !errors.Is(err, datafile.ErrDamaged) {
		t.Fatalf("receiving half of a snapshot = %v, want ErrDamaged", err)
	}
	follower.restart()
	leader.segments = leader.segments[1:]
	held, stream := follower.offer(leader.snapshot(9))
	if want := []uint32{8, 4, 0}; !slices.Equal(held, want) || datadir.Exists(follower.Incoming.folder.SegmentPath("stream-1-0")) {
		t.Errorf("the follower holds %v bytes of the segments, want %v and no file of the dropped one", held, want)
	}
	follower.must(follower.receive(stream))
}

func TestTransferWithoutAnOffer(t *testing.T) {
	leader := newSegmentNode(t)
	leader.add("new content")
	whole, _ := leader.snapshot(9).Without(nil)
	stream, err := io.ReadAll(whole)
	leader.must(err)

	t.Run("creates the directory", func(t *testing.T) {
		follower := newSegmentNode(t)
		follower.must(follower.receive(stream))
	})
	t.Run("does not write to a linked file", func(t *testing.T) {
		follower := newSegmentNode(t)
		follower.add("old")
		name := follower.segments[0].Name
		incoming := follower.Incoming.folder
		follower.must(os.Mkdir(incoming.Path, 0o700))
		follower.must(os.Link(follower.pathOf(name), incoming.SegmentPath(name)))

		follower.must(follower.receive(stream))
		follower.must(follower.segments[0].VerifyAt(follower.pathOf(name)))
	})
}

func TestOfferWithABadNameIsRefused(t *testing.T) {
	t.Parallel()
	n := newSegmentNode(t)
	if _, err := n.Incoming.Gather(t.Context(), 1, true, []datafile.Segment{{Name: "../boot", Bytes: 1}}); !errors.Is(err, datafile.ErrDamaged) {
		t.Errorf("Gather() = %v, want ErrDamaged", err)
	}
}

func TestOpenSnapshotOutlivesNewerOnes(t *testing.T) {
	t.Parallel()
	n := newSegmentNode(t)
	n.add("first", "second")
	old := n.snapshot(1)
	n.segments = nil
	n.must(os.RemoveAll(filepath.Join(n.dir, datadir.Streams)))
	for index := range uint64(3) {
		n.must(n.snapshot(2 + index).Close())
	}
	n.DropOlder()
	if stream, err := io.ReadAll(old); err != nil || !strings.HasSuffix(string(stream), "second") {
		t.Errorf("reading a replaced snapshot = %q, %v; want all of it", stream, err)
	}
	n.must(old.Close())
	if left, err := os.ReadDir(n.Path); err != nil || len(left) != 1 || !strings.HasPrefix(left[0].Name(), "1-4-") {
		t.Errorf("the snapshots %v remain (error: %v), want only the newest", left, err)
	}
}

func TestSnapshotWithAShortSegmentIsUnreadable(t *testing.T) {
	t.Parallel()
	n := newSegmentNode(t)
	n.add("content")
	id := n.snapshot(1).id
	n.must(os.Truncate(n.pathOf("stream-1-0"), 3))
	if _, _, err := n.Open(id); err == nil || !errors.Is(n.Damage(), datadir.ErrDamaged) {
		t.Errorf("Open() = %v and Damage() = %v, want an error and ErrDamaged", err, n.Damage())
	}
}

func TestMetadataWithoutSegmentsIsUnchanged(t *testing.T) {
	t.Parallel()
	n := newSegmentNode(t)
	if meta, err := os.ReadFile(filepath.Join(n.snapshot(1).Files.Path, metaFile)); err != nil || bytes.Contains(meta, []byte("Segments")) {
		t.Errorf("meta.json = %s, error %v; want no field for segments", meta, err)
	}
}
