package command

import "encoding/binary"

// Kinds of the commands below. They require feature level 4.
const (
	KindReceive Kind = 59
	KindSettle  Kind = 60
	KindExtend  Kind = 61
)

// LeaseBatchMax is the maximum number of messages of a Receive, a Settle or an Extend.
const LeaseBatchMax = 10

// LeaseMillisMax is the longest time for which a message can be leased, counted from its Receive.
const LeaseMillisMax = 12 * 60 * 60 * 1000

// ReceiveBytesMax bounds the work of a Receive. It takes a further message only if all properties
// and bodies together stay within this size.
const ReceiveBytesMax = 16 << 20

// Handle identifies one receipt of one message. It is valid on every node.
type Handle struct {
	Queue    uint64 // serial of the queue; from feature level 5 on, with a tag of the message
	Index    uint64 // Index and Ordinal are the ID of the message in the queue.
	Ordinal  uint32
	Delivery uint64
}

// HandleBytes is the size of an encoded Handle.
const HandleBytes = 8 + 8 + 4 + 8

// Append appends the encoded handle to dst.
func (h Handle) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, h.Queue), h.Index)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(dst, h.Ordinal), h.Delivery)
}

// ParseHandle decodes the result of Handle.Append. ok is false if b has the wrong length.
func ParseHandle(b []byte) (h Handle, ok bool) {
	r := fieldReader{b: b}
	h = r.readHandle()
	return h, r.finish() == nil
}

func (r *fieldReader) readHandle() Handle {
	return Handle{Queue: r.readUint64(), Index: r.readUint64(), Ordinal: r.readUint32(), Delivery: r.readUint64()}
}

func (f *codec) handle(h *Handle) {
	if f.encoding {
		f.out = h.Append(f.out)
		return
	}
	*h = f.readHandle()
}

// leaseBatch handles the length of a list of at most LeaseBatchMax elements, and resizes the list
// when decoding.
func leaseBatch[T any](f *codec, list *[]T) {
	if f.encoding && len(*list) > LeaseBatchMax {
		panic("command: a batch of more than LeaseBatchMax handles was encoded")
	}
	n := uint8(len(*list))
	f.uint8(&n)
	if f.limit(int(n), LeaseBatchMax); !f.encoding && f.err == nil {
		*list = append((*list)[:0], make([]T, n)...)
	}
}

// Receive leases the next messages of a queue. A lease is an unacked delivery that belongs to no
// session. It ends when any client settles it, or when its time runs out.
type Receive struct {
	Ref              Ref
	Request          uint64
	Queue            string
	Messages         uint8  // the most messages to return, from 1 to LeaseBatchMax
	VisibilityMillis uint32 // the length of the leases, at most LeaseMillisMax

	// BytesMax is a strict limit for the properties and bodies of the messages, or 0. If nothing is
	// returned because of it, the Count of the reply is the limit that would have been enough.
	BytesMax uint32

	// AttemptID makes a retry safe. If an earlier Receive had the same ID and all of its leases are
	// unchanged, it is answered again, and its leases start anew.
	AttemptID string
}

// RequestNumber implements Request.
func (c *Receive) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *Receive) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindReceive, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Receive) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindReceive)
}

func (c *Receive) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Queue)
	f.uint8(&c.Messages)
	f.uint32(&c.VisibilityMillis)
	f.uint32(&c.BytesMax)
	f.short(&c.AttemptID)
	return f
}

// Settle deletes received messages from their queue.
type Settle struct {
	Ref     Ref
	Request uint64
	Queue   string
	Handles []Handle // at most LeaseBatchMax
}

// RequestNumber implements Request.
func (c *Settle) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *Settle) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSettle, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Settle) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSettle)
}

func (c *Settle) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Queue)
	leaseBatch(&f, &c.Handles)
	for i := range c.Handles {
		f.handle(&c.Handles[i])
	}
	return f
}

// Extend changes the deadlines of leases.
type Extend struct {
	Ref        Ref
	Request    uint64
	Queue      string
	Extensions []Extension // at most LeaseBatchMax
}

// Extension is the new deadline of one lease.
type Extension struct {
	Handle           Handle
	VisibilityMillis uint32 // counted from now; 0 makes the message ready
}

// RequestNumber implements Request.
func (c *Extend) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *Extend) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindExtend, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Extend) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindExtend)
}

func (c *Extend) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Queue)
	leaseBatch(&f, &c.Extensions)
	for i := range c.Extensions {
		f.handle(&c.Extensions[i].Handle)
		f.uint32(&c.Extensions[i].VisibilityMillis)
	}
	return f
}
