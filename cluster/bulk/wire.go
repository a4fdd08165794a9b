package bulk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A connection carries one request at a time, apart from notices. Integers are big-endian, and a
// string is a uint8 length followed by its bytes. A request is:
//
//	uint8  kind
//	uint32 header length, at most maxHeaderBytes
//	       header
//	       data in chunks, each a uint32 length (1 to maxChunkBytes) and its bytes
//
// The receiver sends the byte statusChunkAck for each chunk except the last, and then the response:
//
//	uint8  statusOK, statusFailed or statusMissing
//	uint32 body length, at most maxResponseBytes
//	       body
//
// With statusFailed, the body is the error text. statusMissing means that the request refers to a
// command that is not in the receiver's Cache, and that nothing was done.
//
// A kindAhead request sends a large command ahead of its log entry, and stores it in the receiver's
// Cache. Its header is the 16-byte ID and the uint32 length of the data. Its response body is
// empty.
//
// A kindAppend request is Raft's AppendEntries. Its header is:
//
//	uint8  Raft protocol version
//	string server ID, address
//	uint64 term, previous index, previous term, commit index
//	uint32 number of entries, and for each entry:
//		uint64 index, term
//		uint8  type
//		int64  time of the append in Unix nanoseconds, or 0 if unknown
//		string extensions
//		uint32 data length
//		uint32 length of the part that was sent ahead; if it is not 0:
//			uint32   offset of that part
//			16 bytes ID
//
// Its data is the data of all entries in order, without the parts that were sent ahead. Its
// response body is:
//
//	uint8  Raft protocol version
//	string server ID, address
//	uint64 term, last index
//	uint8  flags: flagSuccess, flagNoRetryPause, flagTakesNotices
//
// A kindNotice request is an AppendEntries request without entries, to which the receiver sends no
// response. It has the same header as kindAppend, and may be sent before the response to the
// previous request has arrived. Versions before 0.5 close the connection when they receive one, and
// do not set flagTakesNotices.
const (
	kindAppend byte = 1
	kindAhead  byte = 2
	kindNotice byte = 3

	statusChunkAck byte = 0
	statusOK       byte = 1
	statusFailed   byte = 2
	statusMissing  byte = 3

	flagSuccess      = 1
	flagNoRetryPause = 2
	flagTakesNotices = 4

	maxHeaderBytes   = 256 << 10
	maxResponseBytes = 4 << 10

	// DataMax is the maximum size of a request's data in bytes. It allows for the largest log entry
	// and a few others in the same request.
	DataMax = 40 << 20
)

var (
	errMalformed = errors.New("malformed chunked transfer")
	// ErrTooLarge means that a request does not fit the format. Nothing has been sent.
	ErrTooLarge = errors.New("the request is too large for a chunked transfer")
)

// encodeAppend appends the header of an AppendEntries request to b. It omits the deprecated Leader
// field, which repeats Addr. refs must have one element for each entry.
func encodeAppend(b []byte, req *raft.AppendEntriesRequest, refs []Ref) ([]byte, error) {
	b = append(b, byte(req.ProtocolVersion))
	for _, s := range [][]byte{req.ID, req.Addr} {
		if len(s) > 255 {
			return nil, ErrTooLarge
		}
		b = appendString(b, s)
	}
	for _, n := range []uint64{req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(req.Entries)))
	total := 0
	for i, l := range req.Entries {
		if total += len(l.Data); len(l.Extensions) > 255 || total > DataMax {
			return nil, ErrTooLarge
		}
		b = binary.BigEndian.AppendUint64(b, l.Index)
		b = binary.BigEndian.AppendUint64(b, l.Term)
		var at int64
		if !l.AppendedAt.IsZero() {
			at = l.AppendedAt.UnixNano()
		}
		b = binary.BigEndian.AppendUint64(append(b, byte(l.Type)), uint64(at))
		b = binary.BigEndian.AppendUint32(appendString(b, l.Extensions), uint32(len(l.Data)))
		b = binary.BigEndian.AppendUint32(b, uint32(refs[i].Size))
		if refs[i].Size > 0 {
			b = append(binary.BigEndian.AppendUint32(b, uint32(refs[i].At)), refs[i].ID[:]...)
		}
	}
	return b, nil
}

