package zonedata

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
)

// archiveBytesMax limits the size of a zip file. The whole database takes less than 2 MiB.
const archiveBytesMax = 16 << 20

// archiveCache keeps a zip file in memory until the file changes, because reading its index takes
// much longer than loading a zone.
type archiveCache struct {
	last atomic.Pointer[archive]
}

type archive struct {
	info   fs.FileInfo
	source source
}

// open returns the source for the zip file at path, which info describes.
func (c *archiveCache) open(path string, info fs.FileInfo) (source, error) {
	last := c.last.Load()
	if last != nil && isUnchanged(last.info, info) {
		return last.source, nil
	}
	files, err := readArchive(path, info)
	if err != nil {
		return source{}, err
	}
	s, err := newSource(SourceOverride, path, files)
	if err != nil {
		return source{}, err
	}
	c.last.Store(&archive{info: info, source: s})
	return s, nil
}

func isUnchanged(before, now fs.FileInfo) bool {
	return os.SameFile(before, now) && before.Size() == now.Size() && before.ModTime().Equal(now.ModTime())
}

func readArchive(path string, info fs.FileInfo) (fs.FS, error) {
	if !info.Mode().IsRegular() || info.Size() > archiveBytesMax {
		return nil, fmt.Errorf("%s is neither a directory nor a zip file of at most %d MiB", path, archiveBytesMax>>20)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return files, nil
}
