package arguments

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// These are the settings of a Kafka topic that have an effect.
const (
	TopicCleanupPolicy  = "cleanup.policy"
	TopicRetentionMs    = "retention.ms"
	TopicRetentionBytes = "retention.bytes"
	TopicSegmentBytes   = "segment.bytes"
	TopicBatchBytes     = "max.message.bytes"
	TopicTimestampType  = "message.timestamp.type"
	TopicTimestampAhead = "message.timestamp.after.max.ms"

	// TopicDefaultRetention is stored among the settings of a topic that was created as a topic. It
	// is the retention in milliseconds if nothing else sets one. Clients cannot see or set it.
	TopicDefaultRetention = "default.retention.ms"
)

// These are Kafka's defaults.
const (
	TopicRetentionMillisDefault = 7 * 24 * 3600 * 1000
	TopicBatchBytesDefault      = 1<<20 + 12
)

// Topic holds the settings of a stream that apply to the batches of Kafka producers. The zero value
// has the defaults.
type Topic struct {
	Compact    bool // every record needs a key, and replaces the earlier ones with that key
	KeepsAll   bool // the cleanup policy lacks "delete"
	AppendTime bool // records get the time of their append as their timestamp
	Compaction Compaction

	hasBatchBytes, hasAheadMillis bool
	batchBytes, aheadMillis       int64
}

// BatchBytesMax returns the size of the largest batch that the topic accepts.
func (t *Topic) BatchBytesMax() int64 {
	if t.hasBatchBytes {
		return t.batchBytes
	}
	return TopicBatchBytesDefault
}

// AheadMillisMax returns by how much a timestamp may be later than its append.
func (t *Topic) AheadMillisMax() int64 {
	if t.hasAheadMillis {
		return t.aheadMillis
	}
	return math.MaxInt64
}

// applyTopicConfig applies valid settings of a topic, which override its arguments and its policy.
func (s *Stream) applyTopicConfig(config content.Table) {
	if millis, ok := topicNumber(config, TopicDefaultRetention); ok && s.AgeMillis == 0 {
		s.AgeMillis = millis
	}
	if millis, ok := topicNumber(config, TopicRetentionMs); ok {
		s.AgeMillis = min(sizeLimit(millis), MillisMax)
	}
	if n, ok := topicNumber(config, TopicRetentionBytes); ok {
		s.Bytes = sizeLimit(n)
	}
	if n, ok := topicNumber(config, TopicSegmentBytes); ok {
		s.SegmentBytes = n
	}
	t := &s.Topic
	if text, ok := topicText(config, TopicCleanupPolicy); ok {
		t.Compact = slices.Contains(SplitTopicList(text), "compact")
		t.KeepsAll = !slices.Contains(SplitTopicList(text), "delete")
	}
	if t.Compact {
		t.Compaction = compactionOf(config)
	}
	if t.KeepsAll {
		s.AgeMillis, s.Bytes = 0, 0
	}
	timestampType, _ := topicText(config, TopicTimestampType)
	t.AppendTime = timestampType == "LogAppendTime"
	t.batchBytes, t.hasBatchBytes = topicNumber(config, TopicBatchBytes)
	t.aheadMillis, t.hasAheadMillis = topicNumber(config, TopicTimestampAhead)
}

func topicText(config content.Table, name string) (text string, ok bool) {
	value, _ := config.Get(name)
	text, ok = value.(string)
	return strings.TrimSpace(text), ok
}

func topicNumber(config content.Table, name string) (n int64, ok bool) {
	text, _ := topicText(config, name)
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

// SplitTopicList returns the elements of a setting whose value is a list.
func SplitTopicList(text string) []string {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	elements := strings.Split(text, ",")
	for i := range elements {
		elements[i] = strings.TrimSpace(elements[i])
	}
	return elements
}
