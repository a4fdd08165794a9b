package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// A quarantine ("setting aside") moves a node's corrupt data into a subdirectory, and gives the
// node a new server ID and no data. It has four steps:
//
//  1. Durably write the plan, which names the subdirectory and the new identity.
//  2. Rename the old server's files, one by one, into damaged-TIME/.
//  3. Write the new identity.json.
//  4. Remove the plan.
//
// Every step is idempotent. If the process exits in between, the next start finds the plan and
// finishes it. The new server keeps the old cluster ID if that is still readable, and never
// bootstraps a cluster.
const (
	quarantinePlanFile = "set-aside"
	SetAsidePrefix     = "damaged-"
	// SupersededPrefix is for the intact data of a cluster that a promotion has superseded. It may
	// hold the only copy of a message, so it is never deleted.
	SupersededPrefix   = "superseded-"
	maxQuarantinedDirs = 2 // the oldest are deleted first
)

// SettingAside is the plan of a quarantine.
type SettingAside struct {
	Folder string   `json:"folder"` // subdirectory that receives the old data
	Next   Identity `json:"next"`
}

// Successor returns the new identity for a node whose data directory is corrupt.
func Successor(path, name string) Identity {
	id := NewIdentity(name)
	old, _ := ReadIdentity(path) // An unreadable identity contributes nothing.
	id.Rejoins, id.Cluster, id.Site, id.Join = true, old.Cluster, old.Site, old.Join
	return id
}

// SetAside quarantines the data in a node's directory, and returns the plan that it carried out.
func SetAside(path, name string) (SettingAside, error) {
	return setAside(path, SetAsidePrefix, Successor(path, name))
}

// SetAsideSuperseded moves the data of a superseded cluster aside in the same way, and gives the
// node the identity next.
func SetAsideSuperseded(path string, next Identity) (SettingAside, error) {
	return setAside(path, SupersededPrefix, next)
}

func setAside(path, prefix string, next Identity) (SettingAside, error) {
	lock, err := Lock(path)
	if err != nil {
		return SettingAside{}, err
	}
	defer lock.Close()
	d := &Dir{Path: path}
	plan := SettingAside{Folder: prefix + time.Now().UTC().Format("20060102T150405.000"), Next: next}
	if err = WriteJSON(d.File(quarantinePlanFile), plan); err == nil {
		err = d.finishQuarantine()
	}
	return plan, err
}

// IsBeingSetAside reports whether the directory has an interrupted quarantine, which the node's
// next start will finish.
func IsBeingSetAside(path string) bool { return Exists(filepath.Join(path, quarantinePlanFile)) }

// finishQuarantine carries out the remaining steps of the quarantine plan, if there is one.
func (d *Dir) finishQuarantine() error {
	raw, err := os.ReadFile(d.File(quarantinePlanFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var plan SettingAside
	if err := json.Unmarshal(raw, &plan); err != nil || plan.Next.Server == "" || filepath.Base(plan.Folder) != plan.Folder {
		return fmt.Errorf("cannot decode %s (%v); move the rest of the data directory aside manually", d.File(quarantinePlanFile), err)
	}
	if err := d.moveParts(plan); err != nil {
		return err
	}
	if err := WriteJSON(d.File("identity.json"), plan.Next); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(d.File(quarantinePlanFile)), SyncFolder(d.Path)); err != nil {
		return err
	}
	return d.pruneQuarantinedDirs()
}

func (d *Dir) moveParts(plan SettingAside) error {
	if next, err := os.ReadFile(d.File("identity.json")); err == nil {
		var id Identity
		if json.Unmarshal(next, &id) == nil && id.Server == plan.Next.Server {
			return nil // the new identity has already been written
		}
	}
	target := d.File(plan.Folder)
	if err := os.MkdirAll(target, 0o700); err != nil {
		return err
	}
	for _, part := range append([]string{"level", Streams, Incoming}, Parts...) {
		if err := os.Rename(d.File(part), filepath.Join(target, part)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := d.setSkippedAside(target); err != nil {
		return err
	}
	return errors.Join(SyncFolder(target), SyncFolder(d.Path))
}

// setSkippedAside puts the list of skipped entries next to the log that it belongs to. A node that
// rejoins the same cluster keeps it too, because it may receive those entries again.
func (d *Dir) setSkippedAside(target string) error {
	list, err := os.ReadFile(d.File(Skipped))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if strings.HasPrefix(filepath.Base(target), SupersededPrefix) {
		return os.Rename(d.File(Skipped), filepath.Join(target, Skipped))
	}
	return ReplaceFile(filepath.Join(target, Skipped), list)
}

// pruneQuarantinedDirs deletes all but the newest quarantined directories. Their names sort by
// time.
func (d *Dir) pruneQuarantinedDirs() error {
	dirs, err := filepath.Glob(d.File(SetAsidePrefix + "*"))
	if err != nil {
		return err
	}
	slices.Sort(dirs)
	var errs []error
	for _, old := range dirs[:max(0, len(dirs)-maxQuarantinedDirs)] {
		errs = append(errs, os.RemoveAll(old))
	}
	return errors.Join(errs...)
}

// WarnOfSetAside logs a warning if quarantined data still takes up disk space.
func (d *Dir) WarnOfSetAside(log hclog.Logger) {
	if dirs, _ := filepath.Glob(d.File(SetAsidePrefix + "*")); len(dirs) > 0 {
		log.Warn("the data directory still contains corrupt data that was moved aside; delete it when you no longer need it", "folders", dirs)
	}
}
