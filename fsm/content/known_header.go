package content

import "strings"

// This file lists every message header that the broker reads or writes. path.go says what happens
// to them when a message is copied or converted. docs/reference/headers.md is generated from both.

// HeaderClass is a set of the classes into which the broker's headers are grouped. All headers of a
// class are treated alike, unless a Path names an exception.
type HeaderClass uint32

// These are the classes.
const (
	ClassRouting       HeaderClass = 1 << iota // The publisher adds routing keys.
	ClassSequence                              // The publisher numbers its messages.
	ClassDeduplication                         // The publisher names a job that must be unique.
	ClassDebounce                              // The publisher names a job to replace.
	ClassDueTime                               // The publisher makes a job wait in its queue.
	ClassExchangeDelay                         // The publisher makes a job wait in an exchange.
	ClassBatch                                 // The publisher uses a batch.
	ClassSelection                             // The publisher sets a group, a weight or a filter value.
	ClassAttempt                               // The broker or the publisher numbers the attempts.
	ClassDelivery                              // The broker describes one delivery.
	ClassDeath                                 // The broker describes a dead letter.
	ClassHistory                               // The broker records a move or an import.
	ClassOutcome                               // The broker reports how a batch has ended.
	ClassSource                                // The broker says which of its features made a message.
	ClassSQS                                   // The broker stores a part of an SQS message.
	ClassKafka                                 // The broker stores a part of a Kafka record.
	ClassKey                                   // The publisher prevents a second job in any queue.

	classEnd
)

// knownHeader is a row of the table of headers.
type knownHeader struct {
	pattern string // a name, or a prefix followed by *
	class   HeaderClass
}

// knownHeaders is the table of headers. The first row that matches a name applies. Apply depends on
// the classes routing, sequence, death and history, so their rows must not change.
var knownHeaders = [...]knownHeader{
	{"CC", ClassRouting},
	{"BCC", ClassRouting},
	{HeaderProducerID, ClassSequence},
	{HeaderProducerEpoch, ClassSequence},
	{HeaderProducerSeq, ClassSequence},
	{HeaderDeduplication, ClassDeduplication},
	{HeaderDebounceID, ClassDebounce},
	{HeaderIdempotencyKey, ClassKey},
	{HeaderUniqueKey, ClassKey},
	{HeaderDebounceFor, ClassKey},
	{HeaderDebounceMax, ClassKey},
	{HeaderRunIn, ClassDueTime},
	{HeaderRunAt, ClassDueTime},
	{"x-delay", ClassExchangeDelay},
	{HeaderBatch, ClassBatch},
	{HeaderAfterBatch, ClassBatch},
	{HeaderBatchTimeout, ClassBatch},
	{HeaderBatchAwaitReplay, ClassBatch},
	{"x-group-id", ClassSelection},
	{"x-key-weight", ClassSelection},
	{"x-stream-filter-value", ClassSelection},

	{HeaderAttempt, ClassAttempt},
	{HeaderRetriesLeft, ClassDelivery},
	{"x-delivery-count", ClassDelivery},
	{"x-acquired-count", ClassDelivery},
	{"x-fencing-token", ClassDelivery},
	{"x-broker-id", ClassDelivery},
	{HeaderCheckpoint, ClassDelivery},
	{"x-death", ClassDeath},
	{"x-failure-reason", ClassDeath},
	{"x-first-death-*", ClassDeath},
	{"x-last-death-*", ClassDeath},
	{HeaderMoved, ClassHistory},
	{HeaderImported, ClassHistory},
	{HeaderBatchDone, ClassOutcome},
	{HeaderBatchOutcome, ClassOutcome},
	{HeaderBatchSucceeded, ClassOutcome},
	{HeaderBatchFailed, ClassOutcome},
	{HeaderBatchCanceled, ClassOutcome},
	{HeaderBatchPending, ClassOutcome},
	{"x-schedule", ClassSource},
	{"x-schedule-due", ClassSource},
	{"x-schedule-manual", ClassSource},
	{"x-stream-offset", ClassSource},
	{"x-stream-exchange", ClassSource},
	{"x-stream-routing-key", ClassSource},
	{"x-feed", ClassSource},
	{"x-feed-passes", ClassSource},
	{"x-feed-origin", ClassSource},
	{"x-standby-copy", ClassSource},

	{HeaderSQSSender, ClassSQS},
	{HeaderSQSCopy, ClassSQS},
	{"x-sqs-*", ClassSQS},
	{"timestamp_in_ms", ClassSQS},
	{"x-amzn-trace-id", ClassSQS},
	{"x-kafka-topic", ClassKafka},
	{"x-kafka-partition", ClassKafka},
	{"x-kafka-offset", ClassKafka},
	{"x-kafka-*", ClassKafka},
}

// These headers describe the attempt that a delivery starts. Their values are decimal strings.
const (
	HeaderAttempt     = "x-job-attempt"
	HeaderRetriesLeft = "x-job-retries-left"
)

// Has reports whether a header belongs to one of the classes.
func (c HeaderClass) Has(name string) bool { return c&classOf(name) != 0 }

// classOf returns the class of a header, or 0 for an ordinary one.
func classOf(name string) HeaderClass {
	for i := range knownHeaders {
		if matchesPattern(knownHeaders[i].pattern, name) {
			return knownHeaders[i].class
		}
	}
	return 0
}

func matchesPattern(pattern, name string) bool {
	if prefix, isPrefix := strings.CutSuffix(pattern, "*"); isPrefix {
		return strings.HasPrefix(name, prefix)
	}
	return name == pattern
}
