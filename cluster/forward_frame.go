package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// A follower, called the origin, forwards proposals (data for the log) to the leader over a
// connection that carries frames. Integers are big-endian.
//
//	uint8  kind
//	uint32 payload length
//	       payload
//
// The origin sends frameHello, and the leader responds with frameWelcome or frameClose. After that,
// the origin sends proposals, the leader reports its progress, and both send heartbeats.
const (
	// frameHello opens the stream. It holds uint8 version 1, the origin's uint64 boot number (the
	// incarnation number of its process), the uint64 term of the intended leader, and uint8 1 to
	// request frameArrived. Older versions omit the last byte.
	frameHello byte = 1
	// frameWelcome accepts the stream. It holds uint8 1 if the leader will send frameArrived. Older
	// versions omit that byte.
	frameWelcome byte = 2
	// frameProposal holds one proposal.
	frameProposal byte = 3
	// frameEnqueued holds the uint64 total of proposal bytes that the leader has enqueued from this
	// stream, and the uint32 share (propose_share.go), which is 0 before the leader has changed it.
	// Older versions omit the share, and ignore it.
	frameEnqueued byte = 4
	// frameHeartbeat holds the state machine's heartbeat payload (Machine.Beacon), which has at
	// most maxHeartbeatBytes.
	frameHeartbeat byte = 5
	// frameClose ends the stream from either side. It holds the reason as text for the log.
	frameClose byte = 6
	// frameProposalRef replaces frameProposal if the leader already has most of a large proposal
	// (see SendAhead). It holds that part's 16-byte ID, uint32 offset and uint32 length, followed
	// by the rest of the proposal.
	frameProposalRef byte = 7
	// frameArrived holds the uint64 total of bytes that the leader has read from the connection.
	// The leader sends it whenever that total passes a multiple of bulk.MinChunkBytes, so that the
	// origin's connPacer can measure the link.
	frameArrived byte = 8
)

const (
	// ItemMax is the maximum size of a proposal in bytes. It allows for the largest command and the
	// batch around it.
	ItemMax = 33 << 20

	frameHeaderSize   = 5
	forwardVersion    = 1
	helloSize         = 1 + 8 + 8
	maxHeartbeatBytes = 4 << 10
	maxControlBytes   = maxHeartbeatBytes // payload limit of all frames except frameProposal

	streamHeartbeatInterval = 250 * time.Millisecond
	streamReadTimeout       = 3 * time.Second // without any byte from the peer
)

var errMalformedFrame = errors.New("malformed frame")

func appendFrame(b []byte, kind byte, payload []byte) []byte {
	return piecewise.Append(appendFrameHeader(b, kind, len(payload)), payload)
}

func appendFrameHeader(b []byte, kind byte, size int) []byte {
	return binary.BigEndian.AppendUint32(append(b, kind), uint32(size))
}

// frameReader reads frames, and fails if the peer sends nothing for streamReadTimeout. The timeout
// runs only during a read, so backpressure does not trigger it.
type frameReader struct {
	r       *bufio.Reader
	source  *deadlineReader
	control [maxControlBytes]byte
}

func newFrameReader(c net.Conn) *frameReader {
	source := &deadlineReader{c: c}
	return &frameReader{r: bufio.NewReaderSize(source, 64<<10), source: source}
}

// next reads one frame. A proposal is read into the buffer that allocate returns. Any other payload
// is valid only until the next call.
func (f *frameReader) next(allocate func(size int) []byte) (kind byte, payload []byte, err error) {
	var header [frameHeaderSize]byte
	if _, err := io.ReadFull(f.r, header[:]); err != nil {
		return 0, nil, err
	}
	kind, size := header[0], int64(binary.BigEndian.Uint32(header[1:]))
	switch {
	case kind == frameProposal && allocate != nil && size <= ItemMax:
		payload = allocate(int(size))
	case kind != frameProposal && size <= maxControlBytes:
		payload = f.control[:size]
	default:
		return 0, nil, fmt.Errorf("%w: kind %d, %d bytes", errMalformedFrame, kind, size)
	}
	_, err = io.ReadFull(f.r, payload)
	return kind, payload, err
}

// deadlineReader renews the read deadline before each read, and counts the bytes that arrive.
type deadlineReader struct {
	c       net.Conn
	arrived atomic.Uint64 // total bytes read
	// onProgress, if not nil, is called when arrived passes a multiple of bulk.MinChunkBytes.
	onProgress func()
}

func (r *deadlineReader) Read(b []byte) (int, error) {
	if err := r.c.SetReadDeadline(time.Now().Add(streamReadTimeout)); err != nil {
		return 0, err
	}
	n, err := r.c.Read(b)
	if sum := r.arrived.Add(uint64(n)); r.onProgress != nil && sum/bulk.MinChunkBytes > (sum-uint64(n))/bulk.MinChunkBytes {
		r.onProgress()
	}
	return n, err
}

type forwardHello struct {
	boot, term   uint64
	wantsArrived bool // the origin supports frameArrived
}

func (h forwardHello) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{forwardVersion}, h.boot)
	return appendFrame(nil, frameHello, append(binary.BigEndian.AppendUint64(b, h.term), 1))
}

func decodeForwardHello(kind byte, payload []byte) (forwardHello, error) {
	if kind != frameHello || len(payload) < helloSize || payload[0] != forwardVersion {
		return forwardHello{}, fmt.Errorf("%w: expected the start of a version %d stream", errMalformedFrame, forwardVersion)
	}
	return forwardHello{binary.BigEndian.Uint64(payload[1:]), binary.BigEndian.Uint64(payload[9:]), len(payload) > helloSize}, nil
}

func decodeCount(payload []byte) (uint64, error) {
	if len(payload) < 8 {
		return 0, errMalformedFrame
	}
	return binary.BigEndian.Uint64(payload), nil
}

func appendProposalRef(b []byte, ref bulk.Ref, data []byte) []byte {
	rest := len(data) - ref.Size
	b = append(appendFrameHeader(b, frameProposalRef, proposalRefHeaderSize+rest), ref.ID[:]...)
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(ref.At)), uint32(ref.Size))
	return append(append(b, data[:ref.At]...), data[ref.At+ref.Size:]...)
}

const proposalRefHeaderSize = len(bulk.ID{}) + 4 + 4

func decodeProposalRef(payload []byte) (ref bulk.Ref, rest []byte, err error) {
	if len(payload) < proposalRefHeaderSize {
		return ref, nil, errMalformedFrame
	}
	n := copy(ref.ID[:], payload)
	ref.At, ref.Size = int(binary.BigEndian.Uint32(payload[n:])), int(binary.BigEndian.Uint32(payload[n+4:]))
	return ref, payload[proposalRefHeaderSize:], nil
}
