package http

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm/stream"
)

// These parameters select a range of a stream. It includes its start and excludes its end, so that
// adjacent ranges do not overlap.
var (
	offsetParam    = nonEmpty(&param[offsetSpec]{name: "offset", decode: parseOffsetSpec})
	sinceParam     = timeParam("since")
	untilParam     = timeParam("until")
	endOffsetParam = nonEmpty(&param[uint64]{name: "end_offset", defaultValue: math.MaxUint64, decode: parseOffset})

	streamFilterParam = &filterValuesParam{}

	rangeParams = []parameter{partitionParam, offsetParam, sinceParam, untilParam, endOffsetParam, streamFilterParam}
)

func parseOffset(text string) (uint64, error) { return parseUint(text, math.MaxInt64) }

// offsetSpec is an offset as a client gives it. The zero value is the oldest message.
type offsetSpec struct {
	n        uint64
	absolute bool // n is the offset
	fromEnd  bool // n is the number of messages before the end
}

func parseOffsetSpec(text string) (offsetSpec, error) {
	switch text {
	case "first":
		return offsetSpec{}, nil
	case "last":
		return offsetSpec{n: 1, fromEnd: true}, nil
	case "next":
		return offsetSpec{fromEnd: true}, nil
	}
	digits, fromEnd := strings.CutPrefix(text, "-")
	n, err := parseOffset(digits)
	if err != nil {
		return offsetSpec{}, errors.New("expected an offset, first, last, next, or -N for the last N messages")
	}
	return offsetSpec{n: n, absolute: !fromEnd, fromEnd: fromEnd}, nil
}

// startOf returns the offset that the request's offsetParam selects. An absolute one may be outside
// the stream.
func (h *streamHandlers) startOf(r *request, s *namedStream) (uint64, error) {
	switch o := offsetParam.get(r); {
	case o.absolute:
		return o.n, nil
	case !o.fromEnd:
		return s.First(), nil
	case o.n == 0:
		return s.ReadableEnd(), nil
	default:
		ctx, cancel := context.WithTimeout(r.ctx(), h.scanTime+browseTimeout)
		defer cancel()
		reader := cursor.At(h.broker.ReadStream, s.name.Serial, stream.Position{}, cursor.Options{})
		offset, _, err := reader.FindLast(ctx, s.ReadableEnd(), o.n)
		if err != nil {
			return 0, streamReadError(s, err)
		}
		return min(offset, s.ReadableEnd()), nil
	}
}

func timeParam(name string) *param[time.Time] {
	return nonEmpty(&param[time.Time]{name: name, decode: parseTime})
}

// filterValuesParam is the query parameter "filter", which lists values of the header
// x-stream-filter-value. Unlike a param, it may be repeated.
type filterValuesParam struct{}

func (*filterValuesParam) names() []string { return []string{"filter"} }

func (*filterValuesParam) parse(query url.Values) (any, error) {
	for _, value := range query["filter"] {
		if value == "" || len(value) > filterTextBytesMax {
			return nil, invalidParam("filter", value, fmt.Errorf("must be 1 to %d bytes long", filterTextBytesMax))
		}
	}
	return query["filter"], nil
}

func (p *filterValuesParam) get(r *request) []string {
	values, _ := r.params[p].([]string)
	return values
}

// streamRange holds the offsets from start up to, but not including, end.
type streamRange struct{ start, end uint64 }

// rangeOf converts the request's rangeParams to offsets. The range ends at or before the readable
// end, but may start with messages that retention has removed.
func (h *streamHandlers) rangeOf(r *request, s *namedStream) (streamRange, error) {
	offsets, err := h.requestedRange(r, s)
	return offsets.readablePart(s), err
}

func (o streamRange) readablePart(s *namedStream) streamRange {
	return streamRange{min(o.start, s.ReadableEnd()), min(o.end, s.ReadableEnd())}
}

