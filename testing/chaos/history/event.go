package history

import "time"

// Format is the version of the encoding, in Header.Format.
const Format = 1

// Header is the first line of a history.
type Header struct {
	Format    int        `json:"chaos_history"`
	Began     time.Time  `json:"began"` // zero point of Event.Time
	Seed      uint64     `json:"seed"`
	Command   string     `json:"command"` // repeats the run
	Version   string     `json:"version"` // of the nodes
	Nodes     []string   `json:"nodes"`
	Workloads []Workload `json:"workloads"`
	Faults    []string   `json:"faults,omitempty"` // planned kinds of faults; may be empty
	// Standbys lists those of Nodes that are in the site West. It is empty in a run with one site.
	Standbys []string `json:"standbys,omitempty"`

	// MemoryBytesMax is the most resident memory that a node may use, or 0 for no check.
	MemoryBytesMax int64 `json:"memory_bytes_max,omitempty"`
	// MemoryLimitBytes is the limit of each node's cgroup, or 0 for no limit.
	MemoryLimitBytes int64 `json:"memory_limit_bytes,omitempty"`
}

// Workload describes one workload of a run, so that checkers can interpret its events.
type Workload struct {
	Name   string   `json:"name"` // unique within the run
	Kind   Kind     `json:"kind"`
	Queues []string `json:"queues,omitempty"`

	Limits *Limits `json:"limits,omitempty"` // of Queues[0], for KindConcurrency and KindRate
	// PeriodsMillis holds the period of each schedule by name, for KindSchedule.
	PeriodsMillis map[string]int64 `json:"periods_ms,omitempty"`
	// Streams lists the streams that receive each message in addition to Queues, for KindStream.
	// For the kinds that use Kafka, it lists the partitions of the topic that the feed reads.
	Streams []Stream `json:"streams,omitempty"`
	// TombstoneMillis is the topic's delete.retention.ms, for KindTable.
	TombstoneMillis int64 `json:"tombstone_ms,omitempty"`
	// LateHandles is set if a receipt handle still works after its message has been received again,
	// for KindSQS and KindSNS.
	LateHandles bool `json:"late_handles,omitempty"`
}

// Kind is the kind of a workload. The package comment lists the guarantee of each kind.
type Kind string

// These are the kinds of workloads.
const (
	KindQueue    Kind = "queue"
	KindDead     Kind = "dead"
	KindDelay    Kind = "delay"
	KindExpire   Kind = "expire"
	KindOnce     Kind = "once"
	KindMove     Kind = "move"
	KindSingle   Kind = "single"
	KindTriage   Kind = "triage"
	KindTopology Kind = "topology"

	KindOrdered     Kind = "ordered"
	KindConcurrency Kind = "concurrency"
	KindRate        Kind = "rate"
	KindSchedule    Kind = "schedule"

	KindOrderedTriage Kind = "ordered-triage"

	KindSQS  Kind = "sqs"
	KindFIFO Kind = "sqs-fifo"
	KindSNS  Kind = "sns"

	KindStream Kind = "stream"

	KindRecords Kind = "records"

	KindCancel Kind = "cancel"
	KindBatch  Kind = "batch"

	KindCheckpoint Kind = "checkpoint"

	KindKafka     Kind = "kafka"
	KindTransform Kind = "kafka-transform"
	KindTable     Kind = "kafka-table"

	KindDisaster Kind = "disaster"
)

// Type distinguishes the invocation of an operation from its three possible completions.
type Type string

// These are the event types, as in Jepsen. Info marks an indeterminate operation.
const (
	Invoke Type = "invoke"
	OK     Type = "ok"
	Fail   Type = "fail"
	Info   Type = "info"
)

// Event is one line of a history after the header.
type Event struct {
	Index   uint64 `json:"index"`             // from 1, without gaps
	Time    int64  `json:"time"`              // nanoseconds since Header.Began
	Process int    `json:"process,omitempty"` // logical client, from 1; 0 is the harness itself
	Type    Type   `json:"type"`
	// F is the name of the operation or observation, such as "publish", like Jepsen's :f. The
	// package comment lists all names.
	F        string `json:"f"`
	Workload string `json:"workload,omitempty"` // Workload.Name
	Node     string `json:"node,omitempty"`     // the client's node, or the affected node
	Value    Value  `json:"value,omitzero"`
	Error    string `json:"error,omitempty"`
}

