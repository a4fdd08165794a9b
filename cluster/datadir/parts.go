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

// RefoundingPlan is in a folder while a restore or a recovery of it is under way.
const RefoundingPlan = "refounding.json"

// ErrRefounding is wrapped by Open's error when a restore or a recovery of the data folder did not come to its end.
var ErrRefounding = errors.New("cluster: a restore or recovery of the data folder was interrupted: run that command again")

// ErrDamaged is wrapped by Open's error when a data folder has lost, or can no longer read, what this node confirmed or voted on the strength of.
var ErrDamaged = errors.New("cluster: the data folder is damaged: never start this node with it again as if nothing had happened; " +
	"set the folder aside and let the node join anew under a new id (a node that is alone needs triagemq recover if a data file is damaged, and otherwise a backup)")

// CheckParts refuses a folder that was in use and lacks parts. A node that went on without them would take part in elections as if it had never confirmed or
// voted, and two such votes are enough to take confirmed entries away from everybody.
func (d *Dir) CheckParts() error {
	if id, _ := d.Identity(); !id.Opened {
		return nil
	}
	var lost []string
	for _, part := range []string{"log", "log/durable-index", "stable.bolt", "snapshots"} {
		// bbolt takes an empty file for a new database.
		if info, err := os.Stat(d.File(part)); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 {
			lost = append(lost, part)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s lacks %s", ErrDamaged, d.Path, strings.Join(lost, ", "))
}

// Parts are what a data folder consists of, but for its lock, in the order in which new ones take their places: a folder without identity.json is none.
var Parts = []string{"snapshots", "stable.bolt", "log", "boot", "identity.json"}

// Exists tells whether there is anything under a name. What cannot be looked at is not there.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// ReadIdentity reads who a folder's node is.
func ReadIdentity(dir string) (id Identity, err error) {
	path := filepath.Join(dir, "identity.json")
	raw, err := os.ReadFile(path)
	if err != nil {
		return id, err
	}
	if err := json.Unmarshal(raw, &id); err != nil || id.Server == "" {
		return id, fmt.Errorf("%s is damaged: %v", path, err)
	}
	return id, nil
}
