package schema

// Move is a background move. Times are in Unix milliseconds.
type Move struct {
	// Identifies the move for an undo or a cancellation.
	Name  string `json:"name"`
	VHost string `json:"vhost"` // its virtual host
	Queue string `json:"queue"` // the queue from which it takes messages
	// `replay`, `move`, `delete`, `delete forever`, `hurry`, `undo` or `edit`.
	Way string `json:"way"`
	To  string `json:"to"` // the destination, if the request named one
	// For an undo, the name of the move that it undoes.
	Undoes string `json:"undoes"`
	Rate   int    `json:"rate"`   // the most messages per second, or 0 for no limit
	State  string `json:"state"`  // `running`, `done`, `cancelled` or `failed`
	Reason string `json:"reason"` // why it has failed or was canceled
	User   string `json:"user"`   // the user who started it
	// The number of messages that matched at the start, or null if counting took too long.
	Expected *uint64 `json:"expected"`
	Moved    uint64  `json:"moved"`   // the messages that it has moved
	Left     uint64  `json:"left"`    // the matching messages that it has skipped
	Started  int64   `json:"started"` // when it started, in Unix milliseconds
	Ended    *int64  `json:"ended"`   // when it ended, or null while it runs

	// Present for an undo. It is null before the first step.
	Outcome       *UndoOutcome `json:"outcome,omitempty" api:"null"`
	SetHeaders    []string     `json:"set_headers,omitempty"`    // the headers that it sets, as `NAME=VALUE`
	RemoveHeaders []string     `json:"remove_headers,omitempty"` // the headers that it removes
}

// UndoOutcome says what became of the messages of a move that is undone. A count is null if the
// cluster cannot know it.
type UndoOutcome struct {
	// Messages that were moved back and had not failed.
	Returned int `json:"returned"`
	// Messages that have failed since the move. Those that were moved back are also counted in
	// `moved`.
	FailedAgain int `json:"failed_again"`
	Unacked     int `json:"unacked"` // messages that are with a consumer
	// Messages whose old queue is full or no longer exists.
	NoRoom     int `json:"no_room"`
	MovedAgain int `json:"moved_again"` // messages that a later operation has moved
	// Messages that are in no queue that you may read. Like `expired` and `already_undone`, it is
	// known only for the undo of a background move or an edit. All three are null if the undo has
	// not searched all queues, or if a filter excluded a message.
	Processed *int `json:"processed"`
	// Deleted messages, or originals of an edit, that are no longer kept.
	Expired *int `json:"expired"`
	// Messages that earlier background undos moved back. A foreground undo leaves no record, so its
	// messages later count as `processed` or `expired`.
	Undone    *int `json:"already_undone"`
	AllQueues bool `json:"all_queues"` // true if you may read every queue
}

// MoveResult says what one request has moved, or would move.
type MoveResult struct {
	// The name of the move, under which it can be undone.
	Name string `json:"name"`
	// The number of messages that were moved, or would be. A dry run assumes that a full queue has
	// room if it has consumers and no keys or limits.
	Moved int `json:"moved"`
	// The number of matching messages that stay, because they are unacked or no queue accepts them.
	Left int `json:"left"`
	// The log position at which the move started. Messages that arrive later are not moved, so a
	// message that fails again is not replayed in a loop.
	UpTo uint64 `json:"up_to"`
	// If it is not null, more messages may match. Repeat the request with `after` set to this
	// value, and with `name` and `up_to` from the response.
	Next string `json:"next" api:"null"`
	// In a dry run, the number of messages for each destination.
	To map[string]int `json:"to,omitempty"`
	// In a dry run of a move to a queue, the number of scheduled jobs that would become ready
	// before they are due, such as those in a delay queue.
	Early int `json:"early,omitempty"`
	// For an undo, what has become of the messages. Unlike `moved` and `left`, it includes the
	// earlier requests that led to the `after` cursor.
	Outcome *UndoOutcome `json:"outcome,omitempty"`
}
