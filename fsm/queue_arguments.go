package fsm

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// queueArguments holds the parsed arguments of a queue.
type queueArguments struct {
	priorityMax     int  // -1 means that all priorities from 0 to 255 are used
	deadLetter      bool // a dead-letter exchange is set, possibly the default exchange
	deadExchange    string
	deadKeySet      bool
	deadKey         string
	deliveryLimit   int64 // number of failed deliveries allowed; -1 means no limit
	consumerTimeout int64 // in milliseconds; 0 means none
	quorum          bool  // declared with x-queue-type quorum

	messageTTL     int64 // in milliseconds; -1 means none
	expires        int64 // x-expires in milliseconds; -1 means never
	maxLength      int64 // in ready messages; -1 means no limit
	maxLengthBytes int64 // in bytes of ready bodies; -1 means no limit
	overflow       overflow
	singleActive   bool

	delayedRetry    delayedRetry
	delayedRetryMin int64 // in milliseconds
	delayedRetryMax int64 // in milliseconds

	// ownKeys lists the retry settings that come from an argument or a policy. The others follow
	// the virtual host's defaults.
	ownKeys      retryKeys
	keepRejected bool // keep a rejected message in DeadQueue if it has no other destination

	deduplication
	scheduling scheduling
	stream     streamArguments
}

// equal compares two sets of arguments by value.
func (a *queueArguments) equal(other *queueArguments) bool {
	x, y := *a, *other
	x.scheduling, y.scheduling = scheduling{}, scheduling{}
	return x == y && a.scheduling.equal(&other.scheduling)
}

// overflow is the behavior of a queue that reaches its length limit.
type overflow uint8

const (
	dropHead         overflow = iota // drop the messages at the front
	rejectPublish                    // refuse new messages
	rejectPublishDLX                 // refuse new messages and dead-letter them
)

var overflowNames = [...]string{dropHead: "drop-head", rejectPublish: "reject-publish", rejectPublishDLX: "reject-publish-dlx"}

// delayedRetry selects which requeued messages wait before they are ready again.
type delayedRetry uint8

const (
	retryAtOnce delayedRetry = iota
	retryAll                 // every requeue
	retryFailed              // only a failure, which is a reject, a nack or a timeout
	// retryReturned behaves like retryAll, because every failure also counts as a return.
	retryReturned
)

var delayedRetryNames = [...]string{retryAtOnce: "disabled", retryAll: "all", retryFailed: "failed", retryReturned: "returned"}

// Both queue types are the same replicated queue. They differ in the default delivery limit and in
// how they treat consumer timeouts.
const (
	queueTypeClassic = "classic"
	queueTypeQuorum  = "quorum"
)

const (
	argMaxPriority     = "x-max-priority"
	argDeadExchange    = "x-dead-letter-exchange"
	argDeadKey         = "x-dead-letter-routing-key"
	argDeliveryLimit   = "x-delivery-limit"
	argConsumerTimeout = "x-consumer-timeout"
	argQueueType       = "x-queue-type"
	argMessageTTL      = "x-message-ttl"
	argExpires         = "x-expires"
	argMaxLength       = "x-max-length"
	argMaxLengthBytes  = "x-max-length-bytes"
	argOverflow        = "x-overflow"
	argSingleActive    = "x-single-active-consumer"
	argDeadStrategy    = "x-dead-letter-strategy"
	argDelayedRetry    = "x-delayed-retry-type"
	argDelayedRetryMin = "x-delayed-retry-min"
	argDelayedRetryMax = "x-delayed-retry-max"
	argPriority        = "x-priority" // a consumer argument

	// These arguments have no effect, but are validated as in RabbitMQ.
	argQueueMode    = "x-queue-mode"
	argQueueVersion = "x-queue-version"
	argGroupSize    = "x-quorum-initial-group-size"
)

const (
	deliveryLimitQuorum          = 20
	consumerTimeoutMillisDefault = 30 * 60 * 1000
	priorityMaxMax               = 255
	// expiryMillisMax is ten years, RabbitMQ's limit for TTLs and x-expires.
	expiryMillisMax = 315_360_000_000
)

// deadStrategyNames are the values of x-dead-letter-strategy. Both mean the same here, because a
// dead letter is moved exactly once, atomically with the event that caused it.
var deadStrategyNames = [...]string{"at-most-once", "at-least-once"}

var queueModeNames = [...]string{"default", "lazy"}

// comparedQueueArguments must be the same in every declaration.
var comparedQueueArguments = [...]string{
	argDeadExchange, argDeadKey, argMaxPriority, argDeliveryLimit, argConsumerTimeout, argQueueType, argMessageTTL, argExpires, argMaxLength,
	argMaxLengthBytes, argOverflow, argSingleActive, argDeadStrategy, argDelayedRetry, argDelayedRetryMin, argDelayedRetryMax,
	argQueueMode, argQueueVersion,
}

