package schema

// Move is a background move. Times are in Unix milliseconds.
type Move struct {
	Name     string  `json:"name"` // identifies the move for undo and cancel
	VHost    string  `json:"vhost"`
	Queue    string  `json:"queue"`
	Way      string  `json:"way"` // the kind of operation, such as "replay"
	To       string  `json:"to"`
	Undoes   string  `json:"undoes"`
	Rate     int     `json:"rate"`
	State    string  `json:"state"` // running, done, cancelled or failed
	Reason   string  `json:"reason"`
	User     string  `json:"user"`
	Expected *uint64 `json:"expected"`
	Moved    uint64  `json:"moved"`
	Left     uint64  `json:"left"` // matching messages that were skipped
	Started  int64   `json:"started"`
	Ended    *int64  `json:"ended"`

	Outcome       *UndoOutcome `json:"outcome,omitempty"`
	SetHeaders    []string     `json:"set_headers,omitempty"`
	RemoveHeaders []string     `json:"remove_headers,omitempty"`
}

// UndoOutcome says what became of the messages of a move that is undone. The counts that are
// pointers are null if the cluster cannot know them.
type UndoOutcome struct {
	Returned    int  `json:"returned"`
	FailedAgain int  `json:"failed_again"`
	Unacked     int  `json:"unacked"`
	NoRoom      int  `json:"no_room"`
	MovedAgain  int  `json:"moved_again"`
	Processed   *int `json:"processed"`
	Expired     *int `json:"expired"`
	Undone      *int `json:"already_undone"`
	AllQueues   bool `json:"all_queues"` // the user may read every queue
}
