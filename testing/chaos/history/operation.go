package history

// Operation is what an operator asks for in a workload of KindTriage. It applies to all messages of
// the workload that are in From, or only to those of one group.
type Operation struct {
	Action Action `json:"action"`
	From   string `json:"from,omitempty"`  // empty for Undo, which looks in all queues
	To     string `json:"to,omitempty"`    // where the messages should be afterwards; empty for Undo, Discard and Collect
	Group  string `json:"group,omitempty"` // empty for all groups

	// Name identifies a Replay, Move or Delete. For Undo it is the name of the one to take back.
	Name       string `json:"name,omitempty"`
	Background bool   `json:"background,omitempty"` // the cluster carries it out, not the request
}

// Action is the kind of an Operation.
type Action string

// Actions. Reject and Collect use AMQP, and the others use the management API.
const (
	Reject  Action = "reject"  // consume and reject, which dead-letters the messages
	Collect Action = "collect" // consume and acknowledge
	Replay  Action = "replay"
	Move    Action = "move"
	Delete  Action = "delete"  // into DeletedQueue
	Discard Action = "discard" // delete permanently
	Undo    Action = "undo"
)

// DeletedQueue is where the broker keeps deleted messages so that the deletion can be undone.
const DeletedQueue = "triagemq.deleted"

// String describes the operation in a few words.
func (o *Operation) String() string {
	text := string(o.Action)
	for _, part := range [][2]string{{" ", o.Name}, {" of group ", o.Group}, {" from ", o.From}, {" to ", o.To}} {
		if part[1] != "" {
			text += part[0] + part[1]
		}
	}
	if o.Background {
		text += " in the background"
	}
	return text
}
