package backup

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

// closingWriter fails with an error that looks like the end of a file, as a connection may.
type closingWriter struct{ room int }

func (w *closingWriter) Write(b []byte) (int, error) {
	w.room -= len(b)
	if w.room < 0 {
		return 0, io.ErrUnexpectedEOF
	}
	return len(b), nil
}

func TestCopyReportsEveryFailedWrite(t *testing.T) {
	var file bytes.Buffer
	w, _ := NewWriter(&file, Header{})
	_, _ = w.Write([]byte("state"))
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for room := range file.Len() {
		_, _, err := Copy(&closingWriter{room}, bytes.NewReader(file.Bytes()), nil)
		if !errors.As(err, new(WriteError)) {
			t.Fatalf("with room for %d of %d bytes, Copy() = %v; want a WriteError", room, file.Len(), err)
		}
	}
}
