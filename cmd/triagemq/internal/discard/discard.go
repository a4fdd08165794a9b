package discard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/fsm"
)

// Streams discards streams in a data directory, which the caller must have locked.
//
// It frees their files first, because writing the list needs space. If it is interrupted between
// the two steps, the node takes the files for corrupt ones, and Streams can be called again.
func Streams(dataDir string, streams []fsm.ObjectName) error {
	listed, err := Listed(dataDir)
	if err != nil {
		return err
	}
	files := segmentFiles(dataDir)
	for _, s := range streams {
		for _, path := range files[s.Serial] {
			if err := freeBlocks(path); err != nil {
				return fmt.Errorf("cannot free the space of a stream segment: %w", err)
			}
		}
		if !slices.Contains(listed, s) {
			listed = append(listed, s)
		}
	}
	datadir.StandIn(dataDir, datadir.Identity{}).ReleaseReserve()
	return writeList(dataDir, listed)
}

// segmentFiles returns the paths of all segments in a data directory, including all hard links, by
// the serial of their stream.
func segmentFiles(dataDir string) map[uint64][]string {
	files := map[uint64][]string{}
	for _, dir := range datadir.SegmentDirs(dataDir) {
		entries, _ := os.ReadDir(dir) // The directory may not exist.
		for _, e := range entries {
			var serial uint64
			_, err := fmt.Sscanf(e.Name(), "stream-%d-", &serial)
			if err == nil && datafile.IsSegmentName(e.Name()) {
				files[serial] = append(files[serial], filepath.Join(dir, e.Name()))
			}
		}
	}
	return files
}

// freeBlocks atomically turns a file into a hole of the same length. A node refuses a snapshot
// whose segment is missing or too short.
func freeBlocks(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	err = punchHole(f, info.Size())
	if errors.Is(err, errors.ErrUnsupported) {
		return replaceWithHole(path, info.Size())
	}
	return err
}

// replaceWithHole is for file systems that cannot punch holes. It needs space for a directory
// entry, and frees the old file only with its last link.
func replaceWithHole(path string, sizeBytes int64) error {
	temporary := filepath.Join(filepath.Dir(path), "hole")
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Truncate(sizeBytes), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

// listPath returns the path of the list of discarded streams. It is next to the segments, so that
// it is moved aside together with them.
func listPath(dataDir string) string {
	return filepath.Join(dataDir, datadir.Streams, "discarded.json")
}

// listEntry is an element of the list. The names are bytes, because they need not be valid UTF-8.
type listEntry struct {
	Serial uint64 `json:"serial"`
	VHost  []byte `json:"vhost"`
	Name   []byte `json:"name"`
}

func writeList(dataDir string, streams []fsm.ObjectName) error {
	var entries []listEntry
	for _, s := range streams {
		entries = append(entries, listEntry{s.Serial, []byte(s.VHost), []byte(s.Name)})
	}
	path := listPath(dataDir)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := datadir.WriteJSON(path, entries); err != nil {
		return err
	}
	return datadir.SyncFolder(dataDir)
}

// Listed returns the streams that have been discarded in a data directory, and that its node has
// not yet finished deleting.
func Listed(dataDir string) (streams []fsm.ObjectName, err error) {
	raw, err := os.ReadFile(listPath(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var entries []listEntry
	if err := json.Unmarshal(raw, &entries); err != nil {
		return nil, fmt.Errorf("%s is corrupt; delete it and run triagemq discard-stream again: %w",
			listPath(dataDir), err)
	}
	for _, e := range entries {
		streams = append(streams, fsm.ObjectName{VHost: string(e.VHost), Name: string(e.Name), Serial: e.Serial})
	}
	return streams, nil
}

// ClearList deletes the list of discarded streams.
func ClearList(dataDir string) error { return os.Remove(listPath(dataDir)) }
