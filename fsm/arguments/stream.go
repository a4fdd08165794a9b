package arguments

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// segmentBytesMax is RabbitMQ's limit for argSegmentBytes.
const segmentBytesMax = 3_000_000_000

// Stream holds the settings that only a stream has.
type Stream struct {
	On bool // declared with x-queue-type stream
	stream.Retention
	Topic Topic
}

// queueOnlyArguments would have no effect on a stream, so they are refused. So are the arguments
// for keys and limits.
var queueOnlyArguments = [...]string{
	ArgMaxLength, argMessageTTL, argExpires, argDeadExchange, argDeadKey, argDeadStrategy, ArgMaxPriority,
	argOverflow, argSingleActive, argDeliveryLimit, ArgConsumerTimeout, argDelayedRetry, argDelayedRetryMin,
	argDelayedRetryMax, argQueueMode, argQueueVersion, argGroupSize, ArgDeduplication, argCacheSize,
	argCacheTTL, "x-max-in-memory-length", "x-max-in-memory-bytes",
}

// streamPolicyKeys are the keys that a policy may have and still apply to streams.
var streamPolicyKeys = [...]string{
	"max-age", "max-length-bytes", "stream-max-segment-size-bytes", "stream-filter-size-bytes",
	"initial-cluster-size", "queue-leader-locator", "queue-master-locator", ArgAlternate, PolicyLateAfter,
}

var locatorNames = [...]string{"client-local", "balanced", "random", "least-leaders"}

// IsStreamPolicyKey reports whether a policy with this key can apply to streams.
func IsStreamPolicyKey(key string) bool { return slices.Contains(streamPolicyKeys[:], key) }

func declaresStream(arguments content.Table, level uint32) bool {
	kind, _ := arguments.Get(ArgQueueType)
	return kind == TypeStream && level >= feature.Level4
}

// parseStream parses the arguments of a stream.
func parseStream(t content.Table, label string, level uint32) (_ Queue, fault string) {
	a := defaultQueue(level)
	a.Stream.On = true
	p := parser{table: t, label: label}
	for _, f := range t {
		_, isScheduling := schedulingName(f.Name, namePrefix)
		if isScheduling || slices.Contains(queueOnlyArguments[:], f.Name) {
			p.setFault(invalidForStreams(f.Name, label))
		}
	}
	p.refuseMisspelled(argMaxAge, argMaxLengthBytes, argSegmentBytes)
	if text, given := p.text(argMaxAge); given {
		var ok bool
		if a.Stream.AgeMillis, ok = stream.ParseAge(text); !ok {
			p.fail(argMaxAge, "invalid_max_age")
		}
	}
	a.Stream.Bytes = sizeLimit(p.integer(argMaxLengthBytes, 0, math.MaxInt64, -1))
	a.Stream.SegmentBytes = p.integer(argSegmentBytes, 0, math.MaxInt64, 0)
	if a.Stream.SegmentBytes > segmentBytesMax {
		p.setFault("Exceeded max value for " + argSegmentBytes)
	}
	if n := p.integer(argFilterBytes, 0, math.MaxInt64, 16); n < 16 || n > 255 {
		p.setFault("Invalid value for " + argFilterBytes)
	}
	p.integer(argClusterSize, 1, math.MaxInt64, 1)
	if text, given := p.text(argLocator); given && !slices.Contains(locatorNames[:], text) {
		p.fail(argLocator, "invalid_queue_locator_arg")
	}
	return a, p.fault
}

// sizeLimit converts max-length-bytes, which is -1 if it is absent, to stream.Retention.Bytes.
func sizeLimit(maxLengthBytes int64) int64 {
	if maxLengthBytes < 0 {
		return 0
	}
	return max(maxLengthBytes, 1)
}

// MergeStream combines the arguments of a stream with the definitions of its policy and its
// operator policy, which may be nil. As in RabbitMQ, a policy overrides an argument. The settings
// of a Kafka topic in config override both. An operator policy can only lower the size limit.
func MergeStream(own, config, user, operator content.Table, level uint32) Queue {
	a, _ := parseStream(own, "", level)
	r := &a.Stream.Retention
	if millis, ok := policyAge(user); ok {
		r.AgeMillis = millis
	}
	if n, ok := policyInteger(user, argMaxLengthBytes); ok {
		r.Bytes = sizeLimit(n)
	}
	if n, ok := policyInteger(user, argSegmentBytes); ok {
		r.SegmentBytes = n
	}
	a.Stream.applyTopicConfig(config)
	if n, ok := policyInteger(operator, argMaxLengthBytes); ok {
		r.Bytes = lowerLimit(r.Bytes, sizeLimit(n))
	}
	return a
}

// CheckPolicyAge returns the fault of a policy definition whose max-age is invalid, or "".
func CheckPolicyAge(definition content.Table) (fault string) {
	v, given := definition.Get("max-age")
	if _, ok := policyAge(definition); ok || !given {
		return ""
	}
	return erlangTerm(v) + " is not a valid max age"
}

func policyAge(definition content.Table) (millis int64, ok bool) {
	v, _ := definition.Get("max-age")
	text, _ := v.(string)
	return stream.ParseAge(text)
}
