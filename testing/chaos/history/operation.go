package history

import "strconv"

// Operation is an operator's request in a workload of KindTriage or KindOrderedTriage. It applies
// to all messages of the workload that are in From, to those of one group, or to one message.
type Operation struct {
	Action Action `json:"action"`
	From   string `json:"from,omitempty"` // empty for Undo, which looks in all queues
	// To is the queue where the messages should be afterward. It is empty for Undo, Discard and
	// Collect, and equal to From for Retry and Edit.
	To    string `json:"to,omitempty"`
	Group string `json:"group,omitempty"` // empty for all groups
	ID    uint64 `json:"id,omitempty"`    // the message of an Edit

	// Name identifies a Replay, Move, Delete or Edit. For Undo, it names the operation to undo.
	Name string `json:"name,omitempty"`
	// Background is set if the cluster runs the operation after the request has returned.
	Background bool `json:"background,omitempty"`
}

// Action is the kind of an Operation.
type Action string

// These are the actions. Reject, Collect and Retry use AMQP, and the others the management API.
const (
	Reject  Action = "reject"  // consume and reject, which dead-letters the messages
	Collect Action = "collect" // consume and acknowledge
	Replay  Action = "replay"
	Move    Action = "move"
	Delete  Action = "delete"  // into DeletedQueue
	Discard Action = "discard" // delete permanently
	Undo    Action = "undo"
	Retry   Action = "retry" // requeue the first message of some keys, with a retry delay
	Edit    Action = "edit"  // replace a message by a copy; the original goes to DeletedQueue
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
	if o.ID != 0 {
		text += " of message " + strconv.FormatUint(o.ID, 10)
	}
	if o.Background {
		text += " in the background"
	}
	return text
}
