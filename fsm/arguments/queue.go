package arguments

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Queue holds the parsed arguments of a queue.
type Queue struct {
	priorityMax     int  // -1 means that all priorities from 0 to 255 are used
	DeadLetter      bool // a dead-letter exchange is set, possibly the default exchange
	DeadExchange    string
	DeadKeySet      bool
	DeadKey         string
	DeliveryLimit   int64 // number of failed deliveries allowed; -1 means no limit
	ConsumerTimeout int64 // in milliseconds; 0 means none
	Quorum          bool  // declared with x-queue-type quorum

	MessageTTL     int64 // in milliseconds; -1 means none
	Expires        int64 // x-expires in milliseconds; -1 means never
	MaxLength      int64 // in ready messages; -1 means no limit
	MaxLengthBytes int64 // in bytes of ready bodies; -1 means no limit
	Overflow       Overflow
	SingleActive   bool

	DelayedRetry    DelayedRetry
	DelayedRetryMin int64 // in milliseconds
	DelayedRetryMax int64 // in milliseconds

	RetryMultiplier    uint8 // the delay's growth factor per failure; 0 means linear growth
	RetryJitterPercent uint8 // the largest percentage by which a delay is shortened

	// ownKeys lists the retry settings that come from an argument or a policy. The others follow
	// the virtual host's defaults.
	ownKeys      retryKeys
	KeepRejected bool // keep a rejected message in triagemq.dead if it has no other destination
	// retryFollowsMin is set if DelayedRetryMin decides whether the back-off is on.
	retryFollowsMin bool

	Deduplication  Deduplication
	Scheduling     Scheduling
	Stream         Stream
	Jobs           JobKeeping
	AsksForRecords bool   // see ArgJobRecords
	DueHeader      string // the header that the policy due-from names, or ""
	Debounce       Debounce
}

// Equal compares two sets of arguments by value.
func (a *Queue) Equal(other *Queue) bool {
	x, y := *a, *other
	x.Scheduling, y.Scheduling = Scheduling{}, Scheduling{}
	return x == y && a.Scheduling.Equal(&other.Scheduling)
}

// Overflow is the behavior of a queue that reaches its length limit.
type Overflow uint8

// These are the values of x-overflow.
const (
	DropHead         Overflow = iota // drop the messages at the front
	RejectPublish                    // refuse new messages
	RejectPublishDLX                 // refuse new messages and dead-letter them
)

var overflowNames = [...]string{
	DropHead: "drop-head", RejectPublish: "reject-publish", RejectPublishDLX: "reject-publish-dlx",
}

// DelayedRetry selects which requeued messages wait before they are ready again.
type DelayedRetry uint8

// These are the values of x-delayed-retry-type.
const (
	RetryAtOnce DelayedRetry = iota
	RetryAll                 // every requeue
	RetryFailed              // only a failure, which is a reject, a nack or a timeout
	// RetryReturned behaves like RetryAll, because every failure also counts as a return.
	RetryReturned
)

var delayedRetryNames = [...]string{
	RetryAtOnce: "disabled", RetryAll: "all", RetryFailed: "failed", RetryReturned: "returned",
}

// String returns the value as an argument or a policy gives it.
func (r DelayedRetry) String() string { return delayedRetryNames[r] }

// These are the values of x-queue-type. Classic and quorum queues are the same replicated queue.
// They differ in the default delivery limit and in how they treat consumer timeouts.
const (
	TypeClassic = "classic"
	TypeQuorum  = "quorum"
	TypeStream  = "stream"
)

const (
	deliveryLimitQuorum          = 20
	consumerTimeoutMillisDefault = 30 * 60 * 1000
	priorityMaxMax               = 255
	// ExpiryMillisMax is ten years, RabbitMQ's limit for TTLs and x-expires.
	ExpiryMillisMax = 315_360_000_000
)

// deadStrategyNames are the values of x-dead-letter-strategy. Both mean the same here, because a
// dead letter is moved exactly once, atomically with the event that caused it.
var deadStrategyNames = [...]string{"at-most-once", "at-least-once"}

var queueModeNames = [...]string{"default", "lazy"}

// defaultQueue describes a classic queue without arguments. From feature level 4 on it has no
// consumer timeout, as in RabbitMQ 4.3.
func defaultQueue(level uint32) Queue {
	a := Queue{priorityMax: -1, DeliveryLimit: -1, MessageTTL: -1, Expires: -1, MaxLength: -1, MaxLengthBytes: -1}
	if level < feature.Level4 {
		a.ConsumerTimeout = consumerTimeoutMillisDefault
	}
	return a
}

