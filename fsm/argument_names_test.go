package fsm

// The tests spell out the names and limits that clients rely on, so that they notice a change in
// package arguments.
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
	argPriority        = "x-priority"
	argMaxAge          = "x-max-age"
	argSegmentBytes    = "x-stream-max-segment-size-bytes"
	argFilterBytes     = "x-stream-filter-size-bytes"
	argDeduplication   = "x-message-deduplication"
	argCacheTTL        = "x-cache-ttl"
	argCacheSize       = "x-cache-size"
	argAlternate       = "alternate-exchange"

	queueTypeClassic = "classic"
	queueTypeQuorum  = "quorum"
	queueTypeStream  = "stream"

	keyRetryType     = "delayed-retry-type"
	keyRetryMin      = "delayed-retry-min"
	keyRetryMax      = "delayed-retry-max"
	keyDeliveryLimit = "delivery-limit"
	keyKeepRejected  = "keep-rejected"

	settingKeyFrom  = "key-from"
	settingKeyRules = "key-rules"
	keyRulesMax     = 1000
)
