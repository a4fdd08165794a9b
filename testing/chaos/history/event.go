package history

import "time"

// Format is the version of the encoding, in Header.Format.
const Format = 1

// Header is the first line of a history.
type Header struct {
	Format    int        `json:"chaos_history"`
	Began     time.Time  `json:"began"` // Event.Time counts from here
	Seed      uint64     `json:"seed"`
	Command   string     `json:"command"` // that repeats the run
	Version   string     `json:"version"` // of the nodes
	Nodes     []string   `json:"nodes"`
	Workloads []Workload `json:"workloads"`
	Faults    []string   `json:"faults,omitempty"` // the kinds that are to strike; none: nothing is, on purpose

	MemoryBytesMax   int64 `json:"memory_bytes_max,omitempty"`   // that a node's process may have resident; 0: not judged
	MemoryLimitBytes int64 `json:"memory_limit_bytes,omitempty"` // of each node's control group; 0: none
}

// Workload says how the events that name it are to be read.
type Workload struct {
	Name   string   `json:"name"` // unique in its run
	Kind   Kind     `json:"kind"`
	Queues []string `json:"queues,omitempty"`
}

// Kind of a workload; the package comment says what each promises.
type Kind string

// Kinds.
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
)

// Type says where in an operation an event stands.
type Type string

// Types.
const (
	Invoke Type = "invoke"
	OK     Type = "ok"
	Fail   Type = "fail"
	Info   Type = "info"
)

// Event is one line after the first.
type Event struct {
	Index    uint64 `json:"index"`             // from 1, without gaps
	Time     int64  `json:"time"`              // nanoseconds since Header.Began
	Process  int    `json:"process,omitempty"` // from 1; 0: the harness itself
	Type     Type   `json:"type"`
	F        string `json:"f"`
	Workload string `json:"workload,omitempty"` // its name
	Node     string `json:"node,omitempty"`     // that the client is connected to, or that it is about
	Value    Value  `json:"value,omitzero"`
	Error    string `json:"error,omitempty"`
}

// Value is what an event is about. Which fields count follows from F.
type Value struct {
	ID           uint64 `json:"id,omitempty"`       // of a message, unique in its workload, from 1
	Producer     int    `json:"producer,omitempty"` // from 1; publishes in the order of ids, each before the answer to the last, on one channel while that lives
	Queue        string `json:"queue,omitempty"`
	Priority     uint8  `json:"priority,omitempty"`
	DelayMillis  int64  `json:"delay_ms,omitempty"`
	ExpiryMillis int64  `json:"expiry_ms,omitempty"`
	Redelivered  bool   `json:"redelivered,omitempty"`
	Token        int64  `json:"token,omitempty"`   // fencing token: grows with each delivery of the cluster
	Reason       string `json:"reason,omitempty"`  // why a dead letter is one, of x-death's first entry: rejected, expired, maxlen, delivery_limit
	Corrupt      bool   `json:"corrupt,omitempty"` // the body is not the one that was published

	Operation *Operation `json:"operation,omitempty"`

	Key     string `json:"key,omitempty"`
	Present bool   `json:"present,omitempty"`

	Count  int64  `json:"count,omitempty"`
	Digest string `json:"digest,omitempty"`
	Phase  string `json:"phase,omitempty"`
	Fault  *Fault `json:"fault,omitempty"`
}

// Phases of a run, in their order. Faults come in PhaseChaos alone.
const (
	PhaseWarmUp = "warm-up"
	PhaseChaos  = "chaos"
	PhaseDrain  = "drain" // publishers have ended, consumers empty the queues
	PhaseEnd    = "end"
)

// Fault is one strike of the nemesis. Its strike and its heal have the same number.
type Fault struct {
	Number     int    `json:"number"`
	Kind       string `json:"kind"`
	Role       string `json:"role,omitempty"` // leader, follower1, follower2, n1 …: as the schedule has it
	HoldMillis int64  `json:"hold_ms,omitempty"`
	Spares     bool   `json:"spares,omitempty"` // the other nodes, where they are a majority, have no reason to be silent
}
