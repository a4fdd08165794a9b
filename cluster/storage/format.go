package storage

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
)

// A snapshot's state starts with a header of HeadBytes bytes, which is followed by the state
// machine's own data. The snapshot's checksum covers both.
//
//	"TMQS"  magic number
//	uint8   version, 1
//	uint64  index of the last command in the state, big endian
const (
	snapshotMagic   = "TMQS"
	snapshotVersion = 1
	HeadBytes       = len(snapshotMagic) + 1 + 8
)

// Saver is a state that can write itself to a snapshot, such as a replicated.Frozen.
type Saver interface {
	Save(state io.Writer, files *datafile.Writer) error
}

// WriteState writes a state that includes the commands up to index, and completes the snapshot. The
// sink must come from Snapshots.Create. WriteState stops when ctx is done, so that a large snapshot
// does not delay shutdown.
func WriteState(ctx context.Context, to raft.SnapshotSink, index uint64, state Saver) (*datafile.Folder, error) {
	s := to.(*sink)
	s.store.Writing.Begin()
	defer s.store.Writing.End()
	s.canceled, s.syncBytes = ctx.Err, localSyncBytes
	w := bufio.NewWriterSize(s, 256<<10)
	head := append([]byte(snapshotMagic), snapshotVersion)
	if _, err := w.Write(binary.BigEndian.AppendUint64(head, index)); err != nil {
		return nil, err
	}
	if err := state.Save(w, s.files); err != nil {
		s.store.recordIfFull(err)
		return nil, err
	}
	if err := w.Flush(); err != nil {
		return nil, err
	}
	if err := s.Close(); err != nil {
		return nil, err
	}
	saved := s.meta.Folder(filepath.Join(s.store.Path, s.meta.ID))
	return &saved, nil
}

// ReadHead reads the header of a snapshot's state, and returns the index of the last command in it.
func ReadHead(r io.Reader) (index uint64, err error) {
	var head [HeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, fmt.Errorf("reading a snapshot's header: %w", err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic || head[len(snapshotMagic)] != snapshotVersion {
		return 0, fmt.Errorf("unsupported snapshot format: header %x", head)
	}
	return binary.BigEndian.Uint64(head[len(snapshotMagic)+1:]), nil
}