// defaultQueueArguments describes a classic queue without arguments. From feature level 4 on it has
// no consumer timeout, as in RabbitMQ 4.3.
func defaultQueueArguments(level uint32) queueArguments {
	a := queueArguments{priorityMax: -1, deliveryLimit: -1, messageTTL: -1, expires: -1, maxLength: -1, maxLengthBytes: -1}
	if level < feature.Level4 {
		a.consumerTimeout = consumerTimeoutMillisDefault
	}
	return a
}

// clampPriority returns the priority that a message has in this queue.
func (a *queueArguments) clampPriority(priority uint8) uint8 {
	if a.priorityMax >= 0 {
		return uint8(min(int(priority), a.priorityMax))
	}
	return priority
}

// parseQueueArguments parses the arguments of a queue. It returns the first refusal, but parses the
// remaining arguments anyway. Invalid keys and limits are skipped (see checkScheduling).
func parseQueueArguments(t content.Table, label string, level uint32) (queueArguments, *refusal) {
	if declaresStream(t, level) {
		return parseStreamArguments(t, label, level)
	}
	a, r := parseMergeableArguments(t, label, level)
	if level >= feature.Level4 {
		a.scheduling = new(policyState).scheduling(t, attributeSettings{})
	}
	return a, r
}

// parseMergeableArguments parses the arguments that mergeDefinitions can combine with policies,
// which are all but the keys and limits.
func parseMergeableArguments(t content.Table, label string, level uint32) (queueArguments, *refusal) {
	a := defaultQueueArguments(level)
	p := argumentParser{table: t, label: label}
	switch kind, given := p.text(argQueueType); {
	case !given, kind == queueTypeClassic:
	case kind == queueTypeQuorum:
		a.deliveryLimit, a.consumerTimeout, a.quorum = deliveryLimitQuorum, consumerTimeoutMillisDefault, true
	default:
		p.fail(argQueueType, fmt.Sprintf("\"unsupported queue type '%s'\"", kind))
	}
	a.priorityMax = int(p.integer(argMaxPriority, 0, priorityMaxMax, int64(a.priorityMax)))
	a.deliveryLimit = p.integer(argDeliveryLimit, -1, math.MaxInt64, a.deliveryLimit)
	a.consumerTimeout = p.integer(argConsumerTimeout, 0, math.MaxInt64, a.consumerTimeout)
	a.deadExchange, a.deadLetter = p.text(argDeadExchange)
	a.deadKey, a.deadKeySet = p.text(argDeadKey)
	if a.deadKeySet && !a.deadLetter {
		p.fail(argDeadKey, "routing_key_but_no_dlx_defined")
	}
	p.choice(argDeadStrategy, deadStrategyNames[:])
	a.messageTTL = p.integer(argMessageTTL, 0, expiryMillisMax, a.messageTTL)
	a.expires = p.integer(argExpires, 1, expiryMillisMax, a.expires)
	a.maxLength = p.integer(argMaxLength, 0, math.MaxInt64, a.maxLength)
	a.maxLengthBytes = p.integer(argMaxLengthBytes, 0, math.MaxInt64, a.maxLengthBytes)
	a.overflow = overflow(p.choice(argOverflow, overflowNames[:]))
	a.singleActive = p.flag(argSingleActive)
	a.delayedRetry = delayedRetry(p.choice(argDelayedRetry, delayedRetryNames[:]))
	a.delayedRetryMin = p.integer(argDelayedRetryMin, 0, expiryMillisMax, 0)
	a.delayedRetryMax = p.integer(argDelayedRetryMax, 0, expiryMillisMax, 0)
	a.ownKeys = retryKeysIn(t)
	a.deduplication = p.deduplication()
	p.choice(argQueueMode, queueModeNames[:])
	if version := p.integer(argQueueVersion, 0, math.MaxInt64, 1); version != 1 && version != 2 {
		p.fail(argQueueVersion, fmt.Sprintf(`"unsupported queue version '%d'"`, version))
	}
	p.integer(argGroupSize, 1, math.MaxInt64, 1)
	return a, p.refusal
}

// checkQuorum refuses the properties that RabbitMQ's quorum queues do not support. They would work
// here, but a client that asks for one by mistake should get the same error from both brokers.
func checkQuorum(c *command.DeclareQueue, label string) *refusal {
	property := ""
	switch {
	case c.AutoDelete:
		property = "auto-delete"
	case c.Exclusive:
		property = "exclusive-owner"
	case !c.Durable:
		property = "non-durable"
	default:
		return nil
	}
	return refuse(PreconditionFailed, "invalid property '%s' for %s", property, label)
}

