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

// IdleMax is how long a connection may be without a request. Whoever keeps one for later gives it up sooner.
const IdleMax = 2 * time.Minute

// Handler carries out what arrives. The data of a request is its own from then on.
type Handler interface {
	// Buffer returns memory for the data of a command in a request.
	Buffer(size int) []byte
	Append(*raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error)
}

// Serve takes requests from a connection until that ends, or says what is none. contents are this node's.
func Serve(c net.Conn, h Handler, contents *Contents) error {
	s := receiver{c: c, contents: contents, r: bufio.NewReaderSize(c, 32<<10), w: bufio.NewWriterSize(c, answerMax)}
	for {
		if err := s.serve(h); err != nil {
			return err
		}
	}
}

type receiver struct {
	c        net.Conn
	contents *Contents
	r        *bufio.Reader
	w        *bufio.Writer

	word [4]byte // scratch
}

func (s *receiver) serve(h Handler) error {
	if err := s.c.SetDeadline(time.Now().Add(IdleMax)); err != nil {
		return err
	}
	kind, err := s.r.ReadByte()
	if err != nil {
		return err
	}
	if kind != kindAppend && kind != kindAhead {
		return fmt.Errorf("%w: request of kind %d", errWire, kind)
	}
	head, err := s.head()
	if err != nil {
		return err
	}
	if kind == kindAhead {
		return s.ahead(head)
	}
	return s.append(head, h)
}

func (s *receiver) ahead(head []byte) error {
	var id ID
	if len(head) != len(id)+4 {
		return errWire
	}
	copy(id[:], head)
	size := binary.BigEndian.Uint32(head[len(id):])
	if size > DataMax {
		return fmt.Errorf("%w: %d bytes ahead", errWire, size)
	}
	room := newRoom(int(size))
	if err := s.data(parts{dataIn(room)}); err != nil {
		return err
	}
	s.contents.keep(id, room)
	return s.answer(answerOK, nil)
}

func (s *receiver) append(head []byte, h Handler) error {
	req, shapes, err := decodeAppend(head)
	if err != nil {
		return err
	}
	room := make(parts, len(shapes))
	for i, x := range shapes {
		if req.Entries[i].Type == raft.LogCommand && x.known.Size == 0 {
			room[i] = h.Buffer(x.size)
		} else {
			room[i] = make([]byte, x.size-x.known.Size)
		}
		req.Entries[i].Data = room[i]
	}
	if err := s.data(room); err != nil {
		return err
	}
	for i, x := range shapes {
		if x.known.Size == 0 {
			continue
		}
		if req.Entries[i].Data = s.contents.Join(x.known, req.Entries[i].Data); req.Entries[i].Data == nil {
			return s.answer(answerMissing, nil)
		}
	}
	resp, err := h.Append(req)
	if err != nil {
		text := err.Error()
		return s.answer(answerFailed, []byte(text[:min(len(text), answerMax)]))
	}
	return s.answer(answerOK, encodeAnswer(make([]byte, 0, 64), resp))
}

func (s *receiver) head() ([]byte, error) {
	size, err := s.length(headMax)
	if err != nil {
		return nil, err
	}
	head := make([]byte, size)
	_, err = io.ReadFull(s.r, head)
	return head, err
}

// data fills room with what comes in pieces, and confirms each.
func (s *receiver) data(room parts) error {
	for left := room.size(); left > 0; {
		size, err := s.length(min(pieceBytes, left))
		if err != nil {
			return err
		}
		if size == 0 {
			return errWire
		}
		for b := range room.take(size) {
			if _, err := io.ReadFull(s.r, b); err != nil {
				return err
			}
		}
		if left -= size; left > 0 { // what the answer takes would count as the network's time
			s.word[0] = pieceArrived
			if _, err := s.c.Write(s.word[:1]); err != nil {
				return err
			}
		}
	}
	return nil
}

// length reads the length of what follows, which has its own time from now on.
func (s *receiver) length(most int) (int, error) {
	if err := s.c.SetDeadline(time.Now().Add(patience)); err != nil {
		return 0, err
	}
	if _, err := io.ReadFull(s.r, s.word[:]); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(s.word[:])
	if int64(size) > int64(most) {
		return 0, fmt.Errorf("%w: %d bytes instead of at most %d", errWire, size, most)
	}
	return int(size), nil
}

func (s *receiver) answer(word byte, b []byte) error {
	if err := s.c.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	// The writer keeps its error for the flush.
	_, _ = s.w.Write(binary.BigEndian.AppendUint32([]byte{word}, uint32(len(b))))
	_, _ = s.w.Write(b)
	return s.w.Flush()
}
