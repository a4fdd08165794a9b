package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

const queueTypeStream = "stream"

const (
	argMaxAge       = "x-max-age"
	argSegmentBytes = "x-stream-max-segment-size-bytes"

	// These arguments have no effect, but are validated as in RabbitMQ.
	argFilterBytes = "x-stream-filter-size-bytes"
	argClusterSize = "x-initial-cluster-size"
	argLocator     = "x-queue-leader-locator"
)

// segmentBytesMax is RabbitMQ's limit for argSegmentBytes.
const segmentBytesMax = 3_000_000_000

// streamArguments holds the settings that only a stream has.
type streamArguments struct {
	on bool // declared with x-queue-type stream
	stream.Retention
}

// comparedStreamArguments must be the same in every declaration of a stream, in addition to
// comparedQueueArguments.
var comparedStreamArguments = [...]string{argMaxAge, argSegmentBytes}

// queueOnlyArguments would have no effect on a stream, so they are refused. So are the arguments
// for keys and limits.
var queueOnlyArguments = [...]string{
	argMaxLength, argMessageTTL, argExpires, argDeadExchange, argDeadKey, argDeadStrategy, argMaxPriority, argOverflow, argSingleActive,
	argDeliveryLimit, argConsumerTimeout, argDelayedRetry, argDelayedRetryMin, argDelayedRetryMax, argQueueMode, argQueueVersion, argGroupSize,
	argDeduplication, argCacheSize, argCacheTTL, "x-max-in-memory-length", "x-max-in-memory-bytes",
}

// streamPolicyKeys are the keys that a policy may have and still apply to streams.
var streamPolicyKeys = [...]string{
	"max-age", "max-length-bytes", "stream-max-segment-size-bytes", "stream-filter-size-bytes",
	"initial-cluster-size", "queue-leader-locator", "queue-master-locator", alternatePolicy,
}

// IsStreamPolicyKey reports whether a policy with this key can apply to streams.
func IsStreamPolicyKey(key string) bool { return slices.Contains(streamPolicyKeys[:], key) }

func declaresStream(arguments content.Table, level uint32) bool {
	kind, _ := arguments.Get(argQueueType)
	return kind == queueTypeStream && level >= feature.Level4
}

// StreamEarly returns the reason why a queue type is not allowed yet at a feature level, or "" if
// it is allowed. Apply would only call the type unsupported, so front ends check this first.
func StreamEarly(queueType string, level uint32) (why string) {
	if queueType != queueTypeStream || level >= feature.Level4 {
		return ""
	}
	return feature.NotYet("the queue type 'stream'", feature.Level4, level)
}

// DeclaredQueueType returns the x-queue-type in an encoded table of arguments, or "".
func DeclaredQueueType(arguments []byte) string { return findText(arguments, argQueueType) }

// parseStreamArguments parses the arguments of a stream.
func parseStreamArguments(t content.Table, label string, level uint32) (queueArguments, *refusal) {
	a := defaultQueueArguments(level)
	a.stream.on = true
	p := argumentParser{table: t, label: label}
	for _, f := range t {
		_, isScheduling := schedulingName(f.Name, argumentPrefix)
		if isScheduling || slices.Contains(queueOnlyArguments[:], f.Name) {
			p.setRefusal(invalidForStreams(f.Name, label))
		}
	}
	p.refuseMisspelled(argMaxAge, argMaxLengthBytes, argSegmentBytes)
	if text, given := p.text(argMaxAge); given {
		var ok bool
		if a.stream.AgeMillis, ok = stream.ParseAge(text); !ok {
			p.fail(argMaxAge, "invalid_max_age")
		}
	}
	a.stream.Bytes = sizeLimit(p.integer(argMaxLengthBytes, 0, math.MaxInt64, -1))
	if a.stream.SegmentBytes = p.integer(argSegmentBytes, 0, math.MaxInt64, 0); a.stream.SegmentBytes > segmentBytesMax {
		p.setRefusal(refuse(PreconditionFailed, "Exceeded max value for %s", argSegmentBytes))
	}
	if n := p.integer(argFilterBytes, 0, math.MaxInt64, 16); n < 16 || n > 255 {
		p.setRefusal(refuse(PreconditionFailed, "Invalid value for %s", argFilterBytes))
	}
	p.integer(argClusterSize, 1, math.MaxInt64, 1)
	if text, given := p.text(argLocator); given && !slices.Contains([]string{"client-local", "balanced", "random", "least-leaders"}, text) {
		p.fail(argLocator, "invalid_queue_locator_arg")
	}
	return a, p.refusal
}

