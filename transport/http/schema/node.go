package schema

// Node describes a node's process and machine. Most figures are 0 if the node does not answer.
type Node struct {
	Name         string   `json:"name"`          // the node's name
	Type         string   `json:"type"`          // always `disc`
	Running      bool     `json:"running"`       // whether the node answers
	BeingDrained bool     `json:"being_drained"` // always false
	Partitions   []string `json:"partitions"`    // always empty
	RatesMode    string   `json:"rates_mode"`    // always `basic`
	OSPID        string   `json:"os_pid"`        // the ID of its process
	Uptime       int64    `json:"uptime"`        // the milliseconds since it started
	RunQueue     int      `json:"run_queue"`     // the goroutines that wait for a CPU
	Processors   int      `json:"processors"`    // the number of CPUs
	FDTotal      int      `json:"fd_total"`      // the limit on open files
	SocketsTotal int      `json:"sockets_total"` // the same as `fd_total`
	ProcTotal    int      `json:"proc_total"`    // a constant, because goroutines have no limit
	// The bytes of memory above which publishers are blocked.
	MemLimit int64 `json:"mem_limit"`
	MemAlarm bool  `json:"mem_alarm"` // whether the memory alarm is raised
	// The free bytes below which publishers are blocked.
	DiskFreeLimit           int64         `json:"disk_free_limit"`
	DiskFreeAlarm           bool          `json:"disk_free_alarm"`          // whether the disk alarm is raised
	ExchangeTypes           []Capability  `json:"exchange_types"`           // the types of exchanges
	AuthMechanisms          []Capability  `json:"auth_mechanisms"`          // the login mechanisms of AMQP
	Applications            []Application `json:"applications"`             // one entry, with the node's version
	Contexts                []WebContext  `json:"contexts"`                 // its management listeners
	Listeners               []Listener    `json:"listeners"`                // all of its listeners
	LogFiles                []string      `json:"log_files"`                // always empty
	DBDir                   string        `json:"db_dir"`                   // always empty
	ConfigFiles             []string      `json:"config_files"`             // always empty
	EnabledPlugins          []string      `json:"enabled_plugins"`          // always the management plugin
	NetTicktime             int           `json:"net_ticktime"`             // always 60
	MemCalculationStrategy  string        `json:"mem_calculation_strategy"` // always `rss`
	ClusterLinks            []Table       `json:"cluster_links"`            // always empty
	MetricsGCQueueLength    Table         `json:"metrics_gc_queue_length"`  // always empty
	TriageMQ                NodeExtras    `json:"triagemq"`                 // the fields that RabbitMQ does not have
	MemUsed                 int64         `json:"mem_used"`                 // the bytes of memory in use
	MemUsedDetails          Rate          `json:"mem_used_details"`
	FDUsed                  int64         `json:"fd_used"` // the open files
	FDUsedDetails           Rate          `json:"fd_used_details"`
	SocketsUsed             int64         `json:"sockets_used"` // the open sockets
	SocketsUsedDetails      Rate          `json:"sockets_used_details"`
	ProcUsed                int64         `json:"proc_used"` // the goroutines
	ProcUsedDetails         Rate          `json:"proc_used_details"`
	DiskFree                int64         `json:"disk_free"` // the free bytes on its disk
	DiskFreeDetails         Rate          `json:"disk_free_details"`
	GCNum                   int64         `json:"gc_num"` // the garbage collections
	GCNumDetails            Rate          `json:"gc_num_details"`
	GCBytesReclaimed        int64         `json:"gc_bytes_reclaimed"` // the bytes that they have freed
	GCBytesReclaimedDetails Rate          `json:"gc_bytes_reclaimed_details"`
	IOReadCount             int64         `json:"io_read_count"` // the read calls
	IOReadCountDetails      Rate          `json:"io_read_count_details"`
	IOReadBytes             int64         `json:"io_read_bytes"` // the bytes that were read
	IOReadBytesDetails      Rate          `json:"io_read_bytes_details"`
	IOWriteCount            int64         `json:"io_write_count"` // the write calls
	IOWriteCountDetails     Rate          `json:"io_write_count_details"`
	IOWriteBytes            int64         `json:"io_write_bytes"` // the bytes that were written
	IOWriteBytesDetails     Rate          `json:"io_write_bytes_details"`
	Churn
}

// NodeExtras has the fields of a node that RabbitMQ does not have.
type NodeExtras struct {
	Leader   bool `json:"leader"`                              // whether the node is the leader
	Voter    bool `json:"voter"`                               // whether the node votes
	ZoneData any  `json:"zone_data,omitempty" type:"ZoneData"` // its time zone data, if it reports any
}

// Application names a program that a node runs.
type Application struct {
	Name        string `json:"name"`        // always `triagemq`
	Description string `json:"description"` // always `TriageMQ`
	Version     string `json:"version"`     // the node's version
}

// Listener is a port on which a node accepts connections.
type Listener struct {
	Node string `json:"node"` // the node's name
	// `amqp`, `amqp/ssl`, `http`, `https`, `sqs`, `sqs/ssl`, `kafka`, `kafka/ssl` or `clustering`.
	Protocol   string `json:"protocol"`
	Host       string `json:"ip_address"`  // the host or address that the node advertises
	Port       int    `json:"port"`        // the port
	SocketOpts Table  `json:"socket_opts"` // always empty
}

// WebContext is a management listener in RabbitMQ's format.
type WebContext struct {
	Node        string   `json:"node"`        // the node's name
	Description string   `json:"description"` // a constant text
	Path        string   `json:"path"`        // always `/`
	Port        string   `json:"port"`        // the port
	Protocol    string   `json:"protocol"`    // `http` or `https`
	SSLOpts     []string `json:"ssl_opts"`    // always empty
	CowboyOpts  string   `json:"cowboy_opts"` // always empty
}

// NodeMemory breaks down the memory of a node.
type NodeMemory struct {
	// The size of each of RabbitMQ's categories, or `not_available` if the node does not answer.
	// `binary` is the memory for messages, and `code` is the executable.
	Memory any `json:"memory" type:"Table|string"`
}
