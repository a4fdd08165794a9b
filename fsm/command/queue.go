package command

// Kinds of the commands below.
const (
	KindDeclareQueue Kind = 7
	KindDeleteQueue  Kind = 8
	KindPurgeQueue   Kind = 9
	KindPauseQueue   Kind = 42
)

// DeclareQueue is queue.declare. For a server-named queue, the client's node has already generated
// the name.
type DeclareQueue struct {
	Ref                                             Ref
	Name                                            string
	Passive, Durable, Exclusive, AutoDelete, NoWait bool
	ServerNamed                                     bool // allows the reserved prefix amq.gen-
	Arguments                                       []byte
}

// Append implements Command.
func (c *DeclareQueue) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeclareQueue, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeclareQueue) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeclareQueue)
}

func (c *DeclareQueue) fields(f codec) codec {
	f.flags(&c.Passive, &c.Durable, &c.Exclusive, &c.AutoDelete, &c.NoWait, &c.ServerNamed)
	f.short(&c.Name)
	f.table(&c.Arguments)
	return f
}

// DeleteQueue is queue.delete. The reply has the number of deleted messages.
type DeleteQueue struct {
	Ref                       Ref
	Name                      string
	IfUnused, IfEmpty, NoWait bool
}

// Append implements Command.
func (c *DeleteQueue) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteQueue, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteQueue) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteQueue)
}

func (c *DeleteQueue) fields(f codec) codec {
	f.flags(&c.IfUnused, &c.IfEmpty, &c.NoWait)
	f.short(&c.Name)
	return f
}

// PurgeQueue is queue.purge. The reply has the number of purged messages.
type PurgeQueue struct {
	Ref    Ref
	Name   string
	NoWait bool
}

// Append implements Command.
func (c *PurgeQueue) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPurgeQueue, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PurgeQueue) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPurgeQueue)
}

func (c *PurgeQueue) fields(f codec) codec {
	f.flags(&c.NoWait)
	f.short(&c.Name)
	return f
}

// PauseQueue stops or resumes the deliveries from a queue. A paused queue still accepts publishes,
// and its consumers keep their unacked messages. It requires feature level 3.
type PauseQueue struct {
	Ref    Ref
	Name   string
	Resume bool // resume instead of pausing
}

// Append implements Command.
func (c *PauseQueue) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPauseQueue, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PauseQueue) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPauseQueue)
}

func (c *PauseQueue) fields(f codec) codec {
	f.flags(&c.Resume)
	f.short(&c.Name)
	return f
}

// KindPurge is the kind of Purge.
const KindPurge Kind = 71

// Purge is PurgeQueue as a Request, for a durable queue. It needs feature level 4.
type Purge struct {
	Ref     Ref
	Request uint64
	Queue   string
}

// RequestNumber implements Request.
func (c *Purge) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *Purge) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPurge, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Purge) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPurge)
}

func (c *Purge) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Queue)
	return f
}
