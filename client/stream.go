package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// Stream describes a stream, which keeps its messages after they have been read. Bind it and
// publish to it like a queue, and read it with [Client.ReadStream]. Only Name is required. Without
// AgeMax and BytesMax, a stream grows until the disk is full.
type Stream struct {
	Name string

	// AgeMax is how long messages are kept. It is rounded up to whole seconds, and sent as
	// x-max-age in days, hours, minutes or seconds, whichever is the largest exact unit.
	AgeMax time.Duration

	// BytesMax is the size above which the oldest messages are removed.
	BytesMax int64

	// Arguments holds additional arguments ("x-..."). They override the fields above.
	Arguments Headers
}

func (s Stream) arguments() Headers {
	h := Headers{"x-queue-type": "stream"}
	h.setIf("x-max-age", formatAge(s.AgeMax), s.AgeMax > 0)
	h.setIf("x-max-length-bytes", s.BytesMax, s.BytesMax > 0)
	maps.Copy(h, s.Arguments)
	return h
}

// formatAge formats a positive age for x-max-age. The broker compares the text when a stream is
// declared again, so formatAge uses the largest unit that is exact, as people usually do.
func formatAge(age time.Duration) string {
	seconds := int64((age-1)/time.Second) + 1
	switch {
	case seconds%(24*3600) == 0:
		return fmt.Sprint(seconds/(24*3600), "D")
	case seconds%3600 == 0:
		return fmt.Sprint(seconds/3600, "h")
	case seconds%60 == 0:
		return fmt.Sprint(seconds/60, "m")
	}
	return fmt.Sprint(seconds, "s")
}

func describeStream(name string) string { return fmt.Sprintf("stream %q", name) }

// Position is where a reader starts in a stream. The zero value is the same as [FromNext].
type Position struct {
	value any // for x-stream-offset: nil, a name, an int64 or a time.Time
}

// FromFirst starts at the oldest message that the stream keeps.
func FromFirst() Position { return Position{"first"} }

// FromLast starts at the newest message.
func FromLast() Position { return Position{"last"} }

// FromNext starts at the next message that is published.
func FromNext() Position { return Position{} }

// FromOffset starts at an offset. An offset before the oldest message selects that message, and one
// after the newest selects the next message that is published.
func FromOffset(offset uint64) Position { return Position{int64(min(offset, math.MaxInt64))} }

// FromTime starts at the first message that was appended at or after t, which is truncated to whole
// seconds.
func FromTime(t time.Time) Position { return Position{time.Unix(max(t.Unix(), 0), 0)} }

// FromAge starts at the oldest message that is no older than age when FromAge is called. It uses
// the clock of this machine.
func FromAge(age time.Duration) Position { return FromTime(time.Now().Add(-age)) }

// StreamState describes a stream at one point in time.
type StreamState struct {
	// First is the offset of the oldest message. It equals Next if the stream is empty.
	First uint64

	// Next is the offset after the newest message that a reader can get. The next message will get
	// this offset, or a higher one if the stream has Kafka transactions or is compacted.
	Next uint64
}

// StreamState returns the range of offsets that a stream holds. It returns a [*Refusal] with code
// 404 if the stream does not exist, and with code 406 if it is a queue or the broker is not
// TriageMQ. For a topic with several partitions, it describes partition 0.
func (c *Client) StreamState(ctx context.Context, stream string) (StreamState, error) {
	return c.streamState(ctx, stream, nil)
}

// PartitionState is like [Client.StreamState] for a partition of a Kafka topic. The code is also
// 404 if the topic has no such partition.
func (c *Client) PartitionState(ctx context.Context, stream string, partition int) (StreamState, error) {
	return c.streamState(ctx, stream, &partition)
}

func (c *Client) streamState(ctx context.Context, stream string, partition *int) (StreamState, error) {
	if err := checkNames(stream); err != nil {
		return StreamState{}, err
	}
	var found wire.StreamInspectOk
	err := c.consumeConn.do(ctx, func(conn *connection) error {
		if !conn.Server.Has(capabilityStreams) {
			return errNoStreams("StreamState")
		}
		request, err := inspection(conn, stream, partition)
		if err != nil {
			return err
		}
		return callOnNewChannel(ctx, conn, describeStream(stream), request, &found)
	})
	return StreamState{First: found.First, Next: found.Next}, err
}

// inspection returns the method that asks for the offsets of a stream. partition may be nil.
func inspection(conn *connection, stream string, partition *int) (wire.Method, error) {
	switch {
	case partition == nil:
		return &wire.StreamInspect{Queue: stream}, nil
	case *partition < 0 || *partition > math.MaxInt32:
		return nil, &Refusal{Code: notFound, Reason: fmt.Sprintf("there is no partition %d", *partition), kind: ErrRefused}
	case !conn.Server.Has(capabilityPartitions):
		const reason = "partitions require a version of TriageMQ that has Kafka topics, on all nodes"
		return nil, &Refusal{Code: preconditionFailed, Reason: reason, kind: ErrRefused}
	}
	return &wire.StreamInspectPartition{Queue: stream, Partition: uint32(*partition)}, nil
}

// errNoStreams returns the error for a feature that needs the streams of TriageMQ.
func errNoStreams(feature string) error {
	return &Refusal{Code: preconditionFailed, Reason: feature + " requires a version of TriageMQ that has streams", kind: ErrRefused}
}

// explainStream rewords the refusal that a Consumer gets from a stream, which names an argument
// that the caller did not set. It returns other errors unchanged.
func explainStream(err error) error {
	var r *Refusal
	if errors.As(err, &r) && r.Code == preconditionFailed && strings.HasSuffix(r.Reason, "of queue type rabbit_stream_queue") {
		return &Refusal{Code: r.Code, Reason: "it is a stream, so read it with Client.ReadStream", kind: ErrRefused}
	}
	return err
}
