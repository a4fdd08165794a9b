package http

import (
	"io"

	"github.com/triagemq/triagemq/broker/findings"
)

// findingStream is a list of findings that are described while it is written.
type findingStream struct {
	request *request
	rows    []findings.Row
}

// findingBytes estimates the memory that a finding keeps alive after its round has been replaced.
const findingBytes = 400

// memoryBytes implements streamedBody.
func (l findingStream) memoryBytes() int { return len(l.rows) * findingBytes }

// writeTo implements streamedBody.
func (l findingStream) writeTo(w io.Writer) {
	array := newArrayWriter(w)
	for _, row := range l.rows {
		array.add(l.request.findingObject(row))
	}
	array.finish()
}