// sizeLimit converts max-length-bytes, which is -1 if it is absent, to stream.Retention.Bytes.
func sizeLimit(maxLengthBytes int64) int64 {
	if maxLengthBytes < 0 {
		return 0
	}
	return max(maxLengthBytes, 1)
}

func invalidForStreams(argument, label string) *refusal {
	return refuse(PreconditionFailed, "invalid arg '%s' for %s of queue type rabbit_stream_queue", argument, label)
}

// checkStream refuses the properties that a stream cannot have.
func checkStream(c *command.DeclareQueue, label string) *refusal {
	if r := checkQuorum(c, label); r != nil || !c.ServerNamed {
		return r
	}
	return refuse(PreconditionFailed, "Cannot declare a server-named queue for type rabbit_stream_queue")
}

// effectiveStreamArguments combines a stream's arguments with its policies. As in RabbitMQ, a
// policy overrides an argument. An operator policy can only lower the size limit.
func (q *queue) effectiveStreamArguments(level uint32) queueArguments {
	a, _ := parseStreamArguments(tableOf(q.arguments), q.name, level)
	r := &a.stream.Retention
	if p := q.policies[userPolicy]; p != nil {
		if millis, ok := policyAge(p.definition); ok {
			r.AgeMillis = millis
		}
		if n, ok := policyInteger(p, argMaxLengthBytes); ok {
			r.Bytes = sizeLimit(n)
		}
		if n, ok := policyInteger(p, argSegmentBytes); ok {
			r.SegmentBytes = n
		}
	}
	if n, ok := policyInteger(q.policies[operatorPolicy], argMaxLengthBytes); ok {
		r.Bytes = lowerLimit(r.Bytes, sizeLimit(n))
	}
	return a
}

// policyInteger returns the value that a policy, which may be nil, has for an argument.
func policyInteger(p *policy, argument string) (n int64, ok bool) {
	if p == nil {
		return 0, false
	}
	v, _ := p.definition.Get(strings.TrimPrefix(argument, argumentPrefix))
	return content.Integer(v)
}

func policyAge(definition content.Table) (millis int64, ok bool) {
	v, _ := definition.Get("max-age")
	text, _ := v.(string)
	return stream.ParseAge(text)
}

// checkPolicyAge refuses a new policy with an invalid max-age. Before feature level 4 any text was
// accepted, so a stored policy may have one. It then sets no age.
func (s *State) checkPolicyAge(p *policy) *refusal {
	v, given := p.definition.Get("max-age")
	if _, ok := policyAge(p.definition); ok || !given || s.level < feature.Level4 {
		return nil
	}
	return refuse(PreconditionFailed, "Validation failed\n\n%s is not a valid max age\n", erlangTerm(v))
}

// appliesToStreams reports whether a policy can apply to a stream. As in RabbitMQ, it does so only
// if it has no key that streams lack. Otherwise, a size limit that was meant for work queues would
// silently delete a stream's history.
func (p *policy) appliesToStreams() bool {
	const allQueues = targetClassicQueue | targetQuorumQueue
	return (p.targets == 0 || p.targets&allQueues == allQueues) &&
		!slices.ContainsFunc(p.definition, func(f content.Field) bool { return !IsStreamPolicyKey(f.Name) })
}
