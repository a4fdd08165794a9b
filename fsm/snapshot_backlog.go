package fsm

import (
	"io"

	"github.com/triagemq/triagemq/fsm/store"
)

// The messages of a backlog are stored in data files, which the node writes and memory-maps (see
// store/save.go). Each replica has its own files. A content is the exchange, routing key,
// properties and body of a message. Its location is not part of the replicated state.

// Contents is the part of the message store that manages where contents are stored. Methods that
// change the store need exclusive access to the State, like Apply. Methods that only read may run
// concurrently with the views.
type Contents interface {
	UnsavedBytes() int64
	Verify() error
	BlocksIn(file uint32) []store.Block
	Quarantine([]store.Block) []store.Stranded
	Copy(queue uint64, id store.ID, offset, sizeBytes uint32) []byte
	Rewrite(store.Stranded, []byte) bool
	ForgetDeparted()
	ForgetAllDeparted()
}

// Contents returns the storage interface of the message store.
func (s *State) Contents() Contents { return s.store }

// FileUse returns, for each data file of an earlier snapshot, the number of bytes that this
// snapshot still needs.
func (sn *Snapshot) FileUse() map[uint32]int64 { return sn.store.FileUse() }

// Save is like WriteTo, but writes the messages to data files. Versions that do not support feature
// level 3 cannot read the result.
func (sn *Snapshot) Save(w io.Writer, files store.FileWriter) (int64, error) {
	n, err := sn.writeObjects(w)
	if err != nil {
		return n, err
	}
	m, err := sn.store.Save(w, files)
	return n + m, err
}

// Rewrite is like Save, but copies every message to new data files, and writes no remnant of a
// message that has been removed. It cannot be followed by Offload.
func (sn *Snapshot) Rewrite(w io.Writer, files store.BlockWriter) (int64, error) {
	n, err := sn.writeObjects(w)
	if err != nil {
		return n, err
	}
	m, err := sn.store.Rewrite(w, files)
	return n + m, err
}

// Offload makes the state read contents from the files that a snapshot was saved to, and from no
// other files. The caller then calls Thaw, which frees the in-memory copies.
func (s *State) Offload(sn *Snapshot, files store.Files) { s.store.Offload(sn.store, files) }

// content returns the content of a message after verifying its checksum. Any content that is stored
// or sent to a client must be read through this method. If the content is corrupt, Options.Damaged
// is asked for an intact copy.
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

// HomeOf returns the name of the queue or delayed exchange that contains a corrupt ("stranded")
// message. It returns the zero ObjectName if that queue or exchange has been deleted.
func (s *State) HomeOf(m store.Stranded) ObjectName {
	switch gen := s.generations[m.Queue]; {
	case gen != nil && gen.queue != nil:
		return ObjectName{VHost: gen.queue.vhost.name, Name: gen.queue.name}
	case gen != nil && gen.exchange != nil:
		return ObjectName{VHost: gen.exchange.vhost.name, Name: DelayedPrefix + gen.exchange.name}
	}
	return ObjectName{}
}
