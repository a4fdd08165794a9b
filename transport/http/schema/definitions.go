package schema

// An export builds its entries field by field, because it may have 50,000 queues.

// Definitions is the objects and their settings, in RabbitMQ's format. The sections from
// `vhost_defaults` on are TriageMQ's own, and an export omits those that are empty. The definitions
// of one virtual host have no `vhost` fields.
type Definitions struct {
	RabbitVersion string `json:"rabbit_version,omitempty"` // the same as `rabbitmq_version`
	*Product
	Users            []UserDefinition  `json:"users,omitempty"`             // the users, whom an import replaces
	VHosts           []VHostDefinition `json:"vhosts,omitempty"`            // the virtual hosts
	Permissions      []Permission      `json:"permissions,omitempty"`       // the permissions
	TopicPermissions []TopicPermission `json:"topic_permissions,omitempty"` // the topic permissions
	// The runtime parameters, the operator policies and the limits of virtual hosts. An import also
	// accepts quotas in the parameter `vhost-limits`, where it changes only the quotas that are
	// named.
	Parameters       []ParameterDefinition `json:"parameters,omitempty"`
	GlobalParameters []GlobalParameter     `json:"global_parameters,omitempty"` // the global parameters
	Policies         []PolicyDefinition    `json:"policies,omitempty"`          // the policies, which an import replaces
	Queues           []QueueDefinition     `json:"queues,omitempty"`            // the queues and streams
	Exchanges        []ExchangeDefinition  `json:"exchanges,omitempty"`         // the exchanges
	Bindings         []BindingDefinition   `json:"bindings,omitempty"`          // the bindings
	// The retry defaults. An import replaces the defaults of the virtual hosts that this section
	// names.
	VHostDefaults []RetryDefaultsUpdate `json:"vhost_defaults,omitempty"`
	// The quotas, which RabbitMQ would reject in the parameter `vhost-limits`. An entry replaces
	// all quotas of its virtual host. A virtual host that the import creates without such an entry
	// gets the defaults that the cluster had before the import. If a cluster has defaults, its
	// export includes an empty entry for each virtual host without quotas, so that an import does
	// not apply defaults to them.
	VHostQuotas   []QuotasDefinition `json:"vhost_quotas,omitempty"`
	DefaultQuotas []DefaultQuota     `json:"default_quotas,omitempty"` // the quotas that new virtual hosts start with
	// The settings for job records of the virtual hosts that have any. An import replaces the
	// settings of the virtual hosts that it names. Definitions never contain the records.
	JobRecords []JobRecordsUpdate `json:"job_records,omitempty"`
	// The partitions and Kafka settings of streams. An entry's `config` replaces the topic's
	// settings, and an import never lowers the number of partitions. A stream that is also in
	// `queues` is declared first, and so has no default retention. Offsets and consumer groups are
	// not exported.
	Topics []TopicDefinition `json:"topics,omitempty"`
	// The feeds. An import saves a feed that cannot run, and warns about it.
	Feeds     []FeedUpdate     `json:"feeds,omitempty"`
	Schedules []ScheduleUpdate `json:"schedules,omitempty"` // the schedules
	// The overrides of queues. An import replaces all overrides of each queue that this section
	// names, even if the queue already exists.
	QueueOverrides []OverridesDefinition `json:"queue_overrides,omitempty"`
}

// Location names an object in a definitions file.
type Location struct {
	Name  string `json:"name"`            // its name
	VHost string `json:"vhost,omitempty"` // its virtual host
}

// UserDefinition is a user in a definitions file.
type UserDefinition struct {
	Name string `json:"name"` // the user's name
	UserUpdate
	// The values of `max-connections` and `max-channels`.
	Limits map[string]int64 `json:"limits,omitempty"`
}

// VHostDefinition is a virtual host in a definitions file.
type VHostDefinition struct {
	Name string `json:"name"` // its name
	VHostUpdate
}

// ParameterDefinition is a runtime parameter in a definitions file.
type ParameterDefinition struct {
	Location
	// The component that it configures, such as `operator_policy`.
	Component string `json:"component"`
	ParameterUpdate
}

// PolicyDefinition is a policy in a definitions file.
type PolicyDefinition struct {
	Location
	PolicyUpdate
}

// QueueDefinition is a queue in a definitions file.
type QueueDefinition struct {
	Location
	QueueDeclaration
	Attributes
}

// ExchangeDefinition is an exchange in a definitions file.
type ExchangeDefinition struct {
	Location
	ExchangeDeclaration
	Attributes
}

// BindingDefinition is a binding in a definitions file.
type BindingDefinition struct {
	Source          string `json:"source"`           // the exchange
	VHost           string `json:"vhost,omitempty"`  // its virtual host
	Destination     string `json:"destination"`      // the queue or exchange that gets the messages
	DestinationType string `json:"destination_type"` // `queue` or `exchange`
	BindingDeclaration
}

// QuotasDefinition has the quotas of a virtual host in a definitions file.
type QuotasDefinition struct {
	VHost string `json:"vhost,omitempty"` // the virtual host
	// The quotas, as in `{"max-bytes": 10737418240, "max-messages": 1000000}`.
	Value map[string]int64 `json:"value"`
}

// TopicDefinition is a topic in a definitions file.
type TopicDefinition struct {
	Location
	TopicUpdate
}

// OverridesDefinition has the overrides of a queue in a definitions file.
type OverridesDefinition struct {
	Location
	OverridesUpdate
}

// ImportReport says what an import has done.
type ImportReport struct {
	// The number of imported entries in each section, such as `queues` or `users`. A binding counts
	// even if it already existed.
	Imported any            `json:"imported" type:"map[string]int"`
	Existing ExistingCounts `json:"existing"` // what already existed and was left unchanged
	// Up to 100 messages about what the import ignored, such as an unknown or misspelled key. The
	// node also logs them.
	Warnings []string `json:"warnings"`
}

// ExistingCounts is a count of the entries that an import has left unchanged.
type ExistingCounts struct {
	Queues    int `json:"queues"`    // the number of queues
	Exchanges int `json:"exchanges"` // the number of exchanges
}

// RefusedDefinition is an entry that an import has refused.
type RefusedDefinition struct {
	Definition string `json:"definition"` // the entry, as in `queue 'emails' in vhost '/'`
	Reason     string `json:"reason"`     // why it was refused
}

// ImportPlan says what an import would do.
type ImportPlan struct {
	Counts  PlanCounts  `json:"counts"`  // the number of entries for each action
	Entries []PlanEntry `json:"entries"` // the first 1,000 entries for each action
	// The warnings of the import, and one for each existing queue or exchange that the file
	// describes differently. An existing queue also gets a warning if the file's settings would
	// remove its messages or put them at risk.
	Warnings  []string `json:"warnings"`
	RisksLoss bool     `json:"risks_loss"` // whether a warning concerns a loss of messages
}

// PlanCounts counts the entries of a definitions file by what an import would do with them.
type PlanCounts struct {
	Create    int `json:"create"`    // the entries that would create an object
	Change    int `json:"change"`    // the entries that would change one
	Unchanged int `json:"unchanged"` // the entries that would change nothing
	Refuse    int `json:"refuse"`    // the entries that would be refused
}

// PlanEntry says what an import would do with one entry.
type PlanEntry struct {
	// `create`, `change`, `unchanged` or `refuse`. A user with a plain `password` always counts as
	// changed.
	Action     string `json:"action"`
	Definition string `json:"definition"` // the entry, as in `queue 'emails' in vhost '/'`
	// The fields that would change, or the reason for a refusal.
	Detail string `json:"detail"`
}
