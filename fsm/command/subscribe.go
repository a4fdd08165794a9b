package command

// KindSubscribe is the kind of Subscribe.
const KindSubscribe Kind = 75

// Subscribe creates, replaces or removes the binding from an SNS topic to a queue. A replacement is
// atomic, so no message misses the queue in between. It requires feature level 4.
type Subscribe struct {
	Ref          Ref
	Request      uint64
	Remove       bool
	Topic, Queue string
	// Replaces is the serial of the binding that the sender has seen, or 0 if it has seen none. The
	// request fails with Conflict if that is out of date. A removal ignores it.
	Replaces  uint64
	Arguments []byte // the attributes of the subscription, as an encoded table
}

// RequestNumber returns the number that the reply echoes.
func (c *Subscribe) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *Subscribe) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSubscribe, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Subscribe) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSubscribe)
}

func (c *Subscribe) fields(f codec) codec {
	f.flags(&c.Remove)
	f.uint64(&c.Request)
	f.short(&c.Topic)
	f.short(&c.Queue)
	f.uint64(&c.Replaces)
	f.table(&c.Arguments)
	return f
}