func appendString(b, s []byte) []byte { return append(append(b, byte(len(s))), s...) }

// dataLayout describes an entry's data: its total size and the part that was sent ahead.
type dataLayout struct {
	size int
	ref  Ref
}

// decodeAppend decodes a header. It returns the request without its entries' data, and the layout
// of each entry's data.
func decodeAppend(header []byte) (req *raft.AppendEntriesRequest, layouts []dataLayout, err error) {
	d := decoder{rest: header}
	req = &raft.AppendEntriesRequest{}
	req.ProtocolVersion = raft.ProtocolVersion(d.byte())
	req.ID, req.Addr = d.string(), d.string()
	req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = d.uint64(), d.uint64(), d.uint64(), d.uint64()
	n := int(d.uint32())
	if n > len(d.rest)/minEntryHeaderBytes {
		return nil, nil, fmt.Errorf("%w: %d entries in %d bytes", errMalformed, n, len(d.rest))
	}
	entries := make([]raft.Log, n)
	req.Entries, layouts = make([]*raft.Log, n), make([]dataLayout, n)
	total := 0
	for i := range entries {
		req.Entries[i], layouts[i] = &entries[i], d.entry(&entries[i])
		if total += layouts[i].size; total > DataMax {
			return nil, nil, fmt.Errorf("%w: more than %d bytes of data", errMalformed, DataMax)
		}
	}
	if d.bad || len(d.rest) > 0 {
		return nil, nil, errMalformed
	}
	return req, layouts, nil
}

func (d *decoder) entry(l *raft.Log) (s dataLayout) {
	l.Index, l.Term, l.Type = d.uint64(), d.uint64(), raft.LogType(d.byte())
	if at := int64(d.uint64()); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	l.Extensions = d.string()
	s.size, s.ref.Size = int(d.uint32()), int(d.uint32())
	if s.ref.Size > 0 {
		s.ref.At = int(d.uint32())
		copy(s.ref.ID[:], d.take(len(s.ref.ID)))
	}
	if s.ref.Size > s.size || s.ref.At > s.size-s.ref.Size {
		d.bad = true
	}
	return s
}

const minEntryHeaderBytes = 8 + 8 + 1 + 8 + 1 + 4 + 4

func encodeResponse(b []byte, resp *raft.AppendEntriesResponse) []byte {
	b = append(b, byte(resp.ProtocolVersion))
	b = appendString(appendString(b, resp.ID[:min(len(resp.ID), 255)]), resp.Addr[:min(len(resp.Addr), 255)])
	b = binary.BigEndian.AppendUint64(b, resp.Term)
	b = binary.BigEndian.AppendUint64(b, resp.LastLog)
	var flags byte = flagTakesNotices
	if resp.Success {
		flags |= flagSuccess
	}
	if resp.NoRetryBackoff {
		flags |= flagNoRetryPause
	}
	return append(b, flags)
}

func decodeResponse(b []byte, resp *raft.AppendEntriesResponse) (takesNotices bool, err error) {
	d := decoder{rest: b}
	resp.ProtocolVersion = raft.ProtocolVersion(d.byte())
	resp.ID, resp.Addr = d.string(), d.string()
	resp.Term, resp.LastLog = d.uint64(), d.uint64()
	flags := d.byte()
	resp.Success, resp.NoRetryBackoff = flags&flagSuccess != 0, flags&flagNoRetryPause != 0
	if d.bad {
		return false, errMalformed
	}
	return flags&flagTakesNotices != 0, nil
}

// decoder reads fields from a byte slice, and sets bad if the input is too short. The strings that
// it returns alias the input.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) take(n int) []byte {
	if n > len(d.rest) {
		d.bad, d.rest = true, nil
		return make([]byte, n)
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) byte() byte     { return d.take(1)[0] }
func (d *decoder) uint32() uint32 { return binary.BigEndian.Uint32(d.take(4)) }
func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.take(8)) }

func (d *decoder) string() []byte {
	if n := int(d.byte()); n > 0 {
		return d.take(n)
	}
	return nil
}
