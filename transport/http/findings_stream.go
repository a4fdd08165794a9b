package http

import (
	"io"

	"github.com/triagemq/triagemq/broker/findings"
)

// findingStream is a list of findings that are described while it is written.
type findingStream struct {
	request  *request
	findings []*findings.Finding
}

// findingBytes estimates the memory that a finding keeps alive after its round has been replaced.
const findingBytes = 400

// memoryBytes implements streamedBody.
func (l findingStream) memoryBytes() int { return len(l.findings) * findingBytes }

// writeTo implements streamedBody.
func (l findingStream) writeTo(w io.Writer) {
	b := []byte{'['}
	for i, f := range l.findings {
		if i > 0 {
			b = append(b, ',')
		}
		b = l.request.findingObject(f).appendJSON(b)
		if len(b) > streamFlushBytes {
			w.Write(b)
			b = b[:0]
		}
	}
	w.Write(append(b, ']', '\n'))
}
