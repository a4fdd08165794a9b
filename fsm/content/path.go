package content

import "slices"

// Path identifies an operation that copies, converts or changes a message. Each path excludes some
// headers. To add one, add a row to pathRules, and a column to the manual in path_test.go.
type Path uint8

// These are the paths.
const (
	// PathChange is a move that changes headers. It refuses to change an excluded header.
	PathChange Path = iota
	// PathSQS converts between SQS attributes and headers. It escapes an excluded attribute, and
	// does not show an excluded header as an attribute.
	PathSQS
	// PathKafka converts a Kafka record to a message. It escapes an excluded header.
	PathKafka
	// PathFeed makes a job from a record. It removes an excluded header, as do the paths below.
	PathFeed
	// PathRunAgain publishes a finished job again.
	PathRunAgain
	// PathStreamCopy copies a message from a stream to a queue.
	PathStreamCopy
	// PathImport copies a message from another broker, or from the old site after a promotion.
	PathImport
	// PathJSON publishes a line of JSON.
	PathJSON
	// PathListedJSON publishes a line that "message list" has printed.
	PathListedJSON

	pathCount
)

// pathRule says which headers a path excludes. Each class must be either excluded or passed, so
// that the author of a new class has to consider every path.
type pathRule struct {
	excluded, passed HeaderClass
	// These patterns are exceptions to the classes.
	alsoExcluded, alsoPassed []string
}

// These are the sets of classes that most paths treat alike.
const (
	classesPast        = ClassDeath | ClassHistory
	classesWait        = ClassDueTime | ClassExchangeDelay
	classesIdentity    = ClassDeduplication | ClassDebounce
	classesDescriptive = ClassSelection | ClassAttempt | ClassOutcome | ClassSource
	classesProtocol    = ClassSQS | ClassKafka
)

var pathRules = [pathCount]pathRule{
	// Apply uses this rule, so it can change only with a feature level.
	PathChange: {
		excluded: ClassRouting | ClassSequence | classesPast,
		passed:   ClassKey | classesIdentity | classesWait | ClassBatch | ClassDelivery | classesDescriptive | classesProtocol,
	},
	// This rule decodes stored messages, so it cannot change for a released header.
	PathSQS: {
		excluded:     ClassRouting | ClassSequence | ClassDeduplication | ClassExchangeDelay | ClassDelivery | classesPast | ClassSQS,
		passed:       ClassKey | ClassDebounce | ClassDueTime | ClassBatch | classesDescriptive | ClassKafka,
		alsoExcluded: []string{"x-producer-*", "x-group-id"},
		alsoPassed:   []string{HeaderRetriesLeft, "x-broker-id", HeaderCheckpoint},
	},
	// A producer must not set what the broker writes or routes by, because a feed turns its record
	// into a job.
	PathKafka: {
		excluded:     ClassRouting | ClassSequence | ClassDelivery | classesPast | classesProtocol,
		passed:       ClassKey | classesIdentity | classesWait | ClassBatch | classesDescriptive,
		alsoExcluded: []string{"x-producer-*", "x-stream-offset", "x-feed"},
		alsoPassed:   []string{"timestamp_in_ms", "x-amzn-trace-id"},
	},
	// A producer must not use the permissions of the feed's owner to route a job or to forge its
	// history. The feed writes its own headers afterward.
	PathFeed: {
		excluded: ClassRouting | ClassSequence | ClassKey | ClassDelivery | classesPast,
		passed:   classesIdentity | classesWait | ClassBatch | classesDescriptive | classesProtocol,
		alsoExcluded: []string{
			HeaderSQSSender, HeaderSQSCopy, "x-feed", "x-feed-passes", "x-feed-origin",
			"x-kafka-topic", "x-kafka-partition", "x-kafka-offset",
		},
	},
	// The next two copies must not go to other queues, wait, be dropped as duplicates, be counted
	// in a batch again or replace a newer job.
	PathRunAgain: {
		excluded: ClassRouting | ClassSequence | ClassKey | classesIdentity | ClassDueTime | ClassBatch | ClassDelivery | classesPast,
		passed:   ClassExchangeDelay | classesDescriptive | classesProtocol,
	},
	PathStreamCopy: {
		excluded: ClassRouting | ClassSequence | ClassKey | classesIdentity | ClassDueTime | ClassBatch | ClassDelivery,
		passed:   ClassExchangeDelay | classesPast | classesDescriptive | classesProtocol,
	},
	// The other members of a batch may have finished already, and imported jobs must not replace
	// one another. The importer itself sets a deduplication ID aside if the queue would use it.
	PathImport: {
		excluded: ClassRouting | ClassSequence | ClassKey | ClassDebounce | ClassBatch | ClassDelivery,
		passed:   ClassDeduplication | classesWait | classesPast | classesDescriptive | classesProtocol,
	},
	// With a sequence number, the broker would confirm a copy without enqueuing it. Other brokers
	// leave the number on the messages of our client.
	PathJSON: {
		excluded: ClassSequence | ClassDelivery,
		passed:   ClassRouting | ClassKey | classesIdentity | classesWait | ClassBatch | classesPast | classesDescriptive | classesProtocol,
	},
	PathListedJSON: {
		excluded: ClassSequence | ClassKey | ClassDelivery | ClassDebounce | ClassBatch,
		passed:   ClassRouting | ClassDeduplication | classesWait | classesPast | classesDescriptive | classesProtocol,
	},
}

// Excludes reports whether a header may not pass on the path.
func (p Path) Excludes(name string) bool {
	rule := pathRules[p]
	matches := func(pattern string) bool { return matchesPattern(pattern, name) }
	if rule.excluded.Has(name) {
		return !slices.ContainsFunc(rule.alsoPassed, matches)
	}
	return slices.ContainsFunc(rule.alsoExcluded, matches)
}

// Filter removes the headers that may not pass on a path that makes a copy, and HeaderAttempt if
// HeaderRetriesLeft shows that the broker wrote it. It modifies the table in place.
func (p Path) Filter(headers Table) Table {
	_, isFromDelivery := headers.Get(HeaderRetriesLeft)
	return slices.DeleteFunc(headers, func(f Field) bool {
		return p.Excludes(f.Name) || isFromDelivery && f.Name == HeaderAttempt
	})
}
