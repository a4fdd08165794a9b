package disk

import (
	"maps"
	"slices"
)

// versionsMax limits the number of versions of a directory that is never fsynced.
const versionsMax = 256

// directory holds the versions of a directory's entries to which a power loss can revert it: the
// fsynced one, and the most recent ones since. The volume's lock guards them.
//
// A directory can have thousands of stream segments, so a version is stored only as its difference
// from the next one.
type directory struct {
	synced  map[string]*inode
	current map[string]*inode // Only update changes it.
	undo    []entryChange     // reverts the most recent changes, oldest first
}

// entryChange is an atomic change to some entries of a directory. A nil inode removes the entry.
type entryChange map[string]*inode

func (c entryChange) applyTo(entries map[string]*inode) {
	for name, n := range c {
		if n == nil {
			delete(entries, name)
		} else {
			entries[name] = n
		}
	}
}

func newDirectory() *directory { return &directory{current: map[string]*inode{}} }

func (d *directory) update(change entryChange) {
	undo := entryChange{}
	for name, n := range change {
		replaced := d.current[name]
		undo[name] = replaced
		n.addLinks(+1)
		replaced.addLinks(-1)
	}
	change.applyTo(d.current)
	d.undo = append(d.undo, undo)
	if len(d.undo) == versionsMax {
		d.undo = slices.Delete(d.undo, 0, 1)
	}
}

func (d *directory) sync() {
	d.synced = maps.Clone(d.current)
	d.undo = nil
}

// children returns the inodes of all versions. It can return an inode more than once.
func (d *directory) children() []*inode {
	all := slices.Collect(maps.Values(d.synced))
	all = slices.AppendSeq(all, maps.Values(d.current))
	for _, change := range d.undo {
		all = slices.AppendSeq(all, maps.Values(change))
	}
	return slices.DeleteFunc(all, func(n *inode) bool { return n == nil })
}

// losePower returns the entries that the directory has after a power loss.
func (d *directory) losePower(s survival) map[string]*inode {
	version := s.pickVersion(1 + len(d.undo))
	if version == 0 {
		return d.synced
	}
	entries := maps.Clone(d.current)
	for _, change := range slices.Backward(d.undo[version:]) {
		change.applyTo(entries)
	}
	return entries
}
