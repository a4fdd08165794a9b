package http

import (
	"bufio"
	"encoding/base64"
	"io"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// messageStream is a response body that contains messages. It is encoded while it is written,
// because JSON can be six times as large as a message body, and decoded headers are larger still.
type messageStream struct{ value any }

// memoryBytes implements streamedBody. The handler has already reserved the memory of the messages.
func (s messageStream) memoryBytes() int { return 0 }

// writeTo implements streamedBody.
func (s messageStream) writeTo(w io.Writer) {
	b := bufio.NewWriter(w)
	streamJSON(b, s.value)
	b.WriteByte('\n')
	_ = b.Flush() // An error means that the client is gone.
}

// lazyValue is a field value in a messageStream that is computed when it is written.
type lazyValue func() any

// streamJSON writes the same encoding as appendJSON. Errors are left in w, which keeps the first
// one.
func streamJSON(w *bufio.Writer, v any) {
	switch v := v.(type) {
	case payload:
		v.writeTo(w)
	case lazyValue:
		streamJSON(w, v())
	case []object:
		w.WriteByte('[')
		for i := range v {
			if i > 0 {
				w.WriteByte(',')
			}
			streamJSON(w, v[i])
		}
		w.WriteByte(']')
	case object:
		w.WriteByte('{')
		for i, f := range v {
			if i > 0 {
				w.WriteByte(',')
			}
			w.Write(append(appendString(w.AvailableBuffer(), f.name), ':'))
			streamJSON(w, f.value)
		}
		w.WriteByte('}')
	default:
		w.Write(appendJSON(w.AvailableBuffer(), v))
	}
}

// payload is a message body, or a prefix of it, in a messageStream.
type payload struct {
	body   []byte
	base64 bool
}

// newPayload returns the first truncate bytes of a body, and shares memory with it. The payload is
// text if the whole body is valid UTF-8, unless the client wants base64.
func newPayload(whole []byte, truncate int, wantBase64 bool) payload {
	if wantBase64 || !utf8.Valid(whole) {
		return payload{body: whole[:min(truncate, len(whole))], base64: true}
	}
	return payload{body: textPrefix(whole, truncate)}
}

// textPrefix returns at most bytesMax bytes of valid UTF-8, without splitting a character.
func textPrefix(text []byte, bytesMax int) []byte {
	end := min(bytesMax, len(text))
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

func (p payload) clone() payload { return payload{piecewise.Clone(p.body), p.base64} }

func (p payload) encoding() string {
	if p.base64 {
		return "base64"
	}
	return "string"
}

// payloadChunkBytes is how much of a body is encoded at a time. It is a multiple of 3, so that
// base64 pads only the last chunk.
const payloadChunkBytes = 24 << 10

func (p payload) writeTo(w *bufio.Writer) {
	var encoded []byte
	err := w.WriteByte('"')
	for rest := p.body; len(rest) > 0 && err == nil; {
		chunk := rest[:min(payloadChunkBytes, len(rest))]
		if p.base64 {
			encoded = base64.StdEncoding.AppendEncode(encoded[:0], chunk)
			_, err = w.Write(encoded)
		} else {
			chunk = textPrefix(rest, payloadChunkBytes)
			encoded = appendString(encoded[:0], string(chunk))
			_, err = w.Write(encoded[1 : len(encoded)-1]) // without the quotes
		}
		rest = rest[len(chunk):]
	}
	w.WriteByte('"')
}
