//go:build !unix

package stall

func majorPageFaults() uint64 { return 0 }
