package schema

// Policy sets arguments for the queues and exchanges whose names match a pattern.
type Policy struct {
	VHost   string `json:"vhost"`   // its virtual host
	Name    string `json:"name"`    // its name
	Pattern string `json:"pattern"` // a regular expression for the names
	// `all`, `queues`, `classic_queues`, `quorum_queues`, `streams` or `exchanges`.
	ApplyTo string `json:"apply-to"`
	// The settings. See docs/reference/queue-settings.md.
	Definition Table `json:"definition"`
	// Of the policies that match, the one with the highest priority applies.
	Priority int64 `json:"priority"`
}

// PolicyUpdate is a request to set a policy or an operator policy.
type PolicyUpdate struct {
	Pattern string `json:"pattern"` // a regular expression for the names
	// `all` (the default), `queues`, `classic_queues`, `quorum_queues`, `streams` or `exchanges`.
	ApplyTo string `json:"apply-to,omitempty"`
	// The settings. See docs/reference/queue-settings.md.
	Definition Table `json:"definition"`
	Priority   int64 `json:"priority,omitempty"` // the default is 0
}

// PolicyPreview says what setting a policy would do.
type PolicyPreview struct {
	AppliesTo PolicyCounts `json:"applies_to"` // the objects that the policy would apply to
	// The policies that would apply to some of those objects without it.
	Displaces []PolicyRival `json:"displaces"`
	// The policies that outrank it on objects that it matches.
	LosesTo []PolicyRival `json:"loses_to"`
	// The objects that have the policy of this name now and would no longer match.
	Leaves PolicyCounts `json:"leaves"`
	// The most memory that indexing the queued messages by their new keys could need. It covers
	// every queue whose `key-from` or `key-ordered` would change, including queues that this policy
	// would no longer match and to which another policy would then apply.
	KeyMemory KeyMemory `json:"key_memory"`
}

// PolicyCounts counts the objects that a policy affects.
type PolicyCounts struct {
	Queues    int `json:"queues"`    // the number of queues
	Exchanges int `json:"exchanges"` // the number of exchanges
}

// PolicyRival is another policy, with the number of objects that both policies match.
type PolicyRival struct {
	Policy
	PolicyCounts
}

// KeyMemory estimates the memory for the keys of queued messages. Its last three fields are missing
// if no node knows its memory use.
type KeyMemory struct {
	// Always `upper_bound`. The estimate assumes a different key in each message, which costs 170
	// bytes per message. With few keys, the cost is about 20 bytes per message.
	Estimate string `json:"estimate"`
	Queues   int    `json:"queues"`   // the queues that would be reindexed
	Messages int    `json:"messages"` // the messages in them
	// The memory that their keys would take on each node.
	Bytes int64 `json:"bytes"`
	// The running node that has the least memory left below its watermark.
	Node        string `json:"node,omitempty"`
	FreeBytes   *int64 `json:"free_bytes,omitempty"`   // how much that node has left
	ExceedsFree *bool  `json:"exceeds_free,omitempty"` // whether `bytes` is more than `free_bytes`
}

// Parameter is a runtime parameter of a virtual host.
type Parameter struct {
	Value any    `json:"value"` // its value, which can be any JSON
	VHost string `json:"vhost"` // its virtual host
	// The component that it configures, such as `vhost-limits`.
	Component string `json:"component"`
	Name      string `json:"name"` // its name
}

// GlobalParameter is a runtime parameter of the cluster.
type GlobalParameter struct {
	Name  string `json:"name"`  // its name
	Value any    `json:"value"` // its value, which can be any JSON
}

// ParameterUpdate is a request to set a runtime parameter.
type ParameterUpdate struct {
	Value any `json:"value"` // the value, which can be any JSON
}
