package arguments

import (
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// These are the settings of a Kafka topic that control its compaction.
const (
	TopicDeleteRetention = "delete.retention.ms"
	TopicDirtyRatio      = "min.cleanable.dirty.ratio"
	TopicLagMax          = "max.compaction.lag.ms"
	TopicLagMin          = "min.compaction.lag.ms"
	TopicSegmentMs       = "segment.ms"
)

// RatioOne is the value of Compaction.DirtyRatio that stands for 1.
const RatioOne = 10_000

// Compaction holds the settings for compaction. They are all 0 unless the topic is compacted.
type Compaction struct {
	DeleteRetentionMillis int64 // how long a tombstone outlasts the older values of its key
	LagMinMillis          int64 // how long a record is safe from compaction
	LagMaxMillis          int64 // after this long, a record starts a pass whatever the ratio is
	SegmentMillis         int64 // the age from which the newest segment may be sealed
	DirtyRatio            int64 // the share of uncleaned bytes that starts a pass; see RatioOne
}

// compactionOf returns the settings of a compacted topic, with Kafka's defaults.
func compactionOf(config content.Table) Compaction {
	const dayMillis = 24 * 3600 * 1000
	millis := func(name string, standard int64) int64 {
		if n, ok := topicNumber(config, name); ok {
			return n
		}
		return standard
	}
	text, _ := topicText(config, TopicDirtyRatio)
	ratio, ok := parseRatio(text)
	if !ok {
		ratio = RatioOne / 2
	}
	return Compaction{
		DeleteRetentionMillis: millis(TopicDeleteRetention, dayMillis),
		LagMinMillis:          millis(TopicLagMin, 0),
		LagMaxMillis:          millis(TopicLagMax, math.MaxInt64),
		SegmentMillis:         millis(TopicSegmentMs, 7*dayMillis),
		DirtyRatio:            ratio,
	}
}

// CheckDirtyRatio returns the fault of a min.cleanable.dirty.ratio that is not from 0 to 1, or "".
// Before feature level 6 any number was accepted, so a topic may have one. The default then
// applies.
func CheckDirtyRatio(config content.Table) (fault string) {
	text, given := topicText(config, TopicDirtyRatio)
	if _, ok := parseRatio(text); ok || !given {
		return ""
	}
	return "invalid value '" + text + "' for " + TopicDirtyRatio + ": it must be a number from 0 to 1"
}

// parseRatio parses a decimal number from 0 to 1, which may have an exponent, into multiples of
// 1/RatioOne. It drops any further digits.
func parseRatio(text string) (ratio int64, ok bool) {
	const keptDecimals = 4
	mantissa, exponentText, hasExponent := strings.Cut(strings.ToLower(text), "e")
	exponent, err := strconv.ParseInt(exponentText, 10, 8)
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := whole + fraction
	if hasExponent && err != nil || digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, false
	}
	point := max(len(whole)+int(exponent)+keptDecimals, 0)
	digits += strings.Repeat("0", max(point-len(digits), 0))
	ratio, err = strconv.ParseInt("0"+digits[:point], 10, 64)
	return ratio, err == nil && ratio <= RatioOne
}
