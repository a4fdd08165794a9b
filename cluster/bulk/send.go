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

// patience is how long a piece, or raft's answer to a request that has arrived, may take.
const patience = 10 * time.Second

// AheadLeast is the least that is worth being sent ahead of the log, in bytes: 0.8 s of a link of 10 Mbit/s, to two followers.
const AheadLeast = 512 << 10

// probeLeast is the least request that begins with the smallest window, whatever the last one has found. If the link has become thin since, a wide window fills its queue for
// seconds; beside so many bytes some round trips are little.
const probeLeast = 2 << 20

// bufferBytes has a small request go in one write; the rest of a large piece is written without a copy.
const bufferBytes = 32 << 10

// Sender is the end of a connection that makes requests, one at a time.
type Sender struct {
	c        net.Conn
	contents *Contents
	w        *bufio.Writer
	r        *bufio.Reader
	pace     Pace
	word     [4]byte // scratch
}

// NewSender is for a connection whose other end is in Serve. contents are this node's.
func NewSender(c net.Conn, contents *Contents) *Sender {
	return &Sender{c: c, contents: contents, w: bufio.NewWriterSize(c, bufferBytes), r: bufio.NewReaderSize(c, answerMax)}
}

// AnsweredError is what the other side says of a request that it could not carry out. The connection is fit for another one.
type AnsweredError struct{ Text string }

func (e *AnsweredError) Error() string { return e.Text }

var errMissing = errors.New("bulk: the other side lacks what was sent ahead")

// Append sends a request and waits for its answer. After any error but ErrTooLarge and an *AnsweredError the connection is of no more use.
func (s *Sender) Append(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	known := make([]Known, len(req.Entries))
	for i, l := range req.Entries {
		if len(l.Data) >= AheadLeast {
			known[i] = s.contents.Find(l.Data)
		}
	}
	answer, err := s.append(req, known)
	if err == errMissing {
		clear(known)
		answer, err = s.append(req, known)
	}
	if err != nil {
		return err
	}
	return decodeAnswer(answer, resp)
}

func (s *Sender) append(req *raft.AppendEntriesRequest, known []Known) ([]byte, error) {
	head, err := encodeAppend(make([]byte, 0, 256), req, known)
	if err != nil {
		return nil, err
	}
	data := make(parts, 0, 2*len(req.Entries))
	for i, l := range req.Entries {
		k := known[i]
		data = append(data, l.Data[:k.At], l.Data[k.At+k.Size:])
	}
	return s.request(kindAppend, head, data)
}

// Ahead gives the other side data that is described in the contents here. Its errors are those of Append.
func (s *Sender) Ahead(id ID, data []byte) error {
	if len(data) > DataMax {
		return ErrTooLarge
	}
	_, err := s.request(kindAhead, binary.BigEndian.AppendUint32(id[:], uint32(len(data))), parts{data})
	return err
}

// request sends a request with its data and returns the answer.
func (s *Sender) request(kind byte, head []byte, data parts) ([]byte, error) {
	if len(head) > headMax {
		return nil, ErrTooLarge
	}
	left := data.size()
	if err := s.extend(); err != nil {
		return nil, err
	}
	// The writer keeps its error for the flush.
	_, _ = s.w.Write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(head))))
	_, _ = s.w.Write(head)
	if left >= probeLeast {
		s.pace = Pace{}
	}
	s.pace.Begin(time.Now())
	for left > 0 {
		size := s.pace.Next(left)
		if size == 0 {
			if _, done, err := s.hear(); err != nil {
				return nil, err
			} else if done {
				return nil, errWire
			}
			continue
		}
		if err := s.extend(); err != nil {
			return nil, err
		}
		s.pace.Sent(size, time.Now())
		if err := s.piece(&data, size); err != nil {
			return nil, err
		}
		left -= size
	}
	if err := s.w.Flush(); err != nil {
		return nil, err
	}
	for {
		if answer, done, err := s.hear(); done || err != nil {
			return answer, err
		}
	}
}

// piece sends the next size bytes of data.
func (s *Sender) piece(data *parts, size int) error {
	binary.BigEndian.PutUint32(s.word[:], uint32(size))
	_, _ = s.w.Write(s.word[:])
	for b := range data.take(size) {
		_, _ = s.w.Write(b)
	}
	return s.w.Flush()
}

// hear takes the next word of the other side; done says that it is the answer.
func (s *Sender) hear() (answer []byte, done bool, err error) {
	if err := s.extend(); err != nil {
		return nil, false, err
	}
	word, err := s.r.ReadByte()
	if err != nil {
		return nil, false, err
	}
	if word == pieceArrived {
		if !s.pace.Confirmed(time.Now()) {
			return nil, false, errWire
		}
		return nil, false, nil
	}
	if _, err := io.ReadFull(s.r, s.word[:]); err != nil {
		return nil, false, err
	}
	size := binary.BigEndian.Uint32(s.word[:])
	if size > answerMax || word > answerMissing {
		return nil, false, errWire
	}
	answer = make([]byte, size)
	if _, err := io.ReadFull(s.r, answer); err != nil {
		return nil, false, err
	}
	switch word {
	case answerFailed:
		return nil, true, &AnsweredError{string(answer)}
	case answerMissing:
		return nil, true, errMissing
	}
	return answer, true, nil
}

// extend gives what comes next its time.
func (s *Sender) extend() error { return s.c.SetDeadline(time.Now().Add(patience)) }
