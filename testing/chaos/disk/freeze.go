package disk

import (
	"path"
	"strings"
	"sync/atomic"
)

// FrozenFiles is a set of files on which every read, write, fsync, creation and deletion blocks.
type FrozenFiles struct {
	pattern string
	thawed  chan struct{}
	blocked atomic.Int64
}

// Blocked returns how many calls have been blocked so far.
func (f *FrozenFiles) Blocked() int64 { return f.blocked.Load() }

// matches reports whether the pattern matches a path or one of its parent directories.
func (f *FrozenFiles) matches(name string) bool {
	depth := strings.Count(f.pattern, "/") + 1
	parts := strings.Split(name, "/")
	matched, _ := path.Match(f.pattern, strings.Join(parts[:min(depth, len(parts))], "/"))
	return matched
}

// FreezeFiles freezes some of the disk's files until Resume, and leaves the others working.
// pattern is in the syntax of path.Match and relative to Path. It is compared with the name under
// which a file was created, and a directory that it matches is frozen with all its contents.
//
// The files are dropped from the kernel's cache, so that an access to a mapped file blocks in a
// page fault. Only a Strict disk supports this fault.
func (d *Disk) FreezeFiles(pattern string) (*FrozenFiles, error) {
	files := &FrozenFiles{pattern: pattern, thawed: make(chan struct{})}
	return files, d.updateFaults(func(f *faultSet) { f.frozenFiles = files })
}