// argumentParser reads arguments and keeps the first refusal.
type argumentParser struct {
	table   content.Table
	label   string
	refusal *refusal
}

func (p *argumentParser) fail(name, reason string) {
	p.setRefusal(invalidArgument(name, p.label, reason))
}

func (p *argumentParser) setRefusal(r *refusal) {
	if p.refusal == nil {
		p.refusal = r
	}
}

func (p *argumentParser) text(name string) (value string, ok bool) {
	v, ok := p.table.Get(name)
	if !ok {
		return "", false
	}
	value, isText := v.(string)
	switch {
	// RabbitMQ has a separate error text for exchange names.
	case !isText && name == argDeadExchange:
		p.setRefusal(invalidNameType(v, name, p.label))
	case !isText:
		p.fail(name, "{unacceptable_type,"+content.TypeName(v)+"}")
	case len(value) > command.ShortStringBytesMax:
		p.fail(name, fmt.Sprintf("the string is %d bytes long, but the limit is %d", len(value), command.ShortStringBytesMax))
	}
	return value, true
}

// choice returns the index of an argument's value in allowed, or 0 if the argument is absent.
func (p *argumentParser) choice(name string, allowed []string) int {
	value, ok := p.text(name)
	if !ok {
		return 0
	}
	i := slices.Index(allowed, value)
	if i < 0 {
		p.fail(name, invalidChoiceText(name, value, allowed))
		return 0
	}
	return i
}

func invalidChoiceText(name, value string, allowed []string) string {
	switch name { // RabbitMQ's error texts
	case argOverflow:
		return "invalid_overflow"
	case argDeadStrategy:
		return "invalid_dlx_strategy"
	case argQueueMode:
		return fmt.Sprintf(`"unsupported queue mode '%s'"`, value)
	}
	return fmt.Sprintf("'%s' is not one of %s", value, strings.Join(allowed, ", "))
}

func (p *argumentParser) flag(name string) bool {
	v, ok := p.table.Get(name)
	value, isFlag := v.(bool)
	if ok && !isFlag {
		p.fail(name, "{unacceptable_type,"+content.TypeName(v)+"}")
	}
	return value
}

func (p *argumentParser) integer(name string, low, high, absent int64) int64 {
	v, ok := p.table.Get(name)
	if !ok {
		return absent
	}
	n, isInteger := content.Integer(v)
	if !isInteger {
		p.fail(name, `"expected integer, got `+content.TypeName(v)+`"`)
		return absent
	}
	switch {
	case n == 0 && low == 1:
		p.fail(name, "{value_zero,0}")
	case n < low:
		p.fail(name, fmt.Sprintf("{value_negative,%d}", n))
	case n > high:
		p.fail(name, fmt.Sprintf("{%s,%d}", tooLargeTerm(name), n))
	default:
		return n
	}
	return absent
}

// tooLargeTerm returns RabbitMQ's error term for an integer argument that is too large.
func tooLargeTerm(name string) string {
	if name == argMaxPriority {
		return "max_value_exceeded"
	}
	return "value_too_large"
}

// invalidNameType refuses an argument that should be an exchange name but is not a string.
func invalidNameType(v any, name, label string) *refusal {
	return refuse(PreconditionFailed, "invalid type '%s' for arg '%s' in %s", content.TypeName(v), name, label)
}

// equivalentArguments compares the named arguments of two declarations by value, with RabbitMQ's
// rules and error texts.
func equivalentArguments(names []string, current, received content.Table, label string) *refusal {
	for _, name := range names {
		currentValue, hasCurrent := current.Get(name)
		receivedValue, hasReceived := received.Get(name)
		switch {
		case !hasCurrent && !hasReceived:
		case hasCurrent && hasReceived:
			if !content.Equal(currentValue, receivedValue) {
				return inequivalent(name, label, "'"+fieldText(receivedValue)+"'", "'"+fieldText(currentValue)+"'")
			}
		// Classic is the default type, whether or not it is given.
		case name == argQueueType && (currentValue == queueTypeClassic || receivedValue == queueTypeClassic):
		default:
			return inequivalent(name, label, typedField(receivedValue, hasReceived), typedField(currentValue, hasCurrent))
		}
	}
	return nil
}

func typedField(v any, present bool) string {
	if !present {
		return "none"
	}
	return fmt.Sprintf("the value '%s' of type '%s'", fieldText(v), content.TypeName(v))
}

func fieldText(v any) string {
	if b, ok := v.([]byte); ok {
		return string(b)
	}
	return fmt.Sprint(v)
}
