package bulk

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// ioTimeout is how long one chunk (a piece of a request's data), or Raft's response to a complete
// request, may take.
const ioTimeout = 10 * time.Second

// MinAheadBytes is the size of the smallest command that is worth sending to the other nodes before
// it is proposed (see Cache). Sending it to two followers takes 0.8 s on a 10 Mbit/s link.
const MinAheadBytes = 512 << 10

// slowStartBytes is the size from which a request starts with the Pacer's minimum congestion
// window, regardless of earlier measurements. If the link has become slow, a large window would
// fill its queue for seconds, and a few extra round trips matter little for such a large request.
const slowStartBytes = 2 << 20

// bufferBytes lets a small request go out in one write. The rest of a large chunk bypasses the
// buffer.
const bufferBytes = 32 << 10

// Sender is the client end of a connection. It sends one request at a time.
type Sender struct {
	c       net.Conn
	cache   *Cache
	w       *bufio.Writer
	r       *bufio.Reader
	pacer   Pacer
	scratch [4]byte
}

// NewSender returns a Sender for a connection whose other end runs Serve. cache is this node's
// Cache.
func NewSender(c net.Conn, cache *Cache) *Sender {
	return &Sender{c: c, cache: cache, w: bufio.NewWriterSize(c, bufferBytes), r: bufio.NewReaderSize(c, maxResponseBytes)}
}

// RemoteError is the receiver's error for a request that it could not handle. The connection
// remains usable.
type RemoteError struct{ Text string }

func (e *RemoteError) Error() string { return e.Text }

var errMissing = errors.New("the other node no longer has the data that was sent in advance")

// Append sends an AppendEntries request and waits for the response. After any error other than
// ErrTooLarge or a *RemoteError, the connection is unusable.
func (s *Sender) Append(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	refs := make([]Ref, len(req.Entries))
	for i, l := range req.Entries {
		if len(l.Data) >= MinAheadBytes {
			refs[i] = s.cache.Find(l.Data)
		}
	}
	response, err := s.append(req, refs)
	if err == errMissing {
		clear(refs)
		response, err = s.append(req, refs)
	}
	if err != nil {
		return err
	}
	return decodeResponse(response, resp)
}

func (s *Sender) append(req *raft.AppendEntriesRequest, refs []Ref) ([]byte, error) {
	header, err := encodeAppend(make([]byte, 0, 256), req, refs)
	if err != nil {
		return nil, err
	}
	data := make(buffers, 0, 2*len(req.Entries))
	for i, l := range req.Entries {
		ref := refs[i]
		data = append(data, l.Data[:ref.At], l.Data[ref.At+ref.Size:])
	}
	behind := len(req.Entries) > 0 && req.Entries[0].Index <= req.LeaderCommitIndex
	return s.request(kindAppend, header, data, behind)
}

// Ahead sends a command to the receiver's Cache, ahead of the log entry that will contain it. It
// returns the same errors as Append.
func (s *Sender) Ahead(id ID, data []byte) error {
	if len(data) > DataMax {
		return ErrTooLarge
	}
	_, err := s.request(kindAhead, binary.BigEndian.AppendUint32(id[:], uint32(len(data))), buffers{data}, false)
	return err
}

// request sends a header and its data in paced chunks, and returns the response body. behind
// is true if the receiver lacks entries that are already committed.
func (s *Sender) request(kind byte, header []byte, data buffers, behind bool) ([]byte, error) {
	if len(header) > maxHeaderBytes {
		return nil, ErrTooLarge
	}
	left := data.size()
	if err := s.extendDeadline(); err != nil {
		return nil, err
	}
	// Flush reports any error from these writes.
	_, _ = s.w.Write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(header))))
	_, _ = s.w.Write(header)
	if left >= slowStartBytes {
		s.pacer = Pacer{}
	}
	s.pacer.Begin(time.Now())
	if behind {
		s.pacer.catchUp()
	}
	for left > 0 {
		size := s.pacer.Next(left)
		if size == 0 {
			if _, done, err := s.readResponse(); err != nil {
				return nil, err
			} else if done {
				return nil, errMalformed
			}
			continue
		}
		if err := s.extendDeadline(); err != nil {
			return nil, err
		}
		s.pacer.Sent(size, time.Now())
		if err := s.writeChunk(&data, size); err != nil {
			return nil, err
		}
		left -= size
	}
	if err := s.w.Flush(); err != nil {
		return nil, err
	}
	for {
		if response, done, err := s.readResponse(); done || err != nil {
			return response, err
		}
	}
}

// writeChunk sends the next size bytes of data.
func (s *Sender) writeChunk(data *buffers, size int) error {
	binary.BigEndian.PutUint32(s.scratch[:], uint32(size))
	_, _ = s.w.Write(s.scratch[:])
	for b := range data.take(size) {
		_, _ = s.w.Write(b)
	}
	return s.w.Flush()
}

// readResponse reads either a chunk acknowledgment or the final response. done reports whether it
// was the final response.
func (s *Sender) readResponse() (response []byte, done bool, err error) {
	if err := s.extendDeadline(); err != nil {
		return nil, false, err
	}
	status, err := s.r.ReadByte()
	if err != nil {
		return nil, false, err
	}
	if status == statusChunkAck {
		if !s.pacer.Confirmed(time.Now()) {
			return nil, false, errMalformed
		}
		return nil, false, nil
	}
	if _, err := io.ReadFull(s.r, s.scratch[:]); err != nil {
		return nil, false, err
	}
	size := binary.BigEndian.Uint32(s.scratch[:])
	if size > maxResponseBytes || status > statusMissing {
		return nil, false, errMalformed
	}
	response = make([]byte, size)
	if _, err := io.ReadFull(s.r, response); err != nil {
		return nil, false, err
	}
	switch status {
	case statusFailed:
		return nil, true, &RemoteError{string(response)}
	case statusMissing:
		return nil, true, errMissing
	}
	return response, true, nil
}

// extendDeadline allows ioTimeout for the next read or write.
func (s *Sender) extendDeadline() error { return s.c.SetDeadline(time.Now().Add(ioTimeout)) }
