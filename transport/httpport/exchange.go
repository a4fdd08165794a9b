package httpport

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

const (
	// HeaderFieldsMax limits the number of header fields, which take many times their size in
	// memory.
	HeaderFieldsMax = 100

	// smallBodyBytes is the size of a body that needs no special care.
	smallBodyBytes = 4 << 10
	// transferStepBytes is how much is read or written between two reports of progress.
	transferStepBytes = 64 << 10
	// discardTimeout is how long the rest of a rejected request's body is read and discarded.
	discardTimeout = 5 * time.Second
)

// ReadBody returns these errors, ErrNoMemory, or an error that wraps ErrIncomplete.
var (
	ErrTooLarge   = errors.New("the request body is too large")
	ErrTooSlow    = errors.New("the request body arrived too slowly")
	ErrIncomplete = errors.New("the request body is incomplete")
)

// Exchange is one request and its response. Only the request's goroutine may use it.
type Exchange struct {
	Conn   *Conn
	Memory *Account // must be closed when the response has been sent

	request    *http.Request
	writer     http.ResponseWriter
	controller *http.ResponseController
	// skipDiscard is set once the body has been read, or if the client does not deserve the effort.
	skipDiscard bool
}

// Begin starts an exchange. The handler calls CheckHeader next.
func (p *Port) Begin(w http.ResponseWriter, r *http.Request) *Exchange {
	conn := ConnOf(r)
	return &Exchange{Conn: conn, Memory: p.memory.open(conn), request: r, writer: w, controller: http.NewResponseController(w)}
}

// CheckHeader returns an error if the request has too many header fields.
func (e *Exchange) CheckHeader() error {
	fields := 0
	for _, values := range e.request.Header {
		fields += len(values)
	}
	if fields > HeaderFieldsMax {
		e.skipDiscard = true
		return fmt.Errorf("the request has more than %d header fields", HeaderFieldsMax)
	}
	// The header is complete and small, so it need no longer count against AnonymousBytesMax.
	// SetState resets that count.
	e.Conn.SetState(Anonymous)
	return nil
}

// ReadBody reads a body of at most bytesMax bytes. Memory is acquired as the bytes arrive, so a
// client that announces a large body and sends nothing holds no memory.
func (e *Exchange) ReadBody(bytesMax int) (b []byte, err error) {
	expected := bytesMax
	switch length := e.request.ContentLength; {
	case length == 0:
		e.endBody()
		return nil, nil
	case length > int64(bytesMax):
		return nil, ErrTooLarge
	case length > 0:
		expected = int(length)
	}
	for err == nil && len(b) <= expected {
		if len(b) == cap(b) {
			size := min(max(2*cap(b), smallBodyBytes+1), expected+1)
			if err := e.Memory.Acquire(e.request.Context(), size-cap(b)); err != nil {
				return nil, err
			}
			b = append(make([]byte, 0, size), b...)
		}
		b, err = e.readInto(b)
	}
	switch {
	case len(b) > expected:
		return nil, ErrTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, ErrTooSlow
	case err != io.EOF:
		return nil, fmt.Errorf("%w: %v", ErrIncomplete, err)
	}
	e.endBody()
	return b, nil
}

// ReadUnverifiedBody is like ReadBody for a request whose sender can be verified only afterwards.
// Until Verified is called, other requests may take its memory by closing its connection.
func (e *Exchange) ReadUnverifiedBody(bytesMax int) ([]byte, error) {
	u := &upload{since: time.Now(), sizeBytes: bytesMax}
	if length := e.request.ContentLength; length >= 0 {
		u.sizeBytes = int(min(length, int64(bytesMax)))
	}
	e.Conn.update(func() { u.trusted = e.Conn.trusted })
	e.Memory.setUpload(u)
	return e.ReadBody(bytesMax)
}

// Verified records that the sender of the body from ReadUnverifiedBody has logged in.
func (e *Exchange) Verified() {
	e.Memory.setUpload(nil)
	e.Conn.SetState(LoggedIn)
}

func (e *Exchange) endBody() {
	e.skipDiscard = true
	// An expired read deadline would cancel a long-running request.
	_ = e.controller.SetReadDeadline(time.Time{})
}

// readInto reads until b is full. Each transferStepBytes must arrive within ReadTimeout.
func (e *Exchange) readInto(b []byte) (_ []byte, err error) {
	e.Conn.beginTransfer()
	defer e.Conn.endTransfer()
	for stepEnd := 0; len(b) < cap(b) && err == nil; {
		if len(b) >= stepEnd {
			stepEnd = min(len(b)+transferStepBytes, cap(b))
			// A test's recorder has no deadlines.
			_ = e.controller.SetReadDeadline(time.Now().Add(ReadTimeout))
		}
		var n int
		n, err = e.request.Body.Read(b[len(b):stepEnd])
		b = b[:len(b)+n]
		e.Conn.progress(n, cap(b))
	}
	return b, err
}

// BeginResponse returns the writer for the response. Until EndResponse, a client that reads slowly
// can be disconnected to free the request's memory.
func (e *Exchange) BeginResponse() http.ResponseWriter {
	e.Conn.beginTransfer()
	return &progressWriter{ResponseWriter: e.writer, exchange: e}
}

// EndResponse ends what BeginResponse has begun.
func (e *Exchange) EndResponse() { e.Conn.endTransfer() }

// progressWriter reports the progress of a response to the request's connection, to detect slow
// clients.
type progressWriter struct {
	http.ResponseWriter
	exchange *Exchange
}

func (w *progressWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = w.ResponseWriter.Write(b[written:min(written+transferStepBytes, len(b))])
		written += n
		w.exchange.Conn.progress(n, w.exchange.Memory.Held())
	}
	return written, err
}

// Unwrap is for net/http.ResponseController.
func (w *progressWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Reject releases the request's memory and calls respond, which sends a short error. Many clients
// read the response only after they have sent the whole body, and would report a broken pipe
// instead of the reason. So a large unread body is discarded.
func (e *Exchange) Reject(respond func()) {
	e.Memory.Close()
	length := e.request.ContentLength
	if e.skipDiscard || length >= 0 && length <= smallBodyBytes || e.controller.EnableFullDuplex() != nil {
		respond()
		return
	}
	e.Conn.SetState(Unverified)
	e.writer.Header().Set("Connection", "close")
	respond()
	if e.controller.Flush() == nil && e.controller.SetReadDeadline(time.Now().Add(discardTimeout)) == nil {
		_, _ = io.Copy(io.Discard, e.request.Body)
	}
}
