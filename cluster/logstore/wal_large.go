package logstore

import (
	"bytes"
	"encoding/binary"
	"io"
	"reflect"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// raft-wal copies an entry into new memory twice when it writes it, and once when it reads it. With
// a large entry, each of these copies can stall the process for long enough to cause an election
// (see package piecewise). This file avoids the stalls, and does not change the bytes on disk.

// piecewiseCodec is raft-wal's codec, except that it copies the data of a large entry in pieces,
// and reuses the buffer of the first entry of each batch. Most batches have only that entry.
//
// Only WAL.StoreLogs reaches Encode and reclaim, so the fields need no lock. It proceeds in order:
//  1. Encode lends the buffer to raft-wal. Further entries of the batch get new memory.
//  2. raft-wal copies the entries into its segment's own buffer, and writes that. It keeps no
//     reference to the entries, even if the write fails.
//  3. reclaim makes the buffer available for the next batch.
type piecewiseCodec struct {
	wal.BinaryCodec
	reused []byte // has the length 0
	isLent bool
}

// reusedBytesMax is the size of the largest entry whose buffer is reused. It is more than an entry
// has unless it holds one large command.
const reusedBytesMax = 2 << 20

// encodingBytesMax bounds what the codec adds to an entry's data and extensions: five varints and a
// time.
const encodingBytesMax = 5*binary.MaxVarintLen64 + 16

// Encode implements wal.Codec. raft-wal passes an empty bytes.Buffer, which would clear all of its
// memory at once when it grows. Encode therefore replaces the buffer's contents.
func (c *piecewiseCodec) Encode(l *raft.Log, w io.Writer) error {
	buffer, ok := w.(*bytes.Buffer)
	if !ok || buffer.Len() > 0 {
		return c.BinaryCodec.Encode(l, w)
	}
	encoded := piecewiseWriter(c.bufferFor(len(l.Data) + len(l.Extensions) + encodingBytesMax))
	err := c.BinaryCodec.Encode(l, &encoded)
	*buffer = *bytes.NewBuffer(encoded)
	return err
}

// bufferFor returns an empty buffer with room for sizeBytes, which is valid until reclaim.
func (c *piecewiseCodec) bufferFor(sizeBytes int) []byte {
	if c.isLent || sizeBytes > reusedBytesMax {
		return piecewise.Grow(nil, sizeBytes)
	}
	c.reused, c.isLent = piecewise.Grow(c.reused, sizeBytes), true
	return c.reused
}

// reclaim tells the codec that the entries that it has encoded are no longer in use.
func (c *piecewiseCodec) reclaim() { c.isLent = false }

// piecewiseWriter is an io.Writer that appends to a slice.
type piecewiseWriter []byte

func (w *piecewiseWriter) Write(b []byte) (int, error) {
	*w = piecewise.Append(*w, b)
	return len(b), nil
}

// Decode implements wal.Codec. It lets raft-wal decode a large entry without its data.
func (c *piecewiseCodec) Decode(encoded []byte, l *raft.Log) error {
	head, data, tail := splitEncodedEntry(encoded)
	if len(data) <= piecewise.PieceBytes {
		return c.BinaryCodec.Decode(encoded, l)
	}
	const emptyData = 0
	err := c.BinaryCodec.Decode(piecewise.Concat(head, []byte{emptyData}, tail), l)
	l.Data = piecewise.Clone(data)
	return err
}

// splitEncodedEntry returns the parts of an encoded entry, or only nils if it is malformed:
//
//	head  the index, the term and the type, as varints
//	      the length of the data, as a varint
//	data
//	tail  the extensions and the time
func splitEncodedEntry(encoded []byte) (head, data, tail []byte) {
	const varints = 4
	var dataBytes uint64
	rest := encoded
	for range varints {
		head = encoded[:len(encoded)-len(rest)]
		value, n := binary.Uvarint(rest)
		if n <= 0 {
			return nil, nil, nil
		}
		dataBytes, rest = value, rest[n:]
	}
	if dataBytes > uint64(len(rest)) {
		return nil, nil, nil
	}
	return head, rest[:dataBytes], rest[dataBytes:]
}

// reserveBatch prepares the buffer into which a segment's writer copies a large batch. That copy
// cannot be split, but it is short if it takes no page faults. baseIndex is the segment's first
// index.
func reserveBatch(w types.SegmentWriter, baseIndex uint64, entries []types.LogEntry) {
	var size int64
	for _, e := range entries {
		size += walFrameHeaderSize + paddedSize(int64(len(e.Data)))
	}
	if size <= piecewise.PieceBytes {
		return
	}
	// The batch ends with a commit frame, and with an index frame too if it fills the segment.
	const offsetBytes = 4
	count := int64(entries[len(entries)-1].Index - baseIndex + 1)
	size += 2*walFrameHeaderSize + paddedSize(count*offsetBytes)
	if buffer := batchBufferOf(w); buffer != nil {
		*buffer = piecewise.Reserve(*buffer, int(size))
	}
}

// batchBufferOf returns the address of a writer's buffer, which raft-wal does not export. If a
// later version has no such field, it returns nil, and TestLargeEntriesAreCopiedInPieces fails.
func batchBufferOf(w types.SegmentWriter) *[]byte {
	writer, ok := w.(*segment.Writer)
	if !ok {
		return nil
	}
	state := reflect.ValueOf(writer).Elem().FieldByName("writer")
	if state.Kind() != reflect.Struct {
		return nil
	}
	buffer := state.FieldByName("commitBuf")
	if !buffer.IsValid() || buffer.Type() != reflect.TypeFor[[]byte]() {
		return nil
	}
	return (*[]byte)(buffer.Addr().UnsafePointer())
}
