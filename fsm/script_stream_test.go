package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// This file defines the script commands for streams, and prints their contents.
//
//	commit-offset AT STREAM consumer=NAME epoch=N offset=N
//	reset-offset AT STREAM consumer=NAME [offset=N] [create|delete]

func (c *scriptCluster) streamCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "commit-offset":
		return &command.CommitOffset{
			Ref: ref, Queue: name, Name: l.text("consumer", ""),
			Epoch: l.number("epoch", 0), Offset: l.number("offset", 0),
		}
	case "reset-offset":
		return &command.ResetOffset{
			Ref: ref, Queue: name, Name: l.text("consumer", ""), Offset: l.number("offset", 0),
			Create: l.has("create"), Delete: l.has("delete"),
		}
	}
	return nil
}

// scriptSegments is a stream.Sink that keeps the start of each segment in memory.
type scriptSegments map[stream.SegmentID][]byte

const scriptSegmentBytesMax = 64 << 10

// attach makes a state write its streams to the sink.
func (files scriptSegments) attach(s *State) { s.options.Streams, s.streams.writer.Sink = files, files }

// Write implements stream.Sink.
func (files scriptSegments) Write(id stream.SegmentID, position uint32, data []byte) {
	if int(position)+len(data) <= scriptSegmentBytesMax {
		files[id] = append(files[id][:position], data...)
	}
}

// Publish implements stream.Sink.
func (scriptSegments) Publish(stream.View) {}

// Remove implements stream.Sink.
func (scriptSegments) Remove(uint64) {}

// showStream prints the messages and the stored offsets of a stream.
func (c *scriptCluster) showStream(text *strings.Builder, name string) {
	q, _ := c.first().Queue("/", name)
	if q.Stream == nil {
		c.Fatalf("%s is not a stream", name)
	}
	for _, r := range c.recordsOf(&q.Stream.View) {
		e := Effect{Exchange: r.Exchange, RoutingKey: r.RoutingKey, Properties: r.Properties, Body: r.Body}
		fmt.Fprintf(text, "%d %s%s\n", r.Offset, scriptTime(r.TimeMillis), describeContent(&e))
	}
	for _, o := range c.first().StoredOffsets(ObjectName{VHost: "/", Name: name}) {
		fmt.Fprintf(text, "consumer %s offset=%d lag=%d missed=%d\n", o.Name, o.Offset, o.Lag, o.Missed)
	}
}

// recordsOf reads the records of a stream from the segments that the first replica has written.
func (c *scriptCluster) recordsOf(v *stream.View) (records []stream.Record) {
	for segment := range v.Segments() {
		if segment.RecordsEnd > scriptSegmentBytesMax {
			c.Fatalf("the stream is too large to show")
		}
		rest := c.segments[segment.SegmentID][len(stream.SegmentHead):segment.RecordsEnd]
		for ; len(rest) > 0; rest = rest[stream.RecordBytes(rest):] {
			r, err := stream.ParseRecord(rest[:stream.RecordBytes(rest)])
			if err != nil {
				c.Fatalf("%v", err)
			}
			records = append(records, r)
		}
	}
	return records
}

func showStreams(text *strings.Builder, s *State) {
	for _, q := range s.Queues("") {
		if v := q.Stream; v != nil {
			fmt.Fprintf(text, "%s first=%d next=%d segments=%d bytes=%d\n", q.Name, v.First(), v.Next, v.Len(), v.Bytes)
		}
	}
}

func describeStreamStart(e *Effect) string {
	return fmt.Sprintf("%s reads %s from %d, end=%d epoch=%d",
		e.Consumer, e.Queue, e.Start.Position.Offset, e.Start.End, e.Start.Epoch)
}