// requestedRange is like rangeOf, but includes the offsets that an open transaction hides.
func (h *streamHandlers) requestedRange(r *request, s *namedStream) (streamRange, error) {
	if sinceParam.isSet(r) && untilParam.isSet(r) && untilParam.get(r).Before(sinceParam.get(r)) {
		return streamRange{}, badRequest("until must not be earlier than since")
	}
	if from, end := offsetParam.get(r), endOffsetParam.get(r); from.absolute && end < from.n {
		return streamRange{}, badRequest(fmt.Sprintf("the range ends at offset %d, before its start at offset %d", end, from.n))
	}
	start, err := h.startOf(r, s)
	if err != nil {
		return streamRange{}, err
	}
	end := min(endOffsetParam.get(r), s.Next)
	if sinceParam.isSet(r) {
		offset, err := h.offsetAt(r, s, sinceParam.get(r))
		if err != nil {
			return streamRange{}, err
		}
		// If the time is before the oldest message, it does not say which removed ones it covers.
		if offset > s.First() {
			start = max(start, offset)
		}
	}
	if untilParam.isSet(r) {
		offset, err := h.offsetAt(r, s, untilParam.get(r))
		if err != nil {
			return streamRange{}, err
		}
		end = min(end, offset)
	}
	return streamRange{min(start, end), end}, nil
}

// offsetAt returns the offset of the first message that was appended at or after a time, or the end
// of the stream.
func (h *streamHandlers) offsetAt(r *request, s *namedStream, at time.Time) (uint64, error) {
	ctx, cancel := context.WithTimeout(r.ctx(), h.scanTime+browseTimeout)
	defer cancel()
	options := cursor.Options{Stored: true, Uncommitted: true}
	reader := cursor.At(h.broker.ReadStream, s.name.Serial, stream.Position{}, options)
	offset, err := reader.FindSince(ctx, &s.View, at.UnixMilli())
	if err != nil {
		return 0, streamReadError(s, err)
	}
	return offset, nil
}

// streamScanTime limits how long one request reads a stream. The next request continues from there.
const streamScanTime = 2 * time.Second

// streamScanBytes does the same for the uncompressed size of the Kafka batches that it reads.
const streamScanBytes = 256 << 20

// streamScan reads the messages of a range that match a filter.
type streamScan struct {
	stream   *namedStream
	reader   *cursor.Cursor
	filter   stream.Filter
	ctx      context.Context // ends well after deadline, and only stops a read that hangs
	cancel   context.CancelFunc
	deadline time.Time
	bytesMax int64 // see streamScanBytes
	begun    bool  // a record has been read

	next, end uint64     // the offsets that are left
	missed    uint64     // number of offsets before next whose messages were removed or lost
	vacant    uint64     // number of offsets before next that are markers, aborted or compacted
	lastGap   cursor.Gap // of the offset before next
}

// scanRange starts a scan with the request's filter. The caller must close it.
func (h *streamHandlers) scanRange(r *request, s *namedStream, offsets streamRange) *streamScan {
	scan := &streamScan{
		stream: s, filter: stream.NewFilter(streamFilterParam.get(r), false),
		reader:   cursor.At(h.broker.ReadStream, s.name.Serial, stream.Position{Offset: offsets.start}, cursor.Options{}),
		deadline: time.Now().Add(h.scanTime), bytesMax: h.scanBytes, next: offsets.start, end: offsets.end,
	}
	scan.reader.StopAt(offsets.end)
	scan.ctx, scan.cancel = context.WithTimeout(r.ctx(), h.scanTime+browseTimeout)
	return scan
}

func (s *streamScan) close() {
	s.cancel()
	s.reader.Release()
}

func (s *streamScan) done() bool { return s.next >= s.end }

// read returns the next matching record, which is valid until the next call. found is false at the
// end of the range, or once the scan has used up its time or its bytes.
func (s *streamScan) read() (record stream.Record, found bool, err error) {
	for !s.done() {
		e, err := s.reader.Next(s.ctx)
		if err != nil {
			return record, false, streamReadError(s.stream, err)
		}
		if e == nil { // The range is beyond the readable end.
			s.next = s.end
			break
		}
		s.next, s.lastGap = e.End, e.Gap
		if e.Gap.IsLoss() {
			s.missed += e.End - e.Offset
			continue
		}
		s.begun = true
		if e.Gap.IsVacant() {
			s.vacant += e.End - e.Offset
		}
		if e.Gap == cursor.NoGap && s.filter.Matches(e.Properties) {
			return e.Record, true, nil
		}
		if s.late() {
			break
		}
	}
	return stream.Record{}, false, nil
}

// late reports whether the scan has used up its time or its bytes. It returns false until a record
// has been read, so that every request makes progress.
func (s *streamScan) late() bool {
	return s.begun && (time.Now().After(s.deadline) || int64(s.reader.ExpandedBytes()) > s.bytesMax)
}
