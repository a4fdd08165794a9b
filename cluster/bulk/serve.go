package bulk

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// IdleMax is how long Serve waits for the next request. A client that pools connections must
// discard them sooner.
const IdleMax = 2 * time.Minute

// Handler handles received AppendEntries requests. It takes ownership of their data.
type Handler interface {
	Append(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)
	// Notify handles a request without entries, whose sender expects no response.
	Notify(*raft.AppendEntriesRequest)
}

// Serve is the receiving end of a Sender. It handles requests from c until the connection fails or
// a request is malformed. It passes AppendEntries requests to h, and stores large commands that
// arrive ahead of their log entries in cache, which is this node's Cache.
func Serve(c net.Conn, h Handler, cache *Cache) error {
	s := receiver{c: c, cache: cache, r: bufio.NewReaderSize(c, 32<<10), w: bufio.NewWriterSize(c, maxResponseBytes)}
	for {
		if err := s.serve(h); err != nil {
			return err
		}
	}
}

type receiver struct {
	c     net.Conn
	cache *Cache
	r     *bufio.Reader
	w     *bufio.Writer

	scratch [4]byte
}

func (s *receiver) serve(h Handler) error {
	if err := s.c.SetDeadline(time.Now().Add(IdleMax)); err != nil {
		return err
	}
	kind, err := s.r.ReadByte()
	if err != nil {
		return err
	}
	if kind < kindAppend || kind > kindNotice {
		return fmt.Errorf("%w: unknown request kind %d", errMalformed, kind)
	}
	header, err := s.readHeader()
	if err != nil {
		return err
	}
	switch kind {
	case kindAhead:
		return s.serveAhead(header)
	case kindNotice:
		return serveNotice(header, h)
	}
	return s.serveAppend(header, h)
}

func serveNotice(header []byte, h Handler) error {
	req, _, err := decodeAppend(header)
	if err != nil {
		return err
	}
	if len(req.Entries) > 0 {
		return fmt.Errorf("%w: a notice has entries", errMalformed)
	}
	h.Notify(req)
	return nil
}

func (s *receiver) serveAhead(header []byte) error {
	var id ID
	if len(header) != len(id)+4 {
		return errMalformed
	}
	copy(id[:], header)
	size := binary.BigEndian.Uint32(header[len(id):])
	if size > DataMax {
		return fmt.Errorf("%w: invalid size of %d bytes for data sent in advance", errMalformed, size)
	}
	buf := newPaddedBuffer(int(size))
	if err := s.readData(buffers{unpad(buf)}); err != nil {
		return err
	}
	s.cache.add(id, buf)
	return s.respond(statusOK, nil)
}

func (s *receiver) serveAppend(header []byte, h Handler) error {
	req, layouts, err := decodeAppend(header)
	if err != nil {
		return err
	}
	bufs := make(buffers, len(layouts))
	for i, layout := range layouts {
		bufs[i] = make([]byte, layout.size-layout.ref.Size)
		req.Entries[i].Data = bufs[i]
	}
	if err := s.readData(bufs); err != nil {
		return err
	}
	for i, layout := range layouts {
		if layout.ref.Size == 0 {
			continue
		}
		if req.Entries[i].Data = s.cache.Join(layout.ref, req.Entries[i].Data); req.Entries[i].Data == nil {
			return s.respond(statusMissing, nil)
		}
	}
	resp, err := h.Append(req)
	if err != nil {
		text := err.Error()
		return s.respond(statusFailed, []byte(text[:min(len(text), maxResponseBytes)]))
	}
	return s.respond(statusOK, encodeResponse(make([]byte, 0, 64), resp))
}

func (s *receiver) readHeader() ([]byte, error) {
	size, err := s.readLength(maxHeaderBytes)
	if err != nil {
		return nil, err
	}
	header := make([]byte, size)
	_, err = io.ReadFull(s.r, header)
	return header, err
}

// readData reads a request's data into bufs. The data arrives in length-prefixed chunks, and
// readData acknowledges each one except the last.
func (s *receiver) readData(bufs buffers) error {
	for left := bufs.size(); left > 0; {
		size, err := s.readLength(min(maxChunkBytes, left))
		if err != nil {
			return err
		}
		if size == 0 {
			return errMalformed
		}
		for b := range bufs.take(size) {
			if _, err := io.ReadFull(s.r, b); err != nil {
				return err
			}
		}
		// The last chunk is acknowledged only by the response. The sender takes no timing sample
		// from that, because it includes the time to handle the request.
		if left -= size; left > 0 {
			s.scratch[0] = statusChunkAck
			if _, err := s.c.Write(s.scratch[:1]); err != nil {
				return err
			}
		}
	}
	return nil
}

// readLength renews the deadline and reads a length prefix, which must not exceed limit.
func (s *receiver) readLength(limit int) (int, error) {
	if err := s.c.SetDeadline(time.Now().Add(ioTimeout)); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(s.r, s.scratch[:]); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(s.scratch[:])
	if int64(size) > int64(limit) {
		return 0, fmt.Errorf("%w: %d bytes exceed the limit of %d", errMalformed, size, limit)
	}
	return int(size), nil
}

func (s *receiver) respond(status byte, b []byte) error {
	if err := s.c.SetDeadline(time.Now().Add(ioTimeout)); err != nil {
		return err
	}
	// Flush reports any error from these writes.
	_, _ = s.w.Write(binary.BigEndian.AppendUint32([]byte{status}, uint32(len(b))))
	_, _ = s.w.Write(b)
	return s.w.Flush()
}
