package http

import (
	"fmt"
	nethttp "net/http"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/stream"
)

// listMessages responds with one page of a stream's messages, oldest first.
func (h *streamHandlers) listMessages(r *request) (response, error) {
	s, err := r.readablePartition()
	if err != nil {
		return response{}, err
	}
	offsets, err := h.rangeOf(r, &s)
	if err != nil {
		return response{}, err
	}
	var page object
	err = r.withResponseMemory(func(mem *responseMemory) error {
		scan := h.scanRange(r, &s, offsets)
		defer scan.close()
		messages, err := readPage(scan, mem, pageLimitParam.get(r), truncateParam.get(r))
		page = object{{"messages", messages}, {"next_offset", scan.next}, {"first_offset", s.First()}, {"end_offset", s.Next}, {"more", !scan.done()}}
		return err
	})
	if err != nil {
		return response{}, err
	}
	return ok(messageStream{page})
}

// readPage reads messages until the page is full or the scan stops. If it fails after the first
// message, it returns the messages so far, and the next page reports the error.
func readPage(scan *streamScan, mem *responseMemory, limit, truncate int) ([]object, error) {
	messages := []object{}
	for {
		record, found, err := scan.read()
		if err != nil && len(messages) == 0 {
			return nil, err
		}
		if !found || !mem.tryReserve(browsedRecordBytes(&record, truncate)) {
			return messages, nil
		}
		messages = append(messages, append(browsedRecord(&record, truncate), field{"partition", scan.stream.partition}))
		if len(messages) == limit || mem.pageIsFull() || scan.late() {
			return messages, nil
		}
	}
}

// getMessage responds with one message, including its whole body.
func (h *streamHandlers) getMessage(r *request) (response, error) {
	var found object
	if err := h.copyRecord(r, func(record *stream.Record) { found = browsedRecord(record, len(record.Body)) }); err != nil {
		return response{}, err
	}
	return r.respondMessage(append(found, field{"partition", partitionParam.get(r)}))
}

// getMessageBody responds with the raw body of a message.
func (h *streamHandlers) getMessageBody(r *request) (response, error) {
	var body []byte
	if err := h.copyRecord(r, func(record *stream.Record) { body = piecewise.Clone(record.Body) }); err != nil {
		return response{}, err
	}
	return downloadBody(r.pathArgs["offset"], body)
}

// copyRecord reserves the memory for a copy of the message that the path names, and calls f with
// that message.
func (h *streamHandlers) copyRecord(r *request, f func(record *stream.Record)) error {
	s, err := r.readablePartition()
	if err != nil {
		return err
	}
	offset, err := parseOffset(r.pathArgs["offset"])
	if err != nil {
		return invalidParam("offset", r.pathArgs["offset"], err)
	}
	return r.withResponseMemory(func(mem *responseMemory) error {
		scan := h.scanRange(r, &s, streamRange{offset, offset + 1})
		defer scan.close()
		record, found, err := scan.read()
		switch {
		case err == nil && !found:
			return offsetNotFound(&s, offset, scan.lastGap)
		case found && mem.tryReserve(browsedRecordBytes(&record, len(record.Body))):
			f(&record)
		}
		return err
	})
}

func offsetNotFound(s *namedStream, offset uint64, gap cursor.Gap) *apiError {
	kept := "the stream is empty"
	switch {
	case gap == cursor.Marker:
		kept = "that offset marks the end of a transaction"
	case gap == cursor.Aborted:
		kept = "its transaction was aborted"
	case gap == cursor.Compacted:
		kept = "compaction has removed it"
	case s.ReadableEnd() <= offset && offset < s.Next:
		kept = fmt.Sprintf("an open transaction hides the offsets from %d on", s.ReadableEnd())
	case s.Next > s.First():
		kept = fmt.Sprintf("the stream has the offsets %d to %d", s.First(), s.Next-1)
	}
	return &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: fmt.Sprintf("no message at offset %d in stream '%s'; %s", offset, s.name.Name, kept)}
}

// browsedRecordBytes estimates the memory that the result of browsedRecord takes.
func browsedRecordBytes(record *stream.Record, truncate int) int {
	return min(truncate, len(record.Body)) + len(record.Properties) + messageOverheadBytes
}

// browsedRecord copies a stream's message for a messageStream.
func browsedRecord(record *stream.Record, truncate int) object {
	body, properties := newPayload(record.Body, truncate, false).clone(), slices.Clone(record.Properties)
	return object{
		{"offset", record.Offset}, {"appended_at", exactTimeJSON(record.TimeMillis)}, {"age", ageOrNil(time.Now().UnixMilli(), record.TimeMillis)},
		{"exchange", string(record.Exchange)}, {"routing_key", string(record.RoutingKey)},
		{"properties", lazyValue(func() any { return propertiesJSON(properties, 0) })},
		{"payload_bytes", len(record.Body)}, {"payload", body}, {"payload_encoding", body.encoding()},
	}
}
