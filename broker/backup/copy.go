package backup

import (
	"io"
)

// Encryption returns a writer that encrypts to w. The output is complete only after Close.
type Encryption func(w io.Writer) (io.WriteCloser, error)

// WriteError is an error of Copy that comes from the destination.
type WriteError struct{ error }

// Unwrap returns the destination's error.
func (e WriteError) Unwrap() error { return e.error }

// Copy copies a backup and verifies it as it passes. It encrypts the copy unless encrypt is nil,
// and returns what Verify does. The encryption of a backup that fails verification is left
// unfinished, so that decrypting it fails too.
func Copy(to io.Writer, from io.Reader, encrypt Encryption) (h Header, stateBytes int64, err error) {
	to = markedWriter{to}
	finish := func() error { return nil }
	if encrypt != nil {
		encrypted, err := encrypt(to)
		if err != nil {
			return h, 0, err
		}
		to, finish = encrypted, encrypted.Close
	}
	tee := &strictTee{from: from, to: to}
	h, stateBytes, err = Verify(tee)
	if tee.writeErr != nil {
		return h, stateBytes, tee.writeErr
	}
	if err != nil {
		return h, stateBytes, err
	}
	return h, stateBytes, finish()
}

// markedWriter turns its errors into WriteErrors.
type markedWriter struct{ w io.Writer }

func (m markedWriter) Write(b []byte) (int, error) {
	n, err := m.w.Write(b)
	if err != nil {
		return n, WriteError{err}
	}
	return n, nil
}

// strictTee is like io.TeeReader, but keeps the error of a write. io.ReadFull ignores an error that
// comes with enough bytes, and a Reader takes an error that wraps io.EOF for a truncated backup.
type strictTee struct {
	from     io.Reader
	to       io.Writer
	writeErr error
}

func (t *strictTee) Read(b []byte) (int, error) {
	n, err := t.from.Read(b)
	if n > 0 && t.writeErr == nil {
		_, t.writeErr = t.to.Write(b[:n])
	}
	if t.writeErr != nil {
		return 0, t.writeErr
	}
	return n, err
}
