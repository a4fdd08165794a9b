//go:build !linux

package datafile

const uncached = 0
