package arguments

// These are the names of the arguments. A policy key is the name without namePrefix.
const (
	namePrefix = "x-"

	ArgMaxPriority     = "x-max-priority"
	argDeadExchange    = "x-dead-letter-exchange"
	argDeadKey         = "x-dead-letter-routing-key"
	argDeliveryLimit   = "x-delivery-limit"
	ArgConsumerTimeout = "x-consumer-timeout"
	ArgQueueType       = "x-queue-type"
	argMessageTTL      = "x-message-ttl"
	argExpires         = "x-expires"
	ArgMaxLength       = "x-max-length"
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

// These are the names of the arguments that only a stream has.
const (
	argMaxAge       = "x-max-age"
	argSegmentBytes = "x-stream-max-segment-size-bytes"

	// These arguments have no effect, but are validated as in RabbitMQ.
	argFilterBytes = "x-stream-filter-size-bytes"
	argClusterSize = "x-initial-cluster-size"
	argLocator     = "x-queue-leader-locator"
)

// These are the names of the arguments for deduplication, on an exchange or a queue.
const (
	ArgDeduplication = "x-message-deduplication"
	argCacheTTL      = "x-cache-ttl"
	argCacheSize     = "x-cache-size"
)

// ArgAlternate is the exchange argument and the policy key that names an alternate exchange.
const ArgAlternate = "alternate-exchange"

// These policy keys change what the views report. They have no queue argument.
const (
	// PolicyDelayQueue overrides the guess whether a queue's messages only wait for their TTL.
	// If it is true, an operator can expire them early even if the queue has had a consumer.
	PolicyDelayQueue = "delay-queue"
	// PolicyLateAfter is the time in milliseconds for which work may wait without being reported.
	PolicyLateAfter = "late-after"
)