// ClampPriority returns the priority that a message has in this queue.
func (a *Queue) ClampPriority(priority uint8) uint8 {
	if a.priorityMax >= 0 {
		return uint8(min(int(priority), a.priorityMax))
	}
	return priority
}

// ParseQueue parses the arguments of a queue. It returns the first fault, but parses the remaining
// arguments anyway. Invalid keys and limits are skipped (see CheckScheduling).
func ParseQueue(t content.Table, label string, level uint32) (_ Queue, fault string) {
	if declaresStream(t, level) {
		return parseStream(t, label, level)
	}
	a, fault := parseMergeable(t, label, level)
	if level >= feature.Level4 {
		own, none := ParseScheduling(t), SchedulingSettings{}
		a.Scheduling = CombineScheduling(&own, &none, &none)
	}
	return a, fault
}

// MergeQueue combines the arguments of a queue with a policy definition, which may be nil. It
// leaves out the keys and limits, which CombineScheduling computes.
func MergeQueue(own, definition content.Table, level uint32) Queue {
	a, _ := parseMergeable(mergeDefinitions(own, definition, namePrefix, level), "", level)
	return a
}

// parseMergeable parses the arguments that mergeDefinitions can combine with policies, which are
// all but the keys and limits.
func parseMergeable(t content.Table, label string, level uint32) (_ Queue, fault string) {
	a := defaultQueue(level)
	p := parser{table: t, label: label}
	switch kind, given := p.text(ArgQueueType); {
	case !given, kind == TypeClassic:
	case kind == TypeQuorum:
		a.DeliveryLimit, a.ConsumerTimeout, a.Quorum = deliveryLimitQuorum, consumerTimeoutMillisDefault, true
	default:
		p.fail(ArgQueueType, fmt.Sprintf("\"unsupported queue type '%s'\"", kind))
	}
	a.priorityMax = int(p.integer(ArgMaxPriority, 0, priorityMaxMax, int64(a.priorityMax)))
	a.DeliveryLimit = p.integer(argDeliveryLimit, -1, math.MaxInt64, a.DeliveryLimit)
	a.ConsumerTimeout = p.integer(ArgConsumerTimeout, 0, math.MaxInt64, a.ConsumerTimeout)
	a.DeadExchange, a.DeadLetter = p.text(argDeadExchange)
	a.DeadKey, a.DeadKeySet = p.text(argDeadKey)
	if a.DeadKeySet && !a.DeadLetter {
		p.fail(argDeadKey, "routing_key_but_no_dlx_defined")
	}
	p.choice(argDeadStrategy, deadStrategyNames[:])
	a.MessageTTL = p.integer(argMessageTTL, 0, ExpiryMillisMax, a.MessageTTL)
	a.Expires = p.integer(argExpires, 1, ExpiryMillisMax, a.Expires)
	a.MaxLength = p.integer(ArgMaxLength, 0, math.MaxInt64, a.MaxLength)
	a.MaxLengthBytes = p.integer(argMaxLengthBytes, 0, math.MaxInt64, a.MaxLengthBytes)
	a.Overflow = Overflow(p.choice(argOverflow, overflowNames[:]))
	a.SingleActive = p.flag(argSingleActive)
	a.DelayedRetry = DelayedRetry(p.choice(argDelayedRetry, delayedRetryNames[:]))
	a.DelayedRetryMin = p.integer(argDelayedRetryMin, 0, ExpiryMillisMax, 0)
	a.DelayedRetryMax = p.integer(argDelayedRetryMax, 0, ExpiryMillisMax, 0)
	a.ownKeys = retryKeysIn(t)
	if level >= feature.Level6 {
		a.parseBackOffShape(t)
	}
	a.AsksForRecords = level >= feature.QueueJobRecords && AsksForJobRecords(t)
	a.Deduplication = p.deduplication()
	p.choice(argQueueMode, queueModeNames[:])
	if version := p.integer(argQueueVersion, 0, math.MaxInt64, 1); version != 1 && version != 2 {
		p.fail(argQueueVersion, fmt.Sprintf(`"unsupported queue version '%d'"`, version))
	}
	p.integer(argGroupSize, 1, math.MaxInt64, 1)
	return a, p.fault
}

// Limited reports whether the queue has a length limit.
func (a *Queue) Limited() bool { return a.MaxLength >= 0 || a.MaxLengthBytes >= 0 }

// Exceeds reports whether a queue with the given ready messages and bytes would be over its limit.
func (a *Queue) Exceeds(ready, bytes int64) bool {
	return a.MaxLength >= 0 && ready > a.MaxLength || a.MaxLengthBytes >= 0 && bytes > a.MaxLengthBytes
}
