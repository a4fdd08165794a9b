package schema

// FeedSettings defines a feed.
type FeedSettings struct {
	Name  string  `json:"name"`            // its name
	VHost string  `json:"vhost"`           // its virtual host
	User  string  `json:"user"`            // its owner
	Topic string  `json:"topic"`           // the topic or stream that it reads
	Queue *string `json:"queue,omitempty"` // its destination, if that is a queue
	*FeedExchange
	// `first`, `next` or the time at which it started to read.
	From   string `json:"from"`
	Paused bool   `json:"paused"` // whether it is paused
}

// FeedExchange is the destination of a feed to an exchange.
type FeedExchange struct {
	Exchange       string `json:"exchange"`        // its destination, if that is an exchange
	RoutingKey     string `json:"routing_key"`     // the fixed routing key for the exchange
	RouteByKey     bool   `json:"route_by_key"`    // whether a record's key is the routing key
	SkipUnroutable bool   `json:"skip_unroutable"` // whether unroutable records are skipped
}

// FeedHold says why a feed or one of its partitions has stopped.
type FeedHold struct {
	// Why it has stopped, or null. For a partition, it is `earlier_records` while the partition
	// waits for others. See docs/reference/streams.md.
	Cause  string  `json:"cause" api:"null"`
	Reason *string `json:"reason"` // the cause as a sentence, or null
}

// Feed turns the records of a topic into jobs.
type Feed struct {
	FeedSettings
	State string `json:"state"` // `running`, `paused`, `blocked` or `failing`
	FeedHold
	Lag  uint64 `json:"lag"`  // the records that it has yet to read
	Jobs uint64 `json:"jobs"` // the records that became jobs
	// The records that were skipped or were duplicates.
	Skipped uint64 `json:"skipped"`
	// The records that were removed before it read them.
	Missed         uint64 `json:"missed"`
	PartitionCount int    `json:"partition_count"` // the number of the topic's partitions
	CanChange      bool   `json:"can_change"`      // whether you may change the feed
	// Its position in each partition. Lists omit this field.
	Partitions []FeedPartition `json:"partitions,omitempty"`
}

// FeedPartition is the position of a feed in one partition.
type FeedPartition struct {
	Partition int    `json:"partition"`  // the number of the partition
	Offset    uint64 `json:"offset"`     // the offset of the next record
	EndOffset uint64 `json:"end_offset"` // the end of the partition
	Lag       uint64 `json:"lag"`        // the records that the feed has yet to read
	FeedHold
}

// FeedUpdate is a request to create or change a feed, or an entry in a definitions file.
type FeedUpdate struct {
	// The topic or stream to read. It cannot be changed.
	Topic string `json:"topic"`
	// The destination. Give this field or `exchange`.
	Queue string `json:"queue,omitempty"`
	// The destination. Give this field or `queue`.
	Exchange string `json:"exchange,omitempty"`
	// A fixed routing key. Only for an exchange.
	RoutingKey string `json:"routing_key,omitempty"`
	// True to use the record's key as the routing key. Only for an exchange.
	RouteByKey bool `json:"route_by_key,omitempty"`
	// True to skip unroutable records. Only for an exchange.
	SkipUnroutable bool `json:"skip_unroutable,omitempty"`
	// `first` (the default), `next` or an RFC 3339 time. It is ignored for an existing feed.
	From string `json:"from,omitempty"`
	// Whether it is paused. If you omit it, a paused feed stays paused.
	Paused *bool `json:"paused,omitempty"`
	// The owner. The default is the requesting user.
	User  string `json:"user,omitempty"`
	Name  string `json:"name,omitempty"`  // its name, in a definitions file
	VHost string `json:"vhost,omitempty"` // its virtual host, in a definitions file
}

// FeedAction is a request to pause or resume a feed, or to skip a record.
type FeedAction struct {
	Action    string  `json:"action"`              // `pause`, `resume` or `skip`
	Partition *int    `json:"partition,omitempty"` // for `skip`, the partition of the record
	Offset    *uint64 `json:"offset,omitempty"`    // for `skip`, the offset of the record
}
