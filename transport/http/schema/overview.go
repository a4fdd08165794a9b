package schema

// Product identifies the broker.
type Product struct {
	ProductName    string `json:"product_name"`    // always `TriageMQ`
	ProductVersion string `json:"product_version"` // the version of the node that answers
	// Always 4.3.0, because RabbitMQ's clients use it to decide which routes to call.
	RabbitMQVersion string `json:"rabbitmq_version"`
}

// Overview is a summary of the cluster. The messages that streams keep do not count in its totals.
type Overview struct {
	Product
	ManagementVersion          string          `json:"management_version"`                // the same as `rabbitmq_version`
	RatesMode                  string          `json:"rates_mode"`                        // always `basic`
	SampleRetentionPolicies    SampleRetention `json:"sample_retention_policies"`         // constant, for RabbitMQ's tools
	ExchangeTypes              []Capability    `json:"exchange_types"`                    // the types of exchanges
	ClusterName                string          `json:"cluster_name"`                      // the name of the cluster
	ClusterTags                Table           `json:"cluster_tags"`                      // always empty
	NodeTags                   Table           `json:"node_tags"`                         // always empty
	ErlangVersion              string          `json:"erlang_version"`                    // a placeholder, which RabbitMQ's clients parse
	ErlangFullVersion          string          `json:"erlang_full_version"`               // a placeholder
	ReleaseSeriesSupportStatus string          `json:"release_series_support_status"`     // always `supported`
	DisableStats               bool            `json:"disable_stats"`                     // always false
	IsOpPolicyUpdatingEnabled  bool            `json:"is_op_policy_updating_enabled"`     // always true
	EnableQueueTotals          bool            `json:"enable_queue_totals"`               // always false
	MessageStats               any             `json:"message_stats" type:"MessageStats"` // the counters of all virtual hosts
	ChurnRates                 Churn           `json:"churn_rates"`                       // the counters of all nodes
	QueueTotals                MessageCounts   `json:"queue_totals"`                      // the messages in all queues
	JobTotals                  JobTotals       `json:"job_totals"`                        // the jobs in the virtual hosts that you may see
	ObjectTotals               ObjectTotals    `json:"object_totals"`                     // the numbers of objects
	StatisticsDBEventQueue     int             `json:"statistics_db_event_queue"`         // always 0
	StatisticsLevel            string          `json:"statistics_level"`                  // always `fine`
	Node                       string          `json:"node"`                              // the node that answers
	Listeners                  []Listener      `json:"listeners"`                         // the listeners of all nodes
	Contexts                   []WebContext    `json:"contexts"`                          // the management listeners of this node
}

// SampleRetention lists the seconds for which samples are kept.
type SampleRetention struct {
	Global   []int `json:"global"`   // always 5
	Basic    []int `json:"basic"`    // always 5
	Detailed []int `json:"detailed"` // always 5
}

// Capability is a type of exchange or a login mechanism.
type Capability struct {
	Name        string `json:"name"`        // the name that clients use
	Description string `json:"description"` // what it does
	Enabled     bool   `json:"enabled"`     // always true
}

// JobTotals counts jobs by their state. See docs/concepts.md.
type JobTotals struct {
	Ready     int `json:"ready"`     // the jobs that wait for a worker
	Unacked   int `json:"unacked"`   // the jobs that are running
	Retrying  int `json:"retrying"`  // the jobs that wait for a retry
	Scheduled int `json:"scheduled"` // the jobs that wait for their due time
	Dead      int `json:"dead"`      // the dead letters
	// The ready jobs that order, a concurrency limit or a rate holds back.
	Limited int `json:"limited"`
}

// ObjectTotals counts the objects of the cluster.
type ObjectTotals struct {
	Channels    int `json:"channels"`    // the open channels
	Connections int `json:"connections"` // the open connections
	Consumers   int `json:"consumers"`   // the consumers
	Exchanges   int `json:"exchanges"`   // the exchanges
	Queues      int `json:"queues"`      // the queues and streams
}

// ClusterName is the name of the cluster.
type ClusterName struct {
	Name string `json:"name"` // the name, which is `triagemq` by default
}

// FeatureFlag is a feature flag that RabbitMQ's clients check for.
type FeatureFlag struct {
	Name         string `json:"name"`          // RabbitMQ's name of the flag
	Desc         string `json:"desc"`          // what the flag stands for
	DocURL       string `json:"doc_url"`       // always empty
	State        string `json:"state"`         // always `enabled`
	Stability    string `json:"stability"`     // always `required`
	RequireLevel string `json:"require_level"` // always `hard`
	ProvidedBy   string `json:"provided_by"`   // always `triagemq`
}

// DeprecatedFeature is a feature that RabbitMQ has deprecated and TriageMQ supports.
type DeprecatedFeature struct {
	Name             string `json:"name"`              // RabbitMQ's name of the feature
	Desc             string `json:"desc"`              // what the feature is
	DeprecationPhase string `json:"deprecation_phase"` // always `permitted_by_default`
	DocURL           string `json:"doc_url"`           // always empty
	State            string `json:"state"`             // always `permitted`
	ProvidedBy       string `json:"provided_by"`       // always `triagemq`
}
