package disk

import "path"

// replaceFrozenFiles thaws the files in before, and prepares those in after. Either may be nil. It
// must be called before after takes effect, because dropping a page waits for any read of it.
func (s *strictFS) replaceFrozenFiles(before, after *FrozenFiles) {
	if before == after {
		return
	}
	if before != nil {
		close(before.thawed)
	}
	if after != nil {
		for _, number := range s.volume.numbersOf(after.matches) {
			s.kernel.InodeNotify(number, 0, 0) // It fails only if nothing is cached.
		}
	}
}

// awaitFile blocks while a file is frozen. The file is the inode itself if name is empty, and
// otherwise the entry with that name in it.
func (s *strictFS) awaitFile(number uint64, name string) {
	frozen := s.faults.Load().frozenFiles
	if frozen == nil {
		return
	}
	if n := s.volume.find(number); n != nil && frozen.matches(path.Join(n.firstPath, name)) {
		frozen.blocked.Add(1)
		<-frozen.thawed
	}
}
