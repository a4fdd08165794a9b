package arguments

import (
	"cmp"
	"fmt"

	"github.com/triagemq/triagemq/fsm/content"
)

// comparedQueueArguments must be the same in every declaration.
var comparedQueueArguments = [...]string{
	argDeadExchange, argDeadKey, ArgMaxPriority, argDeliveryLimit, ArgConsumerTimeout, ArgQueueType,
	argMessageTTL, argExpires, ArgMaxLength, argMaxLengthBytes, argOverflow, argSingleActive,
	argDeadStrategy, argDelayedRetry, argDelayedRetryMin, argDelayedRetryMax, argQueueMode, argQueueVersion,
}

// comparedStreamArguments must be the same in every declaration of a stream, in addition to
// comparedQueueArguments.
var comparedStreamArguments = [...]string{argMaxAge, argSegmentBytes}

// deduplicationArguments are compared between two declarations if at least one of them has
// x-message-deduplication. Otherwise they have no meaning.
var deduplicationArguments = [...]string{ArgDeduplication, argCacheTTL, argCacheSize}

// CompareQueue compares the arguments of a redeclaration with those of an existing queue or stream,
// apart from the keys and limits (see CompareScheduling).
func CompareQueue(current, received content.Table, label string, isStream bool) (fault string) {
	fault = cmp.Or(
		compareDeduplication(current, received, label),
		compare(comparedQueueArguments[:], current, received, label),
	)
	if fault != "" || !isStream {
		return fault
	}
	return compare(comparedStreamArguments[:], current, received, label)
}

// CompareExchange compares the arguments of a redeclaration with those of an existing exchange.
func CompareExchange(current, received content.Table, label string) (fault string) {
	return cmp.Or(
		compareDeduplication(current, received, label),
		compare([]string{ArgAlternate}, current, received, label),
	)
}

func compareDeduplication(current, received content.Table, label string) (fault string) {
	_, hasCurrent := current.Get(ArgDeduplication)
	if _, hasReceived := received.Get(ArgDeduplication); !hasCurrent && !hasReceived {
		return ""
	}
	return compare(deduplicationArguments[:], current, received, label)
}

// compare compares the named arguments of two declarations by value, with RabbitMQ's rules and
// error texts.
func compare(names []string, current, received content.Table, label string) (fault string) {
	for _, name := range names {
		currentValue, hasCurrent := current.Get(name)
		receivedValue, hasReceived := received.Get(name)
		switch {
		case !hasCurrent && !hasReceived:
		case hasCurrent && hasReceived:
			if !content.Equal(currentValue, receivedValue) {
				return Inequivalent(name, label, "'"+fieldText(receivedValue)+"'", "'"+fieldText(currentValue)+"'")
			}
		// Classic is the default type, whether or not it is given.
		case name == ArgQueueType && (currentValue == TypeClassic || receivedValue == TypeClassic):
		default:
			return Inequivalent(name, label,
				typedField(receivedValue, hasReceived), typedField(currentValue, hasCurrent))
		}
	}
	return ""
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
