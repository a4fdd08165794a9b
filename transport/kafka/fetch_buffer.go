package kafka

import "sync"

// chunkBytes is small enough for a connection's allowance, so a consumer at the end of a topic
// never waits for other clients.
const chunkBytes = 32 << 10

type chunk [chunkBytes]byte

var chunkPool = sync.Pool{New: func() any { return new(chunk) }}

// fetchBuffer holds the records of a Fetch response, within the node's budget for responses.
type fetchBuffer struct {
	call          *call
	chunks        []*chunk
	pieces        [][]byte // what has been written since the last cut
	sizeBytes     int
	reservedBytes int
}

func wholeChunks(sizeBytes int) int { return (sizeBytes + chunkBytes - 1) / chunkBytes * chunkBytes }

// reserve makes room for a total size if the node has the memory now.
func (b *fetchBuffer) reserve(totalBytes int) bool {
	if totalBytes <= b.reservedBytes {
		return true
	}
	c, wanted := b.call, wholeChunks(totalBytes)
	if !c.conn.tryReserve(&c.holds[forResponses], forResponses, wanted-b.reservedBytes) {
		return false
	}
	b.reservedBytes = wanted
	return true
}

// await is like reserve for an empty buffer, but waits. It fails only if the connection ends.
func (b *fetchBuffer) await(totalBytes int) bool {
	b.call.holds[forResponses].release()
	b.reservedBytes = wholeChunks(totalBytes)
	return b.call.reserveResponse(b.reservedBytes)
}

// write copies data for which room has been reserved.
func (b *fetchBuffer) write(data []byte) {
	for len(data) > 0 {
		at := b.sizeBytes % chunkBytes
		if at == 0 {
			b.chunks = append(b.chunks, chunkPool.Get().(*chunk))
		}
		room := b.chunks[len(b.chunks)-1][at:]
		if at == 0 || len(b.pieces) == 0 {
			b.pieces = append(b.pieces, room[:0])
		}
		n := copy(room, data)
		last := &b.pieces[len(b.pieces)-1]
		*last = (*last)[:len(*last)+n]
		b.sizeBytes += n
		data = data[n:]
	}
}

// cut returns what has been written since the last call.
func (b *fetchBuffer) cut() [][]byte {
	pieces := b.pieces
	b.pieces = nil
	return pieces
}

func (b *fetchBuffer) free() {
	for _, c := range b.chunks {
		chunkPool.Put(c)
	}
	b.chunks = nil
}
