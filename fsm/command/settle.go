package command

import "encoding/binary"

// Kinds of the commands below.
const (
	KindAck         Kind = 18
	KindNack        Kind = 19
	KindNackBecause Kind = 39
	KindRecover     Kind = 20
)

// Ack is basic.ack. Tag 0 with Multiple is all. An unknown tag fails the channel: PreconditionFailed.
type Ack struct {
	Ref      Ref
	Tag      uint64
	Multiple bool
}

// Append implements Command.
func (c *Ack) Append(dst []byte) []byte { return c.fields(write(dst, KindAck, c.Ref)).done() }

// Decode implements Command.
func (c *Ack) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	if len(payload) == 1+8 && payload[0] <= 1 { // as Publish.split
		c.Multiple, c.Tag = payload[0] == 1, binary.BigEndian.Uint64(payload[1:])
		return nil
	}
	return c.fields(read(payload)).end(KindAck)
}

func (c *Ack) fields(f fields) fields {
	f.flags(&c.Multiple)
	f.uint64(&c.Tag)
	return f
}

// Nack is basic.nack and basic.reject. Without Requeue the message is dead-lettered (reason rejected).
type Nack struct {
	Ref      Ref
	Tag      uint64
	Multiple bool
	Requeue  bool
	Reject   bool // it is basic.reject, for the exception
}

// Append implements Command.
func (c *Nack) Append(dst []byte) []byte { return c.fields(write(dst, KindNack, c.Ref)).done() }

// Decode implements Command.
func (c *Nack) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(read(payload)).end(KindNack)
}

func (c *Nack) fields(f fields) fields {
	f.flags(&c.Multiple, &c.Requeue, &c.Reject)
	f.uint64(&c.Tag)
	return f
}

// NackBecause is Nack with the consumer's reason: where the message is dead-lettered over it, the dead letter has it as the header x-failure-reason, and is kept in the virtual host's own queue
// where there is no exchange for it. What is requeued may have to wait first. From feature level 2 on.
type NackBecause struct {
	Ref      Ref
	Tag      uint64
	Multiple bool
	Requeue  bool
	Reason   string // at most FailureReasonBytesMax

	PauseMillis uint32 // it is ready again after so long, or after what its queue wants where that is longer
}

// Append implements Command.
func (c *NackBecause) Append(dst []byte) []byte {
	return c.fields(write(dst, KindNackBecause, c.Ref)).done()
}

// Decode implements Command.
func (c *NackBecause) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(read(payload)).end(KindNackBecause)
}

func (c *NackBecause) fields(f fields) fields {
	f.flags(&c.Multiple, &c.Requeue)
	f.uint64(&c.Tag)
	f.uint32(&c.PauseMillis)
	f.long(&c.Reason)
	f.limit(len(c.Reason), FailureReasonBytesMax)
	return f
}

// FailureReasonBytesMax bounds NackBecause.Reason: it is for people.
const FailureReasonBytesMax = 1 << 10

// Recover is basic.recover with requeue: everything that the channel holds is returned.
type Recover struct{ Ref Ref }

// Append implements Command.
func (c *Recover) Append(dst []byte) []byte { return write(dst, KindRecover, c.Ref).done() }

// Decode implements Command.
func (c *Recover) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return read(payload).end(KindRecover)
}
