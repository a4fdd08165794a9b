//go:build unix

package arena

import (
	"math"
	"reflect"
	"unsafe"
)

// pageAlignment is at least the alignment of every Go type.
const pageAlignment = 64

// SetPageHeadroom sets how many more bytes of pages may be allocated on the Go heap before pages go
// to files. sizeBytes may be negative. Until the first call, there is no limit.
func (s *Spill) SetPageHeadroom(sizeBytes int64) { s.pageHeadroomBytes.Store(sizeBytes) }

// PageShortages counts the pages that the heap had no room for, whether or not a file took them.
func (s *Spill) PageShortages() uint64 { return s.pageShortages.Load() }

// SpillPage implements store.PageSpiller.
func (s *Spill) SpillPage(pointer any) bool {
	target := reflect.ValueOf(pointer).Elem()
	pageType := target.Type().Elem()
	sizeBytes := pageBytes(pageType)
	if s.pageHeadroomBytes.Add(-int64(sizeBytes)) >= 0 {
		return false
	}
	s.pageShortages.Add(1)
	memory, err := s.allocInFile(&s.currentPages, sizeBytes)
	if err != nil {
		s.pageHeadroomBytes.Store(math.MaxInt64)
		s.warn(err)
		return false
	}
	// The memory of a file starts as zeros, and is never reused.
	target.Set(reflect.NewAt(pageType, unsafe.Pointer(&memory[0])))
	return true
}

// FreePage implements store.PageSpiller.
func (s *Spill) FreePage(page any) {
	pointer := reflect.ValueOf(page)
	s.freeInFile(unsafe.Slice((*byte)(pointer.UnsafePointer()), pageBytes(pointer.Type().Elem())))
}

func pageBytes(pageType reflect.Type) int {
	return (int(pageType.Size()) + pageAlignment - 1) &^ (pageAlignment - 1)
}
