package piecewise

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

var sizes = []int{0, 1, PieceBytes - 1, PieceBytes, PieceBytes + 1, 2 * PieceBytes, 3*PieceBytes + 7}

func randomBytes(seed byte, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

func TestSameResultsAsTheStandardLibrary(t *testing.T) {
	for _, first := range sizes {
		for _, second := range sizes {
			a, b := randomBytes(1, first), randomBytes(2, second)
			check := func(name string, got, want []byte) {
				if !bytes.Equal(got, want) {
					t.Errorf("%s with %d and %d bytes gives a wrong result of %d bytes", name, first, second, len(got))
				}
			}
			check("Append", Append(a, b), slices.Concat(a, b))
			check("Concat", Concat(a, b, a), slices.Concat(a, b, a))
			for name, grown := range map[string][]byte{"Grow": Grow(a, second), "Reserve": Reserve(a, second)} {
				check(name, grown, a)
				if cap(grown) < first+second {
					t.Fatalf("%s(%d bytes, %d) has a capacity of %d", name, first, second, cap(grown))
				}
				if appended := Append(grown, b); len(appended) > 0 && &appended[0] != &grown[:1][0] {
					t.Errorf("Append moved %d bytes although there was room for %d more", first, second)
				}
			}
			want := bytes.Clone(a)
			if got, want := Copy(a, b), copy(want, b); got != want {
				t.Errorf("Copy(%d bytes, %d bytes) = %d, want %d", first, second, got, want)
			}
			check("Copy", a, want)
		}
	}
}

func TestCopyToTheFront(t *testing.T) {
	b := randomBytes(1, 3*PieceBytes)
	want := bytes.Clone(b[5:])
	if got := b[:Copy(b, b[5:])]; !bytes.Equal(got, want) {
		t.Error("Copy changed bytes that it moved to the front of their slice")
	}
}

func TestCloneAndEqual(t *testing.T) {
	if Clone(nil) != nil || Clone([]byte{}) == nil {
		t.Error("Clone does not keep nil and empty apart")
	}
	for _, size := range sizes[1:] {
		b := randomBytes(1, size)
		if !Equal(b, Clone(b)) {
			t.Errorf("a clone of %d bytes is not equal", size)
		}
		if Equal(b[:size-1], b) {
			t.Errorf("%d bytes are equal to their prefix", size)
		}
		for _, at := range []int{0, size / 2, size - 1} {
			changed := Clone(b)
			changed[at]++
			if Equal(b, changed) {
				t.Errorf("%d bytes are equal to a clone in which byte %d was changed", size, at)
			}
		}
	}
}

func TestRepeatedAppendsMoveRarely(t *testing.T) {
	var b []byte
	moves, part := 0, make([]byte, heapPageBytes)
	for len(b) < 32*PieceBytes {
		if len(b)+len(part) > cap(b) {
			moves++
		}
		b = Append(b, part)
	}
	if moves > 40 {
		t.Errorf("the slice was moved %d times, want geometric growth", moves)
	}
}

// TestConcurrentGoroutineRunsDuringCopy shows the stall that the package avoids.
func TestConcurrentGoroutineRunsDuringCopy(t *testing.T) {
	if isPreempted(func(dst, src []byte) { copy(dst, src) }, 5) {
		t.Error("the built-in copy can be preempted, so this package may be unnecessary")
	}
	for name, copyAll := range map[string]func(dst, src []byte){
		"Copy":   func(dst, src []byte) { Copy(dst, src) },
		"Append": func(dst, src []byte) { Append(dst[:0], src) },
		"many small calls of Append": func(dst, src []byte) {
			for filled := dst[:0]; len(filled) < len(src); {
				filled = Append(filled, src[len(filled):][:memoryPageBytes])
			}
		},
	} {
		if !isPreempted(copyAll, 100) {
			t.Errorf("no other goroutine can run during %s", name)
		}
	}
}

// isPreempted reports whether copyAll is ever preempted halfway. It runs one goroutine at a time,
// and looks at the destination whenever the goroutine that copies has been preempted.
func isPreempted(copyAll func(dst, src []byte), preemptions int) bool {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const size = 4 << 20
	dst, sources := make([]byte, size), [2][]byte{bytes.Repeat([]byte{1}, size), make([]byte, size)}
	var done atomic.Bool
	var copier sync.WaitGroup
	defer copier.Wait()
	defer done.Store(true)
	copier.Go(func() {
		for i := 0; !done.Load(); i++ {
			copyAll(dst, sources[i%2])
		}
	})
	for range preemptions {
		runtime.Gosched()
		if isHalfWritten(dst) {
			return true
		}
	}
	return false
}

// isHalfWritten deliberately reads memory that another goroutine is writing.
//
//go:norace
//go:noinline
func isHalfWritten(b []byte) bool { return b[0] != b[len(b)-1] }
