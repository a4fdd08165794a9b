package findings

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
)

// This file has the findings about streams. A reader is a consumer name. A stream's messages are
// meant to stay, so lag alone is not a problem.

const (
	// lossWarning is how far in advance stream_at_risk is reported. A quarter of
	// max-age applies if that is longer.
	lossWarning = time.Hour
	// missedLinger is how long a finding outlasts the last missed message. A slow reader advances a
	// little between two removals of a segment.
	missedLinger = 10 * time.Minute
)

// streamMemory is what the rules remember of a stream.
type streamMemory struct {
	size    trend
	readers memories[string, readerMemory]
}

type readerMemory struct {
	lag         trend
	epoch       uint64
	movedMillis int64
	// laggingMillis is the first round that saw a lag since the offset last moved, or 0.
	laggingMillis, seenMillis int64
	longestStep               time.Duration
	missed                    uint64
	missedMillis              int64 // the round that saw missed rise, or 0
}

func examineStream(r *round, q *queueFacts, memory *streamMemory, room int64) {
	object := Object{KindStream, q.VHost, q.Name}
	memory.size.record(r.now, reading{level: q.Stream.Bytes, arrived: int64(q.Stream.Appended())}, storageHorizon)
	checkRetention(r, object, q.Stream, &memory.size, room)
	for _, reader := range q.readers {
		c := readerCheck{
			round: r, StoredOffsetView: reader, object: object, stream: q.Stream, lateAfter: q.lateAfter(),
			memory: memory.readers.of(reader.Name),
		}
		c.examine()
	}
	memory.readers.endRound()
}

// checkRetention reports a stream without retention that grows steadily. It is only a note while
// the room lasts for long.
func checkRetention(r *round, object Object, s *fsm.StreamView, size *trend, room int64) {
	before := r.previous.find(identity{code: StreamUnbounded, Object: object})
	growth, steady := size.steadyGrowth(before != nil)
	if s.Retention.AgeMillis != 0 || s.Retention.Bytes != 0 || !steady && before == nil {
		return
	}
	left, soon := forecast(growth, room, before != nil && before.Severity == Warning)
	severity, bytes := Info, s.Bytes
	if steady && soon {
		severity = Warning
	}
	f := &Finding{Code: StreamUnbounded, Severity: severity, Object: object, Label: "no retention"}
	r.add(f, func(d *Description) {
		d.summarize("%s has no retention limit, and holds %s", object, phrase.Size(bytes))
		d.Impact = "it grows until it fills its virtual host's quota or a node's disk, and publishes are then refused"
		d.fact("bytes", bytes)
		if steady && left != forever {
			d.Summary += fmt.Sprintf("; at %s per second, it has room for about %s",
				phrase.Size(int64(growth.growth())), roughly(left))
			d.fact("seconds_left", seconds(left))
		}
		d.suggest("set max-age or max-length-bytes in a policy. To see which policy applies, run",
			object.command("stream show"))
	})
}

// readerCheck is the examination of one reader in one round.
type readerCheck struct {
	*round
	fsm.StoredOffsetView
	object    Object
	stream    *fsm.StreamView
	lateAfter time.Duration
	memory    *readerMemory
}

func (c *readerCheck) examine() {
	c.remember()
	if c.Lag == 0 {
		return
	}
	segment, bytesFromSegment := c.nextSegment()
	// The next message has waited for at least as long as the last one of its segment.
	waitingMillis := max(c.MovedMillis, min(c.memory.laggingMillis, segment.LastMillis))
	stalled := c.age(waitingMillis) >= hungAfter(2*c.lateAfter, c.memory.longestStep)

	behind := timeToCover(float64(c.Lag), c.memory.lag.over(backlogHorizon).arrivals())
	wasBehind := c.had(c.object, c.Name, StreamBehind)
	flow, overloaded := c.memory.lag.backlogChange(behind, wasBehind)
	fallsBehind := overloaded && behind >= c.lateAfter && (flow.departures() > 0 || wasBehind)
	switch {
	case stalled:
		c.addStalled(waitingMillis)
	case fallsBehind:
		c.addBehind(flow)
	}
	if !c.checkMissed() && (stalled || fallsBehind) {
		c.checkRisk(segment, bytesFromSegment, flow)
	}
}

func (c *readerCheck) remember() {
	m, nowMillis := c.memory, c.now.UnixMilli()
	m.lag.record(c.now, reading{level: int64(c.Lag), arrived: int64(c.Offset + c.Lag)}, backlogHorizon)
	moved := c.MovedMillis != m.movedMillis
	if c.Epoch != m.epoch { // A reset, or a new consumer, says nothing about the speed of reading.
		m.epoch, m.longestStep = c.Epoch, 0
		m.lag.restart()
	} else if moved && m.laggingMillis != 0 {
		// An outage that has ended must not raise the threshold permanently.
		step := time.Duration(m.seenMillis-m.laggingMillis) * time.Millisecond
		m.longestStep = max(step, m.longestStep/2)
	}
	switch {
	case c.Lag == 0:
		m.laggingMillis = 0
	case moved || m.laggingMillis == 0:
		m.laggingMillis = nowMillis
	}
	if m.seenMillis != 0 && c.Missed > m.missed {
		m.missedMillis = nowMillis
	}
	m.movedMillis, m.missed, m.seenMillis = c.MovedMillis, c.Missed, nowMillis
}

