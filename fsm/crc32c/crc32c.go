// Package crc32c is hash/crc32 with Castagnoli's polynomial, for what sums every byte of every message: the log and the store. The sums are the same on every machine.
//
// The standard library uses the processor's CRC32 instruction, eight bytes at a time. Where there is AVX-512 with carry-less multiplication, this package takes 64 at a
// time; all else is left to the library. It has no state.
package crc32c

import "hash/crc32"

var table = crc32.MakeTable(crc32.Castagnoli)

// Sum is the checksum of b.
func Sum(b []byte) uint32 { return Update(0, b) }

// Update is the checksum of what sum is of, with b behind it.
func Update(sum uint32, b []byte) uint32 {
	sum, b = updateWide(sum, b)
	return crc32.Update(sum, table, b)
}
