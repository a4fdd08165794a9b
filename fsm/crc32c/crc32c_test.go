package crc32c

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

func check(t *testing.T, sum uint32, b []byte) {
	t.Helper()
	if got, want := Update(sum, b), crc32.Update(sum, table, b); got != want {
		t.Fatalf("%d bytes behind %#x: %#x, the library has %#x", len(b), sum, got, want)
	}
}

func TestSumsAreTheLibrarys(t *testing.T) {
	data := noise(4 << 20)
	for size := range 2100 {
		for at := range 65 {
			check(t, uint32(size*at)*0x9e3779b1, data[at:][:size])
		}
	}
	check(t, 0, data[1:])
	if got := Sum([]byte("123456789")); got != 0xe3069283 {
		t.Fatalf("the check value of CRC-32C is %#x", got)
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add(uint32(0), noise(1000))
	f.Add(^uint32(0), make([]byte, 512))
	f.Fuzz(func(t *testing.T, sum uint32, b []byte) { check(t, sum, b) })
}

func BenchmarkSum(b *testing.B) {
	for _, size := range []int{100, 256, 1050, 256 << 10} {
		data := noise(size)
		for i, sum := range []func([]byte) uint32{Sum, func(b []byte) uint32 { return crc32.Checksum(b, table) }} {
			b.Run(fmt.Sprintf("%d/%s", size, []string{"ours", "library"}[i]), func(b *testing.B) {
				b.SetBytes(int64(size))
				for b.Loop() {
					sum(data)
				}
			})
		}
	}
}
