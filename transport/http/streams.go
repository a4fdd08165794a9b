package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// A stream is declared, listed, bound and deleted like a queue. The routes below /api/streams read
// its messages from this node's files, and manage its stored offsets.

// streamBackend is the part of the broker that streamHandlers uses.
type streamBackend interface {
	publishAdmitter
	ReadStream(serial uint64, from stream.Position) (*broker.StreamReader, error)
}

// streamHandlers serves /api/streams.
type streamHandlers struct {
	broker    streamBackend
	scanTime  time.Duration // streamScanTime, except in tests
	scanBytes int64         // streamScanBytes, except in tests
}

const queueTypeStream = "stream"

// partitionParam selects one partition of a stream.
var partitionParam = nonEmpty(intParam("partition", 0, 0, fsm.PartitionsMax-1))

// namedStream is one partition of a stream as it was when a request looked it up.
type namedStream struct {
	name      fsm.ObjectName // with the partition's serial
	partition int
	stream.View
}

// streamSelection is a stream with the partition that partitionParam selects, or with all of them.
type streamSelection struct {
	name       fsm.ObjectName
	partitions []namedStream
	total      int // the number of partitions that the stream has
}

// readableStream returns the stream in the path, or an error if it does not exist or the user may
// not read it.
func (r *request) readableStream() (s streamSelection, err error) {
	name := fsm.ObjectName{VHost: r.vhost(), Name: r.pathArgs["stream"]}
	q, exists := r.viewQueue(name.Name)
	if !exists {
		return s, r.explainMissingQueue(name.Name)
	}
	if refused := r.readDenied(name); refused != "" {
		return s, notAuthorized(refused)
	}
	if q.Stream == nil {
		return s, badRequest(fmt.Sprintf("queue '%s' is not a stream; its routes are below queues/VHOST/QUEUE", name.Name))
	}
	name.Serial = q.Serial
	all := broker.Partitions(q.Stream)
	s = streamSelection{name: name, total: len(all)}
	for i := range all {
		if !partitionParam.isSet(r) || partitionParam.get(r) == i {
			name.Serial = all[i].Serial
			s.partitions = append(s.partitions, namedStream{name, i, all[i]})
		}
	}
	if len(s.partitions) == 0 {
		return s, badRequest(fmt.Sprintf("stream '%s' has no partition %d; its last one is %d",
			name.Name, partitionParam.get(r), s.total-1))
	}
	return s, nil
}

// readablePartition is like readableStream for a request that reads messages. It never chooses
// among several partitions.
func (r *request) readablePartition() (namedStream, error) {
	s, err := r.readableStream()
	if err != nil {
		return namedStream{}, err
	}
	if len(s.partitions) > 1 {
		return namedStream{}, s.partitionNeeded()
	}
	return s.partitions[0], nil
}

func (s *streamSelection) partitionNeeded() error {
	return badRequest(fmt.Sprintf(`stream '%s' has %d partitions with their own offsets, so this request needs "partition"`,
		s.name.Name, s.total))
}

// These texts say what to do instead of an operation that only queues have.
const (
	adviceBrowse = "read its messages with GET streams/VHOST/STREAM/messages, or copy them into a queue with POST streams/VHOST/STREAM/copy"
	advicePurge  = "it cannot be purged, but a policy with max-age or max-length-bytes removes its old messages"
	advicePause  = "it cannot be paused, because each consumer reads it at its own pace"
	adviceTarget = "messages can be moved or copied only into a queue"
)

// refuseStream returns an error with the given advice if the named queue is a stream.
func (r *request) refuseStream(name, advice string) error {
	if q, _ := r.viewQueue(name); q.Stream != nil {
		return badRequest(fmt.Sprintf("'%s' is a stream; %s", name, advice))
	}
	return nil
}

// refuseEarlyStream returns an error if the feature level is too low for streams.
func (r *request) refuseEarlyStream() error {
	return r.refuseEarly(func(s *fsm.State) string { return fsm.StreamEarly(queueTypeStream, s.FeatureLevel()) })
}

// streamObject returns the field "stream" of a queue's object. It adds up the partitions.
func streamObject(v *fsm.StreamView) object {
	s := schema.Stream{
		First: v.Removed(), Next: v.Appended(), Bytes: v.Bytes, Names: v.Names, LagMax: v.LagMax,
		AgeMaxSeconds: v.Retention.AgeMillis / 1000, BytesMax: v.Retention.Bytes, Partitions: 1 + len(v.Further),
		Compacted: v.Topic.Compact,
	}
	s.Vacant = s.Next - s.First - v.Messages()
	var oldest, newest int64
	for _, p := range broker.Partitions(v) {
		if n := p.Len(); n > 0 {
			first := p.At(0).FirstMillis
			s.Segments += n
			oldest, newest = min(cmp.Or(oldest, first), first), max(newest, p.At(n-1).LastMillis)
		}
	}
	s.Oldest, s.Newest = timeOrNil(oldest), timeOrNil(newest)
	return objectOf(s)
}

const millisLayout = "2006-01-02T15:04:05.000Z07:00"

// exactTimeJSON formats a time with its milliseconds, or returns nil for 0.
func exactTimeJSON(millis int64) any {
	if millis == 0 {
		return nil
	}
	return time.UnixMilli(millis).UTC().Format(millisLayout)
}

// timeOrNil converts Unix milliseconds to a time in UTC, or returns nil for 0.
func timeOrNil(millis int64) *time.Time {
	if millis == 0 {
		return nil
	}
	return new(time.UnixMilli(millis).UTC())
}

// streamReadError converts an error from reading a stream's files.
func streamReadError(s *namedStream, err error) error {
	switch {
	case errors.Is(err, broker.ErrStreamGone):
		return queueNotFound(s.name)
	case errors.Is(err, context.DeadlineExceeded):
		return unavailable(fmt.Sprintf("reading stream '%s' on this node timed out; try again, or try another node", s.name.Name))
	}
	return unavailable(fmt.Sprintf("stream '%s' cannot be read on this node: %v", s.name.Name, err))
}
