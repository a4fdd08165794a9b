package amqp

import "sync"

// buffer is a pooled byte slice for encoded commands or frames. An idle connection holds no buffer,
// which keeps large numbers of connections cheap.
type buffer struct {
	b       []byte
	earlier *buffer   // output that precedes b; see connection.addOutput
	body    *fileBody // output that follows b; may be nil
}

// pooledBufferBytesMax is the largest capacity that is returned to the pool. Larger buffers are
// left to the garbage collector, so that one large message does not pin its memory.
const pooledBufferBytesMax = 2 << 20

var bufferPool = sync.Pool{New: func() any { return &buffer{b: make([]byte, 0, 4<<10)} }}

func getBuffer() *buffer { return bufferPool.Get().(*buffer) }

func (b *buffer) free() {
	if b.earlier != nil {
		b.earlier.free()
		b.earlier = nil
	}
	if b.body != nil {
		_ = b.body.Close() // The file was only read.
		b.body = nil
	}
	if cap(b.b) <= pooledBufferBytesMax {
		b.b = b.b[:0]
		bufferPool.Put(b)
	}
}
