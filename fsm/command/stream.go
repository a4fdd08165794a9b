package command

// Kinds of the commands below. They require feature level 4.
const (
	KindCommitOffset Kind = 78
	KindResetOffset  Kind = 79
	KindSettleUpTo   Kind = 80
)

// CommitOffset advances the stored offset of a consumer name in a stream. Offset is the next
// message to read. The command has no reply. It does nothing if the stored offset is already
// higher, or if Epoch is not the name's current epoch, which changes with a ResetOffset and when a
// consumer becomes active. It may be part of a transaction. That transaction is refused if a
// consumer became active in a later epoch.
type CommitOffset struct {
	Ref           Ref
	Queue, Name   string
	Epoch, Offset uint64
}

// Append implements Command.
func (c *CommitOffset) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCommitOffset, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CommitOffset) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCommitOffset)
}

func (c *CommitOffset) fields(f codec) codec {
	f.short(&c.Queue)
	f.short(&c.Name)
	f.uint64(&c.Epoch)
	f.uint64(&c.Offset)
	return f
}

// ResetOffset sets the stored offset of a consumer name in a stream. An offset outside the stream
// means its first message or its end. The name's active consumer continues from the new offset.
type ResetOffset struct {
	Ref         Ref
	Queue, Name string
	Offset      uint64
	Create      bool // create the name if it does not exist
	Delete      bool // forget the name instead, which is refused while it has consumers
}

// Append implements Command.
func (c *ResetOffset) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindResetOffset, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ResetOffset) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindResetOffset)
}

func (c *ResetOffset) fields(f codec) codec {
	f.flags(&c.Create, &c.Delete)
	f.short(&c.Queue)
	f.short(&c.Name)
	f.uint64(&c.Offset)
	return f
}

// SettleUpTo is like an Ack or a NackBecause with Multiple, but Tag need not be unacked, and Tag 0
// settles nothing. A front end sends it when a client settles several deliveries by the tag of one
// that came from a stream, which the state machine does not know. It may be part of a transaction.
type SettleUpTo struct {
	Ref           Ref
	Tag           uint64
	Nack, Requeue bool
	Reason        string // for a nack; at most FailureReasonBytesMax
	PauseMillis   uint32 // for a nack
}

// Append implements Command.
func (c *SettleUpTo) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSettleUpTo, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *SettleUpTo) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSettleUpTo)
}

func (c *SettleUpTo) fields(f codec) codec {
	f.flags(&c.Nack, &c.Requeue)
	f.uint64(&c.Tag)
	f.uint32(&c.PauseMillis)
	f.long(&c.Reason)
	f.limit(len(c.Reason), FailureReasonBytesMax)
	return f
}
