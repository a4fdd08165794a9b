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

// A snapshot begins with
//
//	"TMQS"  magic, 4 bytes
//	uint8   version, 1
//	uint64  index of the last command in it, big-endian
//
// and the Machine's own bytes follow. Raft checks a CRC over all of it.
const (
	snapshotMagic   = "TMQS"
	snapshotVersion = 1
	HeadBytes       = len(snapshotMagic) + 1 + 8
)

// Saver is a state that can be written, see replicated.Frozen.
type Saver interface {
	Save(state io.Writer, files *datafile.Writer) error
}

// WriteState writes a state, which holds the commands up to index, to what Snapshots.Create has returned, and completes the snapshot. It gives up when ctx ends, so that
// a large snapshot does not hold up the end of the process.
func WriteState(ctx context.Context, to raft.SnapshotSink, index uint64, state Saver) (*datafile.Folder, error) {
	k := to.(*sink)
	k.stopped, k.stepBytes = ctx.Err, steadyBytes
	w := bufio.NewWriterSize(k, 256<<10)
	head := append([]byte(snapshotMagic), snapshotVersion)
	if _, err := w.Write(binary.BigEndian.AppendUint64(head, index)); err != nil {
		return nil, err
	}
	if err := state.Save(w, k.files); err != nil {
		k.store.note(err)
		return nil, err
	}
	if err := w.Flush(); err != nil {
		return nil, err
	}
	if err := k.Close(); err != nil {
		return nil, err
	}
	return &datafile.Folder{Path: filepath.Join(k.store.Path, k.meta.ID), Files: k.meta.Files}, nil
}

// ReadHead reads what precedes the Machine's bytes: the index of the last command in them.
func ReadHead(r io.Reader) (index uint64, err error) {
	var head [HeadBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, fmt.Errorf("reading a snapshot's header: %w", err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic || head[len(snapshotMagic)] != snapshotVersion {
		return 0, fmt.Errorf("not a snapshot of this version: header %x", head)
	}
	return binary.BigEndian.Uint64(head[len(snapshotMagic)+1:]), nil
}
