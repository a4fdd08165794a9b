//go:build unix

package arena

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestSpillUsesFilesBeyondItsLimit(t *testing.T) {
	dir := t.TempDir()
	s := NewSpill(dir, func(err error) { t.Error(err) })
	defer s.Close()
	s.SetHeadroom(-1 << 30)
	var chunks [][]byte
	total := 0
	for i, size := range []int{arenaBytesMin, 256 << 10, 9 << 20, 9 << 20, spillFileBytes + 100, 70_000} {
		chunk := s.Alloc(size)
		copy(chunk, bytes.Repeat([]byte{byte(i)}, size))
		chunks, total = append(chunks, chunk), total+size
	}
	if lent, spilled := s.Stats().LentBytes, s.SpilledBytes(); lent != arenaBytesMin || spilled != int64(total-arenaBytesMin) {
		t.Errorf("of %d bytes, %d are in memory and %d in files; want arenaBytesMin in memory and the rest in files", total, lent, spilled)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("ReadDir() = %v, %v; want an empty directory, so that a crash leaves no files behind", names, err)
	}
	for i, chunk := range chunks {
		if bytes.Count(chunk, []byte{byte(i)}) != len(chunk) {
			t.Errorf("chunk %d was overwritten", i)
		}
		s.Free(chunk)
	}
	if s.Stats().LentBytes != 0 || s.SpilledBytes() != 0 || s.current != nil {
		t.Errorf("after all chunks were freed, %d bytes are in memory and %d in files; want 0, 0 and no current file", s.Stats().LentBytes, s.SpilledBytes())
	}
}

func TestSpillUsesMemoryWhenItCannotCreateAFile(t *testing.T) {
	warnings := 0
	s := NewSpill(filepath.Join(t.TempDir(), "missing"), func(error) { warnings++ })
	defer s.Close()
	s.SetHeadroom(0)
	s.Alloc(arenaBytesMin + unitBytes)
	s.Alloc(unitBytes)
	if lent := s.Stats().LentBytes; warnings != 1 || lent != arenaBytesMin+2*unitBytes {
		t.Errorf("got %d warnings and %d bytes in memory, want 1 and %d", warnings, lent, arenaBytesMin+2*unitBytes)
	}
}

func TestSpillUsesFilesForPagesBeyondItsHeadroom(t *testing.T) {
	s := NewSpill(t.TempDir(), func(err error) { t.Error(err) })
	defer s.Close()
	s.SetPageHeadroom(10_000)
	var first, second, third *[1001]uint64
	if s.SpillPage(&first) {
		t.Error("a page within the headroom was spilled")
	}
	if !s.SpillPage(&second) || !s.SpillPage(&third) {
		t.Fatal("a page beyond the headroom was not spilled")
	}
	for i := range second {
		second[i] = 1
	}
	if *third != [1001]uint64{} {
		t.Error("a new page is not all zeros")
	}
	s.FreePage(second)
	s.FreePage(third)
	if len(s.files) > 0 || s.currentPages != nil {
		t.Error("a file is left after all pages were freed")
	}
}

func TestSpillCountsAShortageWhenItCannotCreateAFile(t *testing.T) {
	s := NewSpill(filepath.Join(t.TempDir(), "missing"), func(error) {})
	defer s.Close()
	s.SetPageHeadroom(0)
	var page *[1024]uint64
	if s.SpillPage(&page) {
		t.Error("SpillPage() = true without a file")
	}
	if got := s.PageShortages(); got != 1 {
		t.Errorf("PageShortages() = %d, want 1", got)
	}
}
