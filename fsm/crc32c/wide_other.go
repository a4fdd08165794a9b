//go:build !amd64

package crc32c

func updateWide(sum uint32, b []byte) (updated uint32, rest []byte) { return sum, b }
