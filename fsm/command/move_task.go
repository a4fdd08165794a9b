package command

// Kinds of the requests for the message move tasks of SQS. They require feature level 4.
const (
	KindStartMoveTask  Kind = 76
	KindCancelMoveTask Kind = 77
)

// StartMoveTask starts a background move (see StartMove) that takes messages out of a dead-letter
// queue and removes their history of failures. It fails with Conflict while another task runs for
// that queue.
type StartMoveTask struct {
	Ref     Ref
	Request uint64
	Name    string // unique among the virtual host's recorded moves
	Queue   string
	To      string // destination queue, or "" for the queue that each message last came from
	Plan    []byte // as in StartMove
}

// RequestNumber returns the number that the reply echoes.
func (c *StartMoveTask) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *StartMoveTask) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindStartMoveTask, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *StartMoveTask) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindStartMoveTask)
}

func (c *StartMoveTask) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.short(&c.Queue)
	f.short(&c.To)
	f.longBytes(&c.Plan)
	f.limit(len(c.Plan), PlanBytesMax)
	return f
}

// CancelMoveTask is CancelMove as a request, for a move that StartMoveTask has started. The reply's
// Count is the number of messages that were moved.
type CancelMoveTask struct {
	Ref     Ref
	Request uint64
	Name    string
}

// RequestNumber returns the number that the reply echoes.
func (c *CancelMoveTask) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *CancelMoveTask) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCancelMoveTask, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CancelMoveTask) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCancelMoveTask)
}

func (c *CancelMoveTask) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Name)
	return f
}
