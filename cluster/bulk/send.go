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

	takesNotices bool
	distant      bool // see SetDistant
}

// NewSender returns a Sender for a connection whose other end runs Serve. cache is this node's
// Cache.
func NewSender(c net.Conn, cache *Cache) *Sender {
	return &Sender{c: c, cache: cache, w: bufio.NewWriterSize(c, bufferBytes), r: bufio.NewReaderSize(c, maxResponseBytes)}
}

// SetDistant says whether the receiver is behind a link with a long round trip. Commands are
// rarely sent ahead to such a receiver, so they are not referred to. The congestion window is also
// kept for as long as possible, because each doubling costs a round trip.
func (s *Sender) SetDistant(distant bool) { s.distant = distant }

// RemoteError is the receiver's error for a request that it could not handle. The connection
// remains usable.
type RemoteError struct{ Text string }

func (e *RemoteError) Error() string { return e.Text }

var errMissing = errors.New("the other node no longer has the data that was sent in advance")

// Append sends an AppendEntries request and waits for the response. After any error other than
// ErrTooLarge or a *RemoteError, the connection is unusable.
func (s *Sender) Append(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return s.AppendWithNotice(req, resp, nil)
}

// Notice returns an AppendEntries request without entries that needs no response, or nil. It may
// block.
type Notice = func() *raft.AppendEntriesRequest

// AppendWithNotice is like Append. Unless notice is nil, it calls notice once the request has been
// sent, and sends the result before it reads the response. The receiver must support that (see
// TakesNotices).
func (s *Sender) AppendWithNotice(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice) error {
	refs := make([]Ref, len(req.Entries))
	for i, l := range req.Entries {
		if len(l.Data) >= MinAheadBytes && !s.distant {
			refs[i] = s.cache.Find(l.Data)
		}
	}
	response, err := s.append(req, refs, notice)
	if err == errMissing {
		clear(refs)
		response, err = s.append(req, refs, notice)
	}
	if err != nil {
		return err
	}
	s.takesNotices, err = decodeResponse(response, resp)
	return err
}

// TakesNotices reports whether the receiver's last response said that it supports notices.
func (s *Sender) TakesNotices() bool { return s.takesNotices }

func (s *Sender) append(req *raft.AppendEntriesRequest, refs []Ref, notice Notice) ([]byte, error) {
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
	err = s.send(kindAppend, header, data, behind)
	if err == nil && notice != nil {
		err = s.sendNotice(notice())
	}
	if err != nil {
		return nil, err
	}
	return s.readResponse()
}

// sendNotice sends a request that gets no response. It does nothing if req is nil.
func (s *Sender) sendNotice(req *raft.AppendEntriesRequest) error {
	if req == nil {
		return nil
	}
	header, err := encodeAppend(make([]byte, 0, 256), req, nil)
	if err != nil {
		return err
	}
	return s.send(kindNotice, header, nil, false)
}

// Ahead sends a command to the receiver's Cache, ahead of the log entry that will contain it. It
// returns the same errors as Append.
func (s *Sender) Ahead(id ID, data []byte) error {
	if len(data) > DataMax {
		return ErrTooLarge
	}
	err := s.send(kindAhead, binary.BigEndian.AppendUint32(id[:], uint32(len(data))), buffers{data}, false)
	if err != nil {
		return err
	}
	_, err = s.readResponse()
	return err
}

// send sends a header and its data in paced chunks. behind is true if the receiver lacks entries
// that are already committed.
//
// It returns when every chunk except the last has been acknowledged. A caller that waits before it
// reads the response therefore does not distort the Pacer's measurements.
func (s *Sender) send(kind byte, header []byte, data buffers, behind bool) error {
	if len(header) > maxHeaderBytes {
		return ErrTooLarge
	}
	left := data.size()
	if err := s.extendDeadline(); err != nil {
		return err
	}
	// Flush reports any error from these writes.
	_, _ = s.w.Write(binary.BigEndian.AppendUint32(append(s.w.AvailableBuffer(), kind), uint32(len(header))))
	_, _ = s.w.Write(header)
	if left == 0 {
		return s.w.Flush()
	}
	switch {
	case s.distant:
		s.pacer.BeginDistant(time.Now())
	case left >= slowStartBytes:
		s.pacer = Pacer{}
		fallthrough
	default:
		s.pacer.Begin(time.Now())
	}
	if behind {
		s.pacer.catchUp()
	}
	if left <= windowMin {
		return s.writeChunk(&data, left) // with one chunk, a notice waits for no acknowledgment
	}
	for left > 0 || len(s.pacer.inFlight) > 1 {
		size := s.pacer.Next(left)
		var err error
		if size == 0 {
			err = s.readChunkAck()
		} else {
			err = s.writeChunk(&data, size)
		}
		if err != nil {
			return err
		}
		left -= size
	}
	return nil
}

// writeChunk sends the next size bytes of data.
func (s *Sender) writeChunk(data *buffers, size int) error {
	if err := s.extendDeadline(); err != nil {
		return err
	}
	s.pacer.Sent(size, time.Now())
	binary.BigEndian.PutUint32(s.scratch[:], uint32(size))
	_, _ = s.w.Write(s.scratch[:])
	for b := range data.take(size) {
		_, _ = s.w.Write(b)
	}
	return s.w.Flush()
}

// readChunkAck reads the acknowledgment of the oldest chunk in flight.
func (s *Sender) readChunkAck() error {
	status, err := s.readStatus()
	if err != nil {
		return err
	}
	if status != statusChunkAck {
		return errMalformed
	}
	s.pacer.Confirmed(time.Now())
	return nil
}

// readResponse reads the response to a request that has been sent, and returns its body.
func (s *Sender) readResponse() ([]byte, error) {
	status, err := s.readStatus()
	if err != nil {
		return nil, err
	}
	if status == statusChunkAck || status > statusMissing {
		return nil, errMalformed
	}
	if _, err := io.ReadFull(s.r, s.scratch[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(s.scratch[:])
	if size > maxResponseBytes {
		return nil, errMalformed
	}
	response := make([]byte, size)
	if _, err := io.ReadFull(s.r, response); err != nil {
		return nil, err
	}
	switch status {
	case statusFailed:
		return nil, &RemoteError{string(response)}
	case statusMissing:
		return nil, errMissing
	}
	return response, nil
}

func (s *Sender) readStatus() (byte, error) {
	if err := s.extendDeadline(); err != nil {
		return 0, err
	}
	return s.r.ReadByte()
}

// extendDeadline allows ioTimeout for the next read or write.
func (s *Sender) extendDeadline() error { return s.c.SetDeadline(time.Now().Add(ioTimeout)) }
