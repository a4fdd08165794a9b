package storage

import (
	"os"
	"strconv"
	"strings"
)

// countSegments accounts for the log that an earlier process has left in dir, up to the index of
// the newest snapshot. Later entries are counted when they are applied again. Without this, the
// first snapshot after a restart would delete the log that a standby still needs.
//
// It counts whole raft-wal segments, whose names start with their first index and sort in that
// order. It counts nothing for other log stores, or if the directory cannot be read.
func (u *Usage) countSegments(dir string, snapshotIndex uint64) {
	files, _ := os.ReadDir(dir)
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.samples) > 0 {
		return
	}
	var previousBytes int64
	for _, file := range files {
		prefix, _, _ := strings.Cut(file.Name(), "-")
		first, err := strconv.ParseUint(prefix, 10, 64)
		if err != nil || !strings.HasSuffix(file.Name(), ".wal") || first == 0 || first > snapshotIndex {
			continue
		}
		info, err := file.Info()
		if err != nil {
			continue
		}
		u.total += previousBytes
		u.lastIndex = first - 1
		u.samples = append(u.samples, usageSample{u.lastIndex, u.total, info.ModTime()})
		previousBytes = info.Size()
	}
}