// nextSegment returns the segment of the reader's next message, and the size of the stream from the
// start of that segment.
func (c *readerCheck) nextSegment() (next stream.Segment, bytes int64) {
	bytes = c.stream.Bytes
	for next = range c.stream.Segments() {
		if c.Offset < next.Next {
			break
		}
		bytes -= int64(next.Bytes)
	}
	return next, bytes
}

// report adds a finding about the reader. describe gets a phrase that names it.
func (c *readerCheck) report(f *Finding, describe func(d *Description, reader string)) {
	f.Object, f.Part, f.ReadQueue = c.object, c.Name, c.object.Name
	object, view := c.object, c.StoredOffsetView
	c.add(f, func(d *Description) {
		describe(d, d.named("consumer name", view.Name)+" of "+object.String())
		d.suggest("to see all consumer names, run", object.command("stream show"))
		if view.Consumers == 0 && d.mayRead {
			d.suggest("if the name is no longer used, delete it", object.command("stream offset delete", view.Name))
		}
		d.privateFact("consumer_name", view.Name)
		d.fact("offset", view.Offset)
		d.fact("lag", view.Lag)
		d.fact("consumers", view.Consumers)
	})
}

func (c *readerCheck) addStalled(sinceMillis int64) {
	view, age := c.StoredOffsetView, c.age(sinceMillis)
	f := &Finding{Code: StreamStalled, Severity: Warning, Label: "reader stalled", Since: time.UnixMilli(sinceMillis)}
	c.report(f, func(d *Description, reader string) {
		d.summarize("%s has been stalled at offset %d for %s (%s behind)",
			reader, view.Offset, phrase.Duration(age), messages(int(view.Lag)))
		if view.Consumers == 0 {
			d.Impact = "no consumer is running under that name, so its messages are not processed"
			d.advise("start the consumer. If it is meant to run only now and then, set late-after in a policy")
			return
		}
		d.Impact = "its consumer is connected, but does not acknowledge the message at that offset"
		d.advise("look for errors in the consumer's log, and restart it. If it cannot process that message, " +
			"skip the message with triagemq stream offset reset")
	})
}

func (c *readerCheck) addBehind(flow change) {
	lag := int(c.Lag)
	f := &Finding{Code: StreamBehind, Severity: Warning, Label: "reader falling behind"}
	c.report(f, func(d *Description, reader string) {
		d.summarize("%s is falling behind (%s behind): %s", reader, messages(lag), flowText(flow))
		d.Impact = "its messages are processed later and later"
		d.advise("make the consumer faster, or raise its prefetch limit. Only one consumer of a name is active, " +
			"so more consumers would not help")
		addFlowEvidence(d, flow)
	})
}

// checkMissed reports a reader that retention has overtaken, and whether it did.
func (c *readerCheck) checkMissed() bool {
	recently := c.memory.missedMillis != 0 && c.age(c.memory.missedMillis) < missedLinger
	missed := int(c.Missed)
	if missed == 0 || c.Offset != c.stream.First() && !recently {
		return false
	}
	f := &Finding{Code: StreamMissed, Severity: Critical, Label: "reader missed messages"}
	c.report(f, func(d *Description, reader string) {
		d.summarize("%s has missed %s", reader, messages(missed))
		d.Impact = "retention removes messages before they are processed, because the consumer is too slow or not " +
			"running. The removed messages cannot be read again"
		d.advise("start the consumer or make it faster, or raise max-age or max-length-bytes in a policy")
		d.fact("missed", missed)
	})
	return true
}

// checkRisk reports a stalled or slow reader that retention will soon overtake.
func (c *readerCheck) checkRisk(segment stream.Segment, bytesFromSegment int64, flow change) {
	retention, left := c.stream.Retention, forever
	maxAge := time.Duration(min(retention.AgeMillis, forever.Milliseconds())) * time.Millisecond
	if maxAge > 0 {
		lastMillis := segment.LastMillis
		if !segment.Sealed() && flow.arrived > 0 { // It takes messages for an eighth of max-age.
			lastMillis = max(lastMillis, segment.FirstMillis+retention.AgeMillis/8)
		}
		left = max(maxAge+time.UnixMilli(lastMillis).Sub(c.now), 0)
	}
	if retention.Bytes > 0 {
		bytesPerMessage := float64(c.stream.Bytes) / float64(max(c.stream.Messages(), 1))
		bytesPerSecond := c.memory.lag.over(backlogHorizon).arrivals() * bytesPerMessage
		left = min(left, timeToCover(float64(retention.Bytes-bytesFromSegment), bytesPerSecond))
	}
	if left != forever && flow.departures() > 0 { // A reader that moves loses ground more slowly.
		left = timeToCover(left.Seconds()*flow.arrivals(), flow.growth())
	}
	warning := max(lossWarning, maxAge/4)
	if c.had(c.object, c.Name, StreamAtRisk) {
		warning *= 2
	}
	if left > warning {
		return
	}
	f := &Finding{Code: StreamAtRisk, Severity: Warning, Label: "reader at risk"}
	if left <= lossWarning {
		f.Severity = Critical
	}
	c.report(f, func(d *Description, reader string) {
		d.summarize("%s will lose messages to retention in about %s", reader, roughly(left))
		d.Impact = "retention removes messages whether or not they have been processed"
		d.advise("raise max-age or max-length-bytes in a policy to gain time, and then let the consumer catch up")
		d.fact("seconds_left", seconds(left))
	})
}
