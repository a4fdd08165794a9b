package broker

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// countingChunks counts the allocated chunks. It clears freed chunks, so that a use after free is
// detected.
type countingChunks struct{ allocated, peak int }

func (c *countingChunks) Alloc(sizeBytes int) []byte {
	c.allocated++
	c.peak = max(c.peak, c.allocated)
	return make([]byte, sizeBytes)
}

func (c *countingChunks) Free(chunk []byte) {
	c.allocated--
	clear(chunk)
}

// filledReplica returns a replica whose messages occupy several chunks.
func filledReplica(chunks store.Chunks, messages int) *replica {
	r := newReplica(&Config{}, segment.New(segment.Config{}), fsm.Options{Chunks: chunks, Check: true})
	origin := command.Origin{Node: "n1", Boot: 1}
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	commands := [][]byte{
		(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil),
		(&command.OpenChannel{Ref: ref}).Append(nil),
		(&command.DeclareQueue{Ref: ref, Name: "q"}).Append(nil),
	}
	for i := range messages {
		body := bytes.Repeat([]byte(fmt.Sprint(i%10)), store.ChunkBytes/5)
		commands = append(commands, (&command.Publish{Ref: ref, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: body}).Append(nil))
	}
	r.apply(1, command.AppendEntry(nil, 1000, [][]byte{command.AppendOriginOpen(nil, origin), command.AppendBatch(nil, origin, 1, commands...)}))
	return r
}

// savedBytes returns the encoded snapshot of f.
func savedBytes(t *testing.T, f replicated.Frozen) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := f.Save(&b, nil); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestLiveRestoreNeedsRoomForOneState checks that the old state is freed before the new one is
// built.
func TestLiveRestoreNeedsRoomForOneState(t *testing.T) {
	chunks := &countingChunks{}
	r := filledReplica(chunks, 20)
	frozen := r.freeze()
	snapshot := savedBytes(t, frozen)
	frozen.Release(nil)
	full := chunks.allocated
	r.reset()
	if chunks.allocated != 0 {
		t.Errorf("%d chunks are allocated after reset, want 0", chunks.allocated)
	}
	swap, err := r.restore(bytes.NewReader(snapshot), datafile.Folder{})
	if err != nil {
		t.Fatal(err)
	}
	swap()
	if chunks.peak > full {
		t.Errorf("%d chunks were allocated at the peak, want at most the %d of one state", chunks.peak, full)
	}
}

// TestRestoreFreesMemory checks that a replaced state is freed immediately, unless a snapshot of it
// is open. That snapshot stays intact until it is released.
func TestRestoreFreesMemory(t *testing.T) {
	small := filledReplica(store.HeapChunks{}, 1).freeze()
	snapshot := savedBytes(t, small)
	small.Release(nil)

	chunks := &countingChunks{}
	r := filledReplica(chunks, 20)
	full := chunks.allocated
	if full < 4 {
		t.Fatalf("20 messages are in %d chunks, too few for this test", full)
	}
	open := r.freeze()
	before := savedBytes(t, open)
	swap, err := r.restore(bytes.NewReader(snapshot), datafile.Folder{})
	if err != nil {
		t.Fatal(err)
	}
	swap()
	if !bytes.Equal(savedBytes(t, open), before) {
		t.Error("a snapshot that is open during a restore changed its content")
	}
	if chunks.allocated != full+1 {
		t.Errorf("%d chunks are allocated with an open snapshot, want %d for the snapshot plus 1 for the new state", chunks.allocated, full)
	}
	open.Release(nil)
	if chunks.allocated != 1 {
		t.Errorf("%d chunks are allocated once the snapshot is released, want 1", chunks.allocated)
	}
	for range 3 {
		if swap, err = r.restore(bytes.NewReader(snapshot), datafile.Folder{}); err != nil {
			t.Fatal(err)
		}
		swap()
	}
	if chunks.allocated != 1 {
		t.Errorf("%d chunks are allocated after more restores, want 1", chunks.allocated)
	}
	r.view(func(s *fsm.State) {
		if err := s.Check(); err != nil {
			t.Error(err)
		}
	})
}

// TestFailedRestoreFreesMemory checks that a restore from a truncated snapshot frees what it had
// read, and keeps the old state.
func TestFailedRestoreFreesMemory(t *testing.T) {
	f := filledReplica(store.HeapChunks{}, 20).freeze()
	snapshot := savedBytes(t, f)
	f.Release(nil)
	chunks := &countingChunks{}
	r := filledReplica(chunks, 10)
	lent := chunks.allocated
	for _, size := range []int{1, len(snapshot) / 2, len(snapshot) - 1} {
		if _, err := r.restore(bytes.NewReader(snapshot[:size]), datafile.Folder{}); err == nil {
			t.Fatalf("restore() of the first %d of %d bytes succeeded, want an error", size, len(snapshot))
		}
	}
	if chunks.allocated != lent {
		t.Errorf("%d chunks are allocated after failed restores, want %d", chunks.allocated, lent)
	}
	if q, _ := queueOf(r, "q"); q.Ready != 10 {
		t.Errorf("the old state has %d messages, want 10", q.Ready)
	}
}

func queueOf(r *replica, name string) (q fsm.QueueView, ok bool) {
	r.view(func(s *fsm.State) { q, ok = s.Queue("/", name) })
	return q, ok
}
