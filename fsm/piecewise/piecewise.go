// Package piecewise copies and compares large byte slices without stalling the process. Use it for
// any slice that can be as large as a message.
//
// Go cannot preempt a goroutine inside copy, append, bytes.Clone, bytes.Equal or slices.Grow. If
// the garbage collector needs that goroutine to pause, all other goroutines wait too, including
// those that send and answer Raft's heartbeats:
//
//  1. A goroutine allocates 16 MiB, which starts a collection.
//  2. It copies a message into the new memory, which takes 4,096 page faults. On a busy machine,
//     that can last longer than a second.
//  3. The collector stops all other goroutines, or makes those that allocate wait for the end of
//     the collection. It cannot proceed until the copy has ended.
//
// The functions of this package give the same results as those of the standard library, but can be
// preempted after each piece. They allocate with make, which can be preempted as well.
//
// The package has no state.
package piecewise

import (
	"bytes"
	"slices"
)

const (
	// PieceBytes is the most that is handled without a chance of preemption.
	PieceBytes = 256 << 10
	// heapPageBytes is the unit in which Go allocates large objects.
	heapPageBytes = 8 << 10
	// memoryPageBytes is the smallest page size of the supported operating systems.
	memoryPageBytes = 4 << 10
)

// Copy is like the built-in copy. The slices may overlap only if dst does not start after src.
func Copy(dst, src []byte) int {
	total := min(len(dst), len(src))
	for done := 0; done < total; {
		done += copyPiece(dst[done:], src[done:])
	}
	return total
}

// copyPiece must not be inlined, because the call is the point at which the goroutine is preempted.
// The signal with which Go preempts a loop has no effect if it arrives during the copy itself.
//
//go:noinline
func copyPiece(dst, src []byte) int { return copy(dst, src[:min(len(src), PieceBytes)]) }

// Append is like append(dst, src...). src must not overlap the unused capacity of dst. Each call is
// a chance of preemption, so a loop that appends many small slices stalls nothing either.
//
//go:noinline
func Append(dst, src []byte) []byte {
	end := len(dst) + len(src)
	if end <= PieceBytes {
		return append(dst, src...)
	}
	grown := Grow(dst, len(src))[:end]
	Copy(grown[len(dst):], src)
	return grown
}

// Grow is like slices.Grow.
func Grow(b []byte, n int) []byte {
	needed := len(b) + n
	if needed <= cap(b) || needed <= PieceBytes {
		return slices.Grow(b, n)
	}
	// Like append, grow by at least a quarter, and use all of the last page.
	capacity := max(needed, cap(b)+cap(b)/4)
	pages := (capacity + heapPageBytes - 1) / heapPageBytes
	grown := make([]byte, len(b), pages*heapPageBytes)
	Copy(grown, b)
	return grown
}

// Clone is like bytes.Clone.
func Clone(b []byte) []byte { return Append(b[:0:0], b) }

// Concat is like slices.Concat.
func Concat(parts ...[]byte) []byte {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	joined := Grow(nil, size)
	for _, part := range parts {
		joined = Append(joined, part)
	}
	return joined
}

// Equal is like bytes.Equal.
func Equal(a, b []byte) bool {
	if len(a) != len(b) {
		return false
	}
	for done := 0; done < len(a); done += PieceBytes {
		if !equalPiece(a[done:], b[done:]) {
			return false
		}
	}
	return true
}

// equalPiece must not be inlined, like copyPiece.
//
//go:noinline
func equalPiece(a, b []byte) bool {
	n := min(len(a), PieceBytes)
	return bytes.Equal(a[:n], b[:n])
}

// Reserve is like Grow, and also makes the operating system provide the memory for the next n
// bytes. It is for a buffer that a library fills with a single copy, which then takes no page
// faults. It may overwrite those n bytes.
func Reserve(b []byte, n int) []byte {
	b = Grow(b, n)
	room := b[len(b) : len(b)+n]
	for at := 0; at < n; at += memoryPageBytes {
		room[at] = 0
	}
	return b
}
