package http

import "io"

// streamFlushBytes is the buffer size at which an arrayWriter writes to the client.
const streamFlushBytes = 64 << 10

// arrayWriter writes a JSON array of objects without holding all of them in memory.
type arrayWriter struct {
	w        io.Writer
	buffer   []byte
	hasItems bool
	err      error // from the last write by add
}

func newArrayWriter(w io.Writer) *arrayWriter { return &arrayWriter{w: w, buffer: []byte{'['}} }

func (a *arrayWriter) add(o object) {
	if a.hasItems {
		a.buffer = append(a.buffer, ',')
	}
	a.buffer, a.hasItems = o.appendJSON(a.buffer), true
	if len(a.buffer) > streamFlushBytes {
		_, a.err = a.w.Write(a.buffer)
		a.buffer = a.buffer[:0]
	}
}

// finish ends the array and writes what is left in the buffer.
func (a *arrayWriter) finish() { a.w.Write(append(a.buffer, ']', '\n')) }
