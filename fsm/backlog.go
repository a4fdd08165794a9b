package fsm

import (
	"io"

	"github.com/triagemq/triagemq/fsm/store"
)

// A backlog lies in files that the node writes and maps (store/save.go). Each replica has files of its own: where a content lies is nothing that they share.

// Contents is the part of the store that is about where contents lie. Its methods are called where Apply is; those that only read, where views are.
type Contents interface {
	UnsavedBytes() int64
	Verify() error
	BlocksIn(file uint32) []store.Block
	Quarantine([]store.Block) []store.Stranded
	Copy(queue uint64, id store.ID, offset, sizeBytes uint32) []byte
	Rewrite(store.Stranded, []byte) bool
	ForgetDeparted()
}

// Contents returns it.
func (s *State) Contents() Contents { return s.store }

// FileUse tells how many bytes the snapshot needs of each file of earlier ones.
func (sn *Snapshot) FileUse() map[uint32]int64 { return sn.store.FileUse() }

// Save is WriteTo with the messages in files. Programs that do not know feature level 3 cannot read it.
func (sn *Snapshot) Save(w io.Writer, files store.FileWriter) (int64, error) {
	n, err := sn.writeObjects(w)
	if err != nil {
		return n, err
	}
	m, err := sn.store.Save(w, files)
	return n + m, err
}

// Offload has the state read contents from the files that a snapshot was saved to, and no others. Thaw follows, and frees their memory.
func (s *State) Offload(sn *Snapshot, files store.Files) { s.store.Offload(sn.store, files) }

// content is that of an entry, for whatever is kept or sent.
func (s *State) content(i store.Info) store.Content {
	if s.store.IsSound(i.Message) {
		return s.store.Unchecked(i.Message)
	}
	if s.options.Damaged != nil {
		if c, ok := s.options.Damaged(s.store.Stranded(i), s.store.Unchecked(i.Message)); ok {
			return c
		}
	}
	return s.store.Content(i.Message)
}

// HomeOf names the queue, or the delayed exchange, that has a stranded message; the zero ObjectName where it is deleted.
func (s *State) HomeOf(m store.Stranded) ObjectName {
	switch p := s.parts[m.Queue]; {
	case p != nil && p.queue != nil:
		return ObjectName{VHost: p.queue.vhost.name, Name: p.queue.name}
	case p != nil && p.exchange != nil:
		return ObjectName{VHost: p.exchange.vhost.name, Name: DelayedPrefix + p.exchange.name}
	}
	return ObjectName{}
}
