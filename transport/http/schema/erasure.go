package schema

// ErasureStart identifies an erasure that has begun.
type ErasureStart struct {
	// The erasure is complete once `completed_index` in its status is at least this log index.
	Index uint64 `json:"index"`
}

// ErasureMaxAge is a request to limit how long removed messages stay on the nodes' disks.
type ErasureMaxAge struct {
	MaxAgeMillis int64 `json:"max_age_ms"` // from one hour to 3,650 days, or 0 for no limit
}

// ErasureStatus describes the latest erasure of removed messages from the nodes' disks.
type ErasureStatus struct {
	// The log index up to which an erasure has been requested, or 0 if none has.
	RequestedIndex uint64 `json:"requested_index"`
	// The log index up to which all members have erased, or 0.
	CompletedIndex uint64 `json:"completed_index"`
	// Messages that were removed before this Unix time are erased.
	ErasedBeforeMillis int64         `json:"erased_before_ms,omitempty"`
	MaxAgeMillis       int64         `json:"max_age_ms"` // 0 if there is no limit
	Nodes              []NodeErasure `json:"nodes"`      // the members
	// The streams whose oldest segment still holds deleted messages beside others.
	StreamsWithRemnants []ErasureStream `json:"streams_with_remnants"`
}

// NodeErasure describes one member's part of an erasure.
type NodeErasure struct {
	Name     string `json:"name"`               // the node's name
	State    string `json:"state"`              // `done`, `working`, `unreachable` or `old_version`
	Activity string `json:"activity,omitempty"` // what a working node is doing or waiting for
	// The directories with old data that the node has set aside. An erasure does not touch them.
	SetAside []string `json:"set_aside,omitempty"`
}

// ErasureStream names a stream or a topic.
type ErasureStream struct {
	VHost string `json:"vhost"` // its virtual host
	Name  string `json:"name"`  // its name
}
