package arguments

import (
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// MillisMax limits every span of time, so that adding it to a timestamp cannot overflow.
const MillisMax = math.MaxInt64 / 4

// Consumer holds the parsed arguments of a consumer of a queue.
type Consumer struct {
	TimeoutMillis int64 // 0 means none
	Priority      int64
}

// ParseConsumer parses the arguments of a consumer. The timeout defaults to that of the queue.
func ParseConsumer(t content.Table, label string, queue *Queue) (c Consumer, fault string) {
	p := parser{table: t, label: label}
	c.TimeoutMillis = p.integer(ArgConsumerTimeout, 0, MillisMax, queue.ConsumerTimeout)
	c.Priority = p.integer(argPriority, math.MinInt64, math.MaxInt64, 0)
	return c, p.fault
}

// CapConsumerTimeout limits a consumer's own timeout to the one in the definition of an operator
// policy. A timeout of 0 means none.
func CapConsumerTimeout(ownMillis int64, operator content.Table) int64 {
	limit, _ := policyInteger(operator, ArgConsumerTimeout)
	return lowerLimit(ownMillis, limit)
}

// StreamConsumer holds the parsed arguments of a consumer of a stream.
type StreamConsumer struct {
	Name  string
	Named bool // a name was given, possibly an empty one
	Start stream.Position
}

// ParseStreamConsumer parses the arguments of a consumer of the stream v. It only validates the
// filter, which stream.FilterOf returns.
func ParseStreamConsumer(
	t content.Table, label string, v *stream.View, nowMillis int64, level uint32,
) (StreamConsumer, string) {
	p := parser{table: t, label: label}
	for _, name := range [...]string{argPriority, ArgConsumerTimeout, "x-fencing-token"} {
		if _, given := t.Get(name); given {
			p.setFault(invalidForStreams(name, label))
		}
	}
	known := []string{stream.ArgOffset, stream.ArgConsumerName, stream.ArgFilter, stream.ArgMatchUnfiltered}
	if level >= feature.Level5 {
		known = append(known, stream.ArgPartition)
	}
	p.refuseUnknownStreamArguments(known...)
	if _, invalid := stream.FilterOf(t); invalid != "" {
		value, _ := t.Get(invalid)
		p.fail(invalid, "{unacceptable_type,"+content.TypeName(value)+"}")
	}
	c := StreamConsumer{Start: p.streamStart(v, nowMillis)}
	c.Name, c.Named = p.text(stream.ArgConsumerName)
	return c, p.fault
}

// ParseStreamPartition returns the partition in the arguments of a consumer, or -1 if it has none.
func ParseStreamPartition(t content.Table, label string) (index int64, fault string) {
	p := parser{table: t, label: label}
	index = p.integer(stream.ArgPartition, 0, math.MaxInt32, -1)
	return index, p.fault
}

// refuseUnknownStreamArguments refuses the arguments of a consumer that are evidently meant for
// streams but would have no effect. A consumer whose name was ignored, for example, would skip
// messages at every restart.
func (p *parser) refuseUnknownStreamArguments(known ...string) {
	const prefix = "x-stream-"
	p.refuseMisspelled(known...)
	for _, f := range p.table {
		// Some programs pass the same arguments to queue.declare and basic.consume.
		if slices.Contains(known, f.Name) || f.Name == argSegmentBytes || f.Name == argFilterBytes {
			continue
		}
		if long := prefix + strings.TrimPrefix(f.Name, namePrefix); slices.Contains(known, long) {
			p.setFault(misspelled(f.Name, long, p.label))
		} else if strings.HasPrefix(f.Name, prefix) {
			p.fail(f.Name, "unknown argument; the supported stream arguments are "+strings.Join(known, ", "))
		}
	}
}

// streamStart returns the position that a consumer's x-stream-offset selects. "next" and "last"
// count from the readable end, so the consumer gets the records of an open transaction if it
// commits.
func (p *parser) streamStart(v *stream.View, nowMillis int64) stream.Position {
	value, given := p.table.Get(stream.ArgOffset)
	if n, ok := content.Integer(value); ok {
		return v.Nearest(uint64(max(n, 0)))
	}
	if seconds, ok := value.(content.Timestamp); ok {
		return v.Since(int64(min(seconds, math.MaxInt64/1000)) * 1000)
	}
	text, _ := value.(string)
	switch ageMillis, isAge := stream.ParseAge(text); {
	case isAge:
		return v.Since(nowMillis - ageMillis)
	case text == "first":
		return v.Nearest(0)
	case text == "last":
		return v.Nearest(max(v.ReadableEnd(), 1) - 1)
	case given && text != "next":
		p.fail(stream.ArgOffset, "{invalid_stream_offset_arg,{"+content.TypeName(value)+","+erlangTerm(value)+"}}")
	}
	return v.Nearest(v.ReadableEnd())
}
