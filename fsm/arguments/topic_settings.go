package arguments

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// TopicValueType is the type of a topic's setting. The numbers are those of Kafka's protocol.
type TopicValueType int8

// These are the types that topics use.
const (
	TopicBoolean TopicValueType = 1
	TopicString  TopicValueType = 2
	TopicInt     TopicValueType = 3
	TopicLong    TopicValueType = 5
	TopicDouble  TopicValueType = 6
	TopicList    TopicValueType = 7
)

// TopicSetting describes a setting that a Kafka topic can have.
type TopicSetting struct {
	Name    string
	Type    TopicValueType
	Default string

	low     int64    // of a whole number
	choices []string // of a string or of a list's elements; nil allows any
	fixed   bool     // other values would change what is kept, and are not supported
}

const (
	longMax = "9223372036854775807"
	// topicValueBytesMax leaves room for the lists of replicas that Kafka's tools write.
	topicValueBytesMax = 4 << 10
)

// topicSettings lists the settings of Kafka's topics by name. Those that have no constant and are
// not fixed only tune Kafka's own storage or replication. They are stored and reported, and have no
// effect.
var topicSettings = [...]TopicSetting{
	{Name: TopicCleanupPolicy, Type: TopicList, Default: "delete", choices: []string{"compact", "delete"}},
	{Name: "compression.gzip.level", Type: TopicInt, Default: "-1", low: -1},
	{Name: "compression.lz4.level", Type: TopicInt, Default: "9", low: 1},
	{
		Name: "compression.type", Type: TopicString, Default: "producer",
		choices: []string{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"},
	},
	{Name: "compression.zstd.level", Type: TopicInt, Default: "3", low: -1 << 17},
	{Name: TopicDeleteRetention, Type: TopicLong, Default: "86400000"},
	{Name: "file.delete.delay.ms", Type: TopicLong, Default: "60000"},
	{Name: "flush.messages", Type: TopicLong, Default: longMax, low: 1},
	{Name: "flush.ms", Type: TopicLong, Default: longMax},
	{Name: "follower.replication.throttled.replicas", Type: TopicList},
	{Name: "index.interval.bytes", Type: TopicInt, Default: "4096"},
	{Name: "leader.replication.throttled.replicas", Type: TopicList},
	{Name: "local.retention.bytes", Type: TopicLong, Default: "-2", low: -2},
	{Name: "local.retention.ms", Type: TopicLong, Default: "-2", low: -2},
	{Name: TopicLagMax, Type: TopicLong, Default: longMax, low: 1},
	{Name: TopicBatchBytes, Type: TopicInt, Default: "1048588"},
	{Name: "message.downconversion.enable", Type: TopicBoolean, Default: "true"},
	{Name: "message.format.version", Type: TopicString, Default: "3.0-IV1"},
	{Name: TopicTimestampAhead, Type: TopicLong, Default: longMax},
	{Name: "message.timestamp.before.max.ms", Type: TopicLong, Default: longMax, fixed: true},
	{Name: "message.timestamp.difference.max.ms", Type: TopicLong, Default: longMax, fixed: true},
	{
		Name: TopicTimestampType, Type: TopicString, Default: "CreateTime",
		choices: []string{"CreateTime", "LogAppendTime"},
	},
	{Name: TopicDirtyRatio, Type: TopicDouble, Default: "0.5"},
	{Name: TopicLagMin, Type: TopicLong, Default: "0"},
	{Name: "min.insync.replicas", Type: TopicInt, Default: "1", low: 1},
	{Name: "preallocate", Type: TopicBoolean, Default: "false"},
	{Name: "remote.log.copy.disable", Type: TopicBoolean, Default: "false"},
	{Name: "remote.log.delete.on.disable", Type: TopicBoolean, Default: "false"},
	{Name: "remote.storage.enable", Type: TopicBoolean, Default: "false", fixed: true},
	{Name: TopicRetentionBytes, Type: TopicLong, Default: "-1", low: math.MinInt64},
	{Name: TopicRetentionMs, Type: TopicLong, Default: "604800000", low: -1},
	{Name: TopicSegmentBytes, Type: TopicInt, Default: "67108864", low: 14},
	{Name: "segment.index.bytes", Type: TopicInt, Default: "10485760", low: 4},
	{Name: "segment.jitter.ms", Type: TopicLong, Default: "0"},
	{Name: TopicSegmentMs, Type: TopicLong, Default: "604800000", low: 1},
	{Name: "unclean.leader.election.enable", Type: TopicBoolean, Default: "false"},
}

// TopicSettings returns all settings of a topic, sorted by name.
func TopicSettings() []TopicSetting { return slices.Clone(topicSettings[:]) }

// CheckTopicConfig returns the fault of the first unknown or invalid setting, or "". A void value
// is valid.
func CheckTopicConfig(config content.Table) (fault string) {
	for _, f := range config {
		i := slices.IndexFunc(topicSettings[:], func(s TopicSetting) bool { return s.Name == f.Name })
		if i < 0 {
			return unknownTopicSetting(f.Name)
		}
		text, isText := f.Value.(string)
		switch {
		case f.Value == nil:
			continue
		case !isText || len(text) > topicValueBytesMax:
			return fmt.Sprintf("the value of %s must be a string of at most %d bytes", f.Name, topicValueBytesMax)
		}
		if want := topicSettings[i].check(strings.TrimSpace(text)); want != "" {
			return fmt.Sprintf("invalid value '%s' for %s: %s", text, f.Name, want)
		}
	}
	return ""
}

func unknownTopicSetting(name string) string {
	fault := "unknown topic setting '" + name + "'"
	for i := range topicSettings {
		if Resembles(name, topicSettings[i].Name) {
			return fault + "; did you mean " + topicSettings[i].Name + "?"
		}
	}
	return fault
}

// check returns the rule that a value breaks, or "".
func (s *TopicSetting) check(text string) (want string) {
	if s.fixed && !strings.EqualFold(text, s.Default) {
		return "only " + s.Default + " is supported"
	}
	switch s.Type {
	case TopicBoolean:
		if !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") {
			return "it must be true or false"
		}
	case TopicInt:
		return s.checkNumber(text, math.MaxInt32)
	case TopicLong:
		return s.checkNumber(text, math.MaxInt64)
	case TopicDouble:
		if text == "" || strings.Trim(text, "0123456789.eE-") != "" {
			return "it must be a number"
		}
	case TopicString:
		return s.checkChoices(text)
	case TopicList:
		return s.checkChoices(SplitTopicList(text)...)
	}
	return ""
}

func (s *TopicSetting) checkNumber(text string, high int64) (want string) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < s.low || n > high {
		return fmt.Sprintf("it must be a whole number from %d to %d", s.low, high)
	}
	return ""
}

func (s *TopicSetting) checkChoices(values ...string) (want string) {
	for _, value := range values {
		if s.choices != nil && !slices.Contains(s.choices, value) {
			return "the choices are " + strings.Join(s.choices, ", ")
		}
	}
	return ""
}
