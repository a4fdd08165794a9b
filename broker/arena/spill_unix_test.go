//go:build unix

package arena

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestSpillLendsFilesBeyondItsLimit(t *testing.T) {
	dir := t.TempDir()
	s := NewSpill(dir, func(err error) { t.Error(err) })
	defer s.Close()
	s.SetHeadroom(-1 << 30)
	var chunks [][]byte
	total := 0
	for i, size := range []int{lentBytesMin, 256 << 10, 9 << 20, 9 << 20, spillFileBytes + 100, 70_000} {
		chunk := s.Alloc(size)
		copy(chunk, bytes.Repeat([]byte{byte(i)}, size))
		chunks, total = append(chunks, chunk), total+size
	}
	if lent, spilled := s.Stats().LentBytes, s.SpilledBytes(); lent != lentBytesMin || spilled != int64(total-lentBytesMin) {
		t.Errorf("of %d bytes, %d are in memory and %d in files", total, lent, spilled)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("a kill would leave %v behind (%v)", names, err)
	}
	for i, chunk := range chunks {
		if bytes.Count(chunk, []byte{byte(i)}) != len(chunk) {
			t.Errorf("chunk %d has changed", i)
		}
		s.Free(chunk)
	}
	if s.Stats().LentBytes != 0 || s.SpilledBytes() != 0 || s.open != nil {
		t.Errorf("after all chunks were freed, %d bytes are in memory and %d in files", s.Stats().LentBytes, s.SpilledBytes())
	}
}

func TestSpillUsesMemoryWhenItCannotCreateAFile(t *testing.T) {
	warnings := 0
	s := NewSpill(filepath.Join(t.TempDir(), "missing"), func(error) { warnings++ })
	defer s.Close()
	s.SetHeadroom(0)
	s.Alloc(lentBytesMin + unitBytes)
	s.Alloc(unitBytes)
	if lent := s.Stats().LentBytes; warnings != 1 || lent != lentBytesMin+2*unitBytes {
		t.Errorf("%d warnings, and %d bytes are in memory", warnings, lent)
	}
}
