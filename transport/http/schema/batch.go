package schema

import "time"

// These are the values of Batch.State.
const (
	BatchOpen   = "open"   // it has no completion job yet
	BatchSealed = "sealed" // its completion job is waiting
	BatchEnded  = "ended"
)

// Batch is the progress of a batch of jobs. The counts stop changing when it ends, except for
// DeadLetters, Late and Repeated.
type Batch struct {
	Name  string `json:"name"`  // its name
	VHost string `json:"vhost"` // its virtual host
	// `open` until the completion job is published, `sealed` while that job waits, and then
	// `ended`.
	State string `json:"state"`
	// `succeeded`, `incomplete`, `timed-out`, `forced` or `abandoned`, once the batch has ended.
	Outcome string `json:"outcome,omitempty"`

	Total     int64 `json:"total"`     // the number of its members
	Pending   int64 `json:"pending"`   // the members that are waiting or running
	Succeeded int64 `json:"succeeded"` // the members that have succeeded
	Failed    int64 `json:"failed"`    // the members that have failed
	Canceled  int64 `json:"canceled"`  // the members that were canceled
	// The failed members that are currently stored as dead letters.
	DeadLetters int64 `json:"dead_letters"`
	// The members that were published after the batch ended. They ran as ordinary jobs, unless the
	// batch was canceled. It can mean that the name was used again.
	Late int64 `json:"late"`
	// The extra completion jobs that were dropped. It can mean that the name was used again.
	Repeated int64 `json:"repeated"`
	// The error of the latest member that failed without leaving a dead letter.
	LastError string `json:"last_error,omitempty"`

	CreatedBy       string `json:"created_by"`                 // the user whose publish created it
	MemberQueue     string `json:"member_queue,omitempty"`     // the queue of its first member
	CompletionQueue string `json:"completion_queue,omitempty"` // the queue of its completion job
	AwaitReplay     bool   `json:"await_replay"`               // whether dead letters keep the batch from ending

	CreatedAt time.Time `json:"created_at" api:"millis"`           // when it was created
	ChangedAt time.Time `json:"changed_at" api:"millis"`           // when it last changed
	SealedAt  time.Time `json:"sealed_at,omitempty" api:"millis"`  // when it was sealed
	TimeoutAt time.Time `json:"timeout_at,omitempty" api:"millis"` // when it times out
	EndedAt   time.Time `json:"ended_at,omitempty" api:"millis"`   // when it ended

	CanceledAt time.Time `json:"canceled_at,omitempty" api:"millis"` // when it was canceled
	CanceledBy string    `json:"canceled_by,omitempty"`              // the user who canceled it
}

// BatchList holds the first batches of a virtual host.
type BatchList struct {
	// The active batches, newest first, and then the ended ones, starting with the one that ended
	// last.
	Items []Batch `json:"items"`
	More  bool    `json:"more"` // true if the list is incomplete
}

// PendingMembers says where the pending members of a batch are.
type PendingMembers struct {
	// The queues and delayed exchanges that you may read, sorted by name.
	Items []PendingPlace `json:"items"`
	// True if the list is incomplete, or if the search stopped after 5 seconds.
	More bool `json:"more"`
}

// PendingPlace counts the pending members of a batch in one queue.
type PendingPlace struct {
	// The queue, or `amq.delayed:` followed by the name of a delayed exchange.
	Queue   string `json:"queue"`
	Ready   int    `json:"ready"`   // the members that wait for a worker, or in a delay queue
	Running int    `json:"running"` // the members that a worker has
	Delayed int    `json:"delayed"` // the members that wait for their time, a retry or an inner batch
}

// FailedMembers holds the first dead letters of a batch.
type FailedMembers struct {
	// The dead letters in the queues that you may read.
	Items []FailedMember `json:"items"`
	// True if the list is incomplete, or if the search stopped after 5 seconds.
	More bool `json:"more"`
}

// FailedMember is a member of a batch that is stored as a dead letter.
type FailedMember struct {
	Queue string `json:"queue"` // the queue that holds the dead letter
	// Its ID in that queue, which the routes for browsing and moving use.
	MessageID string `json:"message_id"`
	ID        string `json:"id,omitempty"`    // the job's own ID, if it has one
	Type      string `json:"type,omitempty"`  // the job's type, if it has one
	FailedIn  string `json:"failed_in"`       // the queue in which it failed
	Reason    string `json:"reason"`          // the reason, as in `x-death`
	Error     string `json:"error,omitempty"` // its worker's last error, if any
}

// BatchCancellation is the result of canceling the pending members of a batch.
type BatchCancellation struct {
	Canceled int `json:"canceled"` // the number of members that were canceled
	// The number of inner batches whose pending members were canceled too.
	InnerCount int `json:"inner_count"`
	// The names of the first 100 of those batches.
	Inner []string `json:"inner,omitempty"`
	Batch Batch    `json:"batch"` // the batch afterwards
}

// BatchReplay is the result of replaying the dead letters of a batch.
type BatchReplay struct {
	Replayed int `json:"replayed"` // the number of dead letters that were replayed
	// The dead letters that are unacked, or that no queue accepts.
	Left  int    `json:"left"`
	Move  string `json:"move"`  // the name under which the replay can be undone
	Batch Batch  `json:"batch"` // the batch afterwards
}
