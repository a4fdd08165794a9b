package store

import (
	"bytes"
	"testing"
)

// TestLayoutFindsRemnants has a message that only a repair still needs, and one whose body a moved
// message shares.
func TestLayoutFindsRemnants(t *testing.T) {
	s := New(HeapChunks{})
	push := func(index uint64, word string) Entry {
		m := s.Put(Content{Body: bytes.Repeat([]byte(word), minSharedBodyBytes)})
		defer s.Release(m)
		return s.Queue(1).Push(m, ID{Index: index}, Placement{})
	}
	departed, removed, moved := push(1, "departed"), push(2, "removed"), push(3, "moved")
	pushNumbered(s, 4, 600) // closes the first chunk
	var disk memoryFiles
	disk.offload(t, s)
	s.Queue(1).RemoveKeepingContent(departed)
	s.Queue(1).Remove(removed)
	forward(s, moved, 1000, true)
	stream := disk.offload(t, s)

	layout, err := ReadLayout(disk.files, bytes.NewReader(stream))
	if err != nil {
		t.Fatal(err)
	}
	var remnants [][]byte
	for _, b := range layout.Blocks()[1] {
		if b.Remnants == nil {
			continue
		}
		data := disk.files.at(b.Block)
		for start, end := range b.Remnants(data) {
			remnants = append(remnants, data[start:start+min(end-start, 7)])
		}
	}
	if got := string(bytes.Join(remnants, []byte(" "))); got != "departe removed" {
		t.Errorf("the remnants begin with %q, want those of the departed and the removed message", got)
	}
}
