package guard

import (
	"bytes"
	"fmt"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// raft-wal encodes each entry into a fresh buffer, as large as the entry. A codec of our own is no way out: it must have another id, and
// segments are made with the library's all the same. So the library is given entries without their data, and the segment's writer encodes the real ones with the
// library's codec, into a buffer that stays. The files are the same.

// encodeBytesKept is the largest buffer that stays.
const encodeBytesKept = 2 << 20

// appending is the batch that is being stored. One goroutine stores at a time.
type appending struct {
	logs   []*raft.Log
	buffer bytes.Buffer
}

// begin returns what stands for the entries.
func (a *appending) begin(logs []*raft.Log) []*raft.Log {
	a.logs = logs
	empty := make([]*raft.Log, len(logs))
	for i, l := range logs {
		empty[i] = &raft.Log{Index: l.Index}
	}
	return empty
}

func (a *appending) end() {
	a.logs = nil
	if a.buffer.Reset(); a.buffer.Cap() > encodeBytesKept {
		a.buffer = bytes.Buffer{}
	}
}

// encodingWriter is a segment's writer that appends the batch in the place of what stands for it.
type encodingWriter struct {
	types.SegmentWriter
	batch *appending
}

func (w encodingWriter) Append(entries []types.LogEntry) error {
	logs, buffer := w.batch.logs, &w.batch.buffer
	if len(entries) != len(logs) {
		return fmt.Errorf("guard: raft-wal appends %d entries of a batch of %d", len(entries), len(logs))
	}
	buffer.Grow(dataBytes(logs) + len(logs)*entryOverhead)
	for i, l := range logs {
		from := buffer.Len()
		if err := new(wal.BinaryCodec).Encode(l, buffer); err != nil {
			return err
		}
		entries[i] = types.LogEntry{Index: l.Index, Data: buffer.Bytes()[from:]}
	}
	return w.SegmentWriter.Append(entries)
}
