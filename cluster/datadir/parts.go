package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// RefoundingPlan is the name of a file that exists while package refound turns the directory into
// the first node of a new cluster, in a restore or a recovery.
const RefoundingPlan = "refounding.json"

// ErrRefounding is wrapped by Open's error if a restore or recovery of the data directory was
// interrupted.
var ErrRefounding = errors.New("a restore or recovery of the data directory failed or was interrupted; run the same command again")

// CheckRefounding returns an error that wraps ErrRefounding if the directory at path has a
// RefoundingPlan.
func CheckRefounding(path string) error {
	file := filepath.Join(path, RefoundingPlan)
	if !Exists(file) {
		return nil
	}
	var plan struct{ Kind string }
	raw, _ := os.ReadFile(file) // An unreadable plan gets the general error.
	if json.Unmarshal(raw, &plan) != nil || plan.Kind != "restore" {
		return fmt.Errorf("%w: %s", ErrRefounding, path)
	}
	return fmt.Errorf("%w: \"triagemq restore\" has not finished in %s. "+
		"To start without the backup instead, empty that directory", ErrRefounding, path)
}

// ErrDamaged reports that a data directory is corrupt. Data on which the node's confirms or votes
// were based is missing or unreadable.
var ErrDamaged = errors.New("the data directory is corrupt and must not be used as it is; " +
	"move it aside so that the node rejoins as a new member (a standalone node needs triagemq recover if a data file or a stream segment is corrupt, and a backup in all other cases)")

// CheckParts returns ErrDamaged if a directory that has been used lacks its log, vote or snapshots.
// Without them, the node would vote as if it had never confirmed or voted before. Two such votes
// are enough to elect a leader that lacks confirmed entries.
func (d *Dir) CheckParts() error {
	if id, _ := d.Identity(); !id.Opened {
		return nil
	}
	var missing []string
	for _, part := range []string{"log", "log/durable-index", "stable.bolt", "snapshots"} {
		// An empty file counts as missing, because bbolt would treat it as a new database.
		if info, err := os.Stat(d.File(part)); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 {
			missing = append(missing, part)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s is missing %s", ErrDamaged, d.Path, strings.Join(missing, ", "))
}

// Parts lists the files and subdirectories that hold a node's data, in the order in which a restore
// moves them into place. identity.json is last, because it marks the directory as complete.
var Parts = []string{"snapshots", "stable.bolt", "log", "boot", "identity.json"}

// These subdirectories hold segments of streams. Neither is one of the Parts, because a node
// rebuilds them from its snapshot, its log and its leader.
const (
	Streams  = "streams"  // the segments that the node reads and appends to
	Incoming = "incoming" // the segments of a snapshot that the node is receiving
)

// Skipped is the name of the file that lists the log entries that the node has skipped because of a
// bug. It holds for the whole cluster, and the log cannot be replayed correctly without it.
const Skipped = "skipped.json"

// SegmentDirs returns the directories of a data directory that may hold copies of a segment.
func SegmentDirs(path string) []string {
	dirs := []string{filepath.Join(path, Incoming), filepath.Join(path, Streams)}
	entries, _ := os.ReadDir(filepath.Join(path, "snapshots")) // An error only hides some copies.
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, filepath.Join(path, "snapshots", e.Name()))
		}
	}
	return dirs
}

// Exists reports whether path exists. It returns false on any error.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
