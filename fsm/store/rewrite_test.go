package store

import (
	"bytes"
	"testing"
)

// rewriteAndLoad rewrites a view of a replica and loads the result.
func (m *modelTest) rewriteAndLoad(r *replica, view *Frozen, want *model) *replica {
	next := memoryFiles{files: Files{}, number: r.disk.number + 1}
	var stream bytes.Buffer
	if _, err := view.Rewrite(&stream, &next); err != nil {
		m.t.Fatalf("Rewrite: %v", err)
	}
	loaded := m.restore(stream.Bytes(), next.files, want)
	loaded.disk = next
	if err := loaded.s.Check(); err != nil {
		m.t.Fatalf("Check after Load: %v", err)
	}
	return loaded
}

func TestRewriteLeavesOutFreedContents(t *testing.T) {
	s := New(HeapChunks{})
	sizes := []int{1000, 1000, ChunkBytes / 4, 1000, ChunkBytes/4 - contentHeaderBytes, 8}
	var removed []Entry
	for i := range 60 {
		for queue, word := range []string{"kept....", "removed."} {
			m := s.Put(Content{Body: bytes.Repeat([]byte(word), sizes[i%len(sizes)]/len(word))})
			e := s.Queue(uint64(queue)).Push(m, ID{Index: uint64(i)}, Placement{})
			s.Release(m)
			if queue == 1 {
				removed = append(removed, e)
			}
		}
	}
	var old memoryFiles
	old.offload(t, s)
	for i, e := range removed {
		s.Queue(1).RemoveKeepingContent(e)
		if i == len(removed)/2 {
			s.ForgetDeparted() // Both generations now have contents.
		}
	}
	s.ForgetAllDeparted()

	view := s.Freeze()
	defer s.Thaw(view)
	next := memoryFiles{files: Files{}, number: old.number + 1}
	var stream bytes.Buffer
	if _, err := view.Rewrite(&stream, &next); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(next.files[next.number], []byte("removed")) {
		t.Error("the new file contains a removed message")
	}
	loaded, err := Load(HeapChunks{}, next.files, &stream)
	if err != nil {
		t.Fatal(err)
	}
	if err := loaded.Verify(); err != nil || loaded.Digest() != s.Digest() {
		t.Errorf("the loaded store has another digest, or fails Verify: %v", err)
	}
	stats := loaded.Stats()
	if want := stats.ContentBytes + int64(stats.Messages*contentHeaderBytes); stats.MappedBytes != want {
		t.Errorf("the chunks have %d bytes, want only the %d of their live contents", stats.MappedBytes, want)
	}
	for _, k := range loaded.contents.chunks {
		if len(k.data) > ChunkBytes {
			t.Errorf("a chunk has %d bytes, want at most %d", len(k.data), ChunkBytes)
		}
	}
}
