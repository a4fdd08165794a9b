package crc32c

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

// Data is a polynomial, and its checksum the remainder of a division. So 16 bytes may be taken away if their remainder at a place further on is added there, which takes two
// multiplications: they are folded (Gopal and others, "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ Instruction", Intel 2009). In the end one block is left,
// which has the checksum of all.
const (
	blockBytes  = 64             // a register
	strideBytes = 4 * blockBytes // folded side by side: a multiplication takes some cycles
)

var (
	wide     = cpu.X86.HasAVX512F && cpu.X86.HasAVX512VPCLMULQDQ && cpu.X86.HasSSE42
	byBlock  = factorsFor(blockBytes)
	byStride = factorsFor(strideBytes)
)

// updateWide sums what whole blocks it can.
func updateWide(sum uint32, b []byte) (updated uint32, rest []byte) {
	if !wide || len(b) < strideBytes {
		return sum, b
	}
	whole := len(b) &^ (blockBytes - 1)
	return ^fold(^sum, b[:whole], byStride, byBlock), b[whole:]
}

// fold takes whole blocks, a stride at least.
//
//go:noescape
func fold(remainder uint32, b []byte, byStride, byBlock factors) uint32

// factors move the first and the second half of 16 bytes by a distance.
type factors struct{ first, second uint64 }

func factorsFor(distanceBytes int) factors {
	return factors{power(8*distanceBytes+32) << 1, power(8*distanceBytes-32) << 1}
}

// power is the remainder of x to the n, with its bits reversed as in a checksum.
func power(n int) uint64 {
	remainder := uint64(1 << 31)
	for range n {
		remainder = remainder>>1 ^ remainder&1*crc32.Castagnoli
	}
	return remainder
}