// Value holds the arguments and results of an event. Event.F determines which fields are in use.
type Value struct {
	// ID identifies a message within its workload. IDs start at 1.
	ID uint64 `json:"id,omitempty"`
	// Producer numbers the publishers from 1. A producer publishes in ID order without waiting for
	// confirms, and uses one channel until that closes.
	Producer     int    `json:"producer,omitempty"`
	Queue        string `json:"queue,omitempty"`
	Priority     uint8  `json:"priority,omitempty"`
	DelayMillis  int64  `json:"delay_ms,omitempty"`
	ExpiryMillis int64  `json:"expiry_ms,omitempty"`
	Redelivered  bool   `json:"redelivered,omitempty"`
	// Token is the fencing token, which increases with each delivery in the cluster.
	Token int64 `json:"token,omitempty"`
	// Reason is the dead-letter reason from the first entry of x-death: rejected, expired, maxlen
	// or delivery_limit.
	Reason  string `json:"reason,omitempty"`
	Corrupt bool   `json:"corrupt,omitempty"` // the body differs from the published one

	// LeaseMillis is the visibility timeout of an SQS receive, or the one that an extend asks for.
	LeaseMillis int64 `json:"lease_ms,omitempty"`

	Operation *Operation `json:"operation,omitempty"`
	// OrderedKey is the key of a message in KindOrderedTriage, where Key is its group.
	OrderedKey string `json:"ordered_key,omitempty"`
	Revision   int    `json:"revision,omitempty"` // the number of edits that this copy has had
	Retrying   bool   `json:"retrying,omitempty"` // a listed message waits for its retry

	Offset   uint64 `json:"offset,omitempty"`   // in a stream
	Start    string `json:"start,omitempty"`    // where a reader of a stream begins, such as StartFirst
	Consumer string `json:"consumer,omitempty"` // the name under which a stream stores an offset
	// Transaction is the ID of the first message of the transaction that publishes this one.
	Transaction uint64 `json:"transaction,omitempty"`
	// Source is the ID of the input record from which KindTransform derives this one.
	Source    uint64 `json:"source,omitempty"`
	Tombstone bool   `json:"tombstone,omitempty"` // the record has no value, and so deletes its Key

	// Text is the report that precedes a settlement. Failed is set if it marks an ack as a failure.
	Text     string    `json:"text,omitempty"`
	Failed   bool      `json:"failed,omitempty"`
	JobEvent *JobEvent `json:"job_event,omitempty"`
	Checksum string    `json:"checksum,omitempty"` // of all that the node says about JobEvent
	Search   *Search   `json:"search,omitempty"`

	// Batch is the batch of which a job is a member. The ID of a batch is the ID of its completion
	// job.
	Batch     uint64    `json:"batch,omitempty"`
	Completes bool      `json:"completes,omitempty"` // the job is a completion job
	BatchEnd  *BatchEnd `json:"batch_end,omitempty"`

	// DueMillis is the time at which a scheduled run was due, in Unix time on the broker's clock.
	DueMillis int64           `json:"due_ms,omitempty"`
	Schedule  *ScheduleStatus `json:"schedule,omitempty"`

	Key     string `json:"key,omitempty"`
	Present bool   `json:"present,omitempty"`

	Count  int64  `json:"count,omitempty"`
	Digest string `json:"digest,omitempty"`
	Phase  string `json:"phase,omitempty"`
	Fault  *Fault `json:"fault,omitempty"`
}

// These are the phases of a run, in order. Faults are injected only in PhaseChaos.
const (
	PhaseWarmUp = "warm-up"
	PhaseChaos  = "chaos"
	PhaseDrain  = "drain" // publishers have stopped, and consumers empty the queues
	PhaseEnd    = "end"
)

// Fault describes one injected fault. Its "strike" (injection) and "heal" events have the same
// Number.
type Fault struct {
	Number int    `json:"number"`
	Kind   string `json:"kind"`
	// Role is the target as the schedule names it, such as leader, follower1 or n1.
	Role string `json:"role,omitempty"`
	// HoldMillis is the planned duration of the fault, from the injection to the heal.
	HoldMillis int64 `json:"hold_ms,omitempty"`
	// Spares is set if the fault must not cause an outage: the other nodes must keep confirming
	// publishes, provided that they are a majority.
	Spares bool `json:"spares,omitempty"`
	// Standby is set if the target is a standby, which the active site must not need.
	Standby bool `json:"standby,omitempty"`
}
