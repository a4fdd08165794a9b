package loss

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

const (
	// Gap is the time without a loss that ends a series. It is longer than the interval of a job
	// that runs every five minutes, and than the time for which the supplied alert rule waits.
	Gap = 6 * time.Minute
	// Retention is how long a series is remembered after its last loss.
	Retention = time.Hour
)

// Subject is what the losses of a series have in common.
type Subject struct {
	VHost       string
	VHostSerial uint64
	Cause       fsm.LossCause
	// Target is described at fsm.LossCause. It is also empty in the series that counts the targets
	// beyond TargetsMax.
	Target string
}

// Series counts losses that have followed each other within Gap. Nodes exchange it as JSON.
type Series struct {
	Subject
	// IsLocal is set if the losses were decided before the log, so that only one node has them.
	IsLocal bool

	Messages                int64
	FirstMillis, LastMillis int64
	// Passed counts the messages that went the same way between the first and the last loss, and
	// got in. It is -1 if that is not known.
	Passed int64

	// These fields describe the last loss.
	Exchange, RoutingKey, Reason string
	// Limit is the limit of a full queue. It is zero in the series of an older node.
	Limit fsm.QueueLimit `json:",omitzero"`
	// HasOthers is set if earlier losses had another exchange or routing key.
	HasOthers bool
	// Commonest is the missing name with the most losses. It is zero if the cause is not a missing
	// name, and in the series of an older node.
	Commonest NameCount `json:",omitzero"`
}

// A share is given only for a series with this many losses over this time. It would be 100% for any
// single burst.
const (
	shareMessagesMin = 10
	shareSpanMin     = 10 * time.Second
)

// Share returns the part of the publishes that was lost during the series, if that is known.
func (s *Series) Share() (_ float64, known bool) {
	if s.Passed < 0 || s.Messages < shareMessagesMin || s.LastMillis-s.FirstMillis < shareSpanMin.Milliseconds() {
		return 0, false
	}
	return float64(s.Messages) / float64(s.Messages+s.Passed), true
}

// HasEnded reports whether Gap has passed since the last loss.
func (s *Series) HasEnded(nowMillis int64) bool { return nowMillis-s.LastMillis >= Gap.Milliseconds() }

// Merge combines the series of several nodes into one for each subject, sorted by subject.
func Merge(all []Series) []Series {
	shared, merged := map[Subject]Series{}, map[Subject]Series{}
	for _, s := range all {
		if s.IsLocal {
			merged[s.Subject] = combine(merged[s.Subject], s, sum)
		} else {
			shared[s.Subject] = combine(shared[s.Subject], s, longer)
		}
	}
	for subject, s := range shared {
		merged[subject] = combine(merged[subject], s, sum)
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b Series) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.Target, b.Target))
	})
}

// combine returns the later of two series. Unless the other one had ended before it began, count
// first adds that one's counts to it.
func combine(a, b Series, count func(later, earlier *Series)) Series {
	if a.LastMillis < b.LastMillis {
		a, b = b, a
	}
	if b.Messages == 0 || b.HasEnded(a.FirstMillis) {
		return a
	}
	count(&a, &b)
	a.FirstMillis = min(a.FirstMillis, b.FirstMillis)
	return a
}

// sum counts two series of different losses.
func sum(later, earlier *Series) {
	later.Messages += earlier.Messages
	later.Passed = -1
	if later.Commonest.Name == earlier.Commonest.Name {
		later.Commonest.Messages += earlier.Commonest.Messages
	}
	later.Commonest.keepLarger(earlier.Commonest)
	hasSameRoute := later.Exchange == earlier.Exchange && later.RoutingKey == earlier.RoutingKey
	later.HasOthers = later.HasOthers || earlier.HasOthers || !hasSameRoute
}

// longer counts two views of the same losses. A node that has started from a snapshot has not seen
// the first of them.
func longer(later, earlier *Series) {
	if earlier.Messages > later.Messages {
		later.Messages, later.Passed = earlier.Messages, earlier.Passed
	}
	later.HasOthers = later.HasOthers || earlier.HasOthers
	later.Commonest.keepLarger(earlier.Commonest)
}
