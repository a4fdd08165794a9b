package datadir

import (
	"os"
	"strings"
)

// SalvagePrefix is for the intact data of a node whose cluster has lost committed entries. It may
// hold the only copy of a message, so it is never deleted.
const SalvagePrefix = "salvage-"

// SetAsideForSalvage is like SetAside, for data that is intact.
func SetAsideForSalvage(path, name string) (SettingAside, error) {
	return setAside(path, SalvagePrefix, Successor(path, name))
}

// SalvageDirs returns the paths of the subdirectories that SetAsideForSalvage has created.
func (d *Dir) SalvageDirs() (dirs []string) {
	entries, _ := os.ReadDir(d.Path) // An error only hides some of them.
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), SalvagePrefix) {
			dirs = append(dirs, d.File(e.Name()))
		}
	}
	return dirs
}
