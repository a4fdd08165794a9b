package command

import (
	"fmt"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
)

// KindSend is the kind of Send.
const KindSend Kind = 65

// These constants limit the entries of a Send, and the copies of all its entries together.
const (
	SendEntriesMax = 100
	SendCopiesMax  = 10_000
)

// QueueDelay is the SendEntry.DelayMillis that leaves the delay to each queue.
const QueueDelay = -1

// Send publishes a batch of messages to a queue, or to chosen queues among those that are bound to
// an exchange. Each entry is answered by a Sent effect, in order, and the reply follows. If the
// reply is a refusal, nothing was sent and there are no Sent effects. Send needs feature level 4.
type Send struct {
	Ref     Ref
	Request uint64
	Topic   bool // Name is an exchange instead of a queue
	Name    string
	// Version is the version of the queue or exchange that the sender based the entries on. The
	// request fails with Conflict if the version has changed since. 0 matches every version.
	Version uint64
	Entries []SendEntry // Their slices alias the payload after Decode.
}

// SendEntry is one message of a Send. It is enqueued in all its queues or in none.
type SendEntry struct {
	// MessageID is the ID that the sender reports to its client. A FIFO queue or topic remembers it
	// with the deduplication ID, and answers a duplicate with the ID of the original.
	MessageID   [16]byte
	DelayMillis int64 // how long the message is invisible, or QueueDelay

	// A FIFO topic deduplicates by these two. Queues read the headers of their copy instead.
	GroupID, DeduplicationID string

	// Copies has exactly one element if the Send is for a queue. For a topic, it has one for each
	// form of the message, and is empty if no subscriber wants the message.
	Copies []SendCopy
}

// SendCopy is the content that some of the queues of a SendEntry receive.
type SendCopy struct {
	Queues []string // only for a topic; an entry may name each queue once
	// SequenceOffset is the position of fsm.SequenceDigits bytes in Body that are replaced with the
	// entry's sequence number, or 0 for none.
	SequenceOffset uint32
	Properties     []byte // property flags and list, validated by content.Scan
	Body           []byte
}

// RequestNumber returns the number that the effects echo.
func (c *Send) RequestNumber() uint64 { return c.Request }

// Check returns an error if the command is too large to be encoded or decoded. Callers must check
// untrusted input with it before they call Append.
func (c *Send) Check() error {
	const sendBytes, entryBytes, copyBytes = headSizeBytes + 20, 28, 14
	sizeBytes, copies := sendBytes+len(c.Name), 0
	for i := range c.Entries {
		e := &c.Entries[i]
		sizeBytes += entryBytes + len(e.GroupID) + len(e.DeduplicationID)
		copies += len(e.Copies)
		for _, one := range e.Copies {
			if len(one.Queues) > math.MaxUint16 {
				return fmt.Errorf("a message can be sent to at most %d queues", math.MaxUint16)
			}
			sizeBytes += copyBytes + len(one.Queues) + len(one.Properties) + len(one.Body)
			for _, name := range one.Queues {
				sizeBytes += len(name)
			}
		}
	}
	switch {
	case len(c.Entries) > SendEntriesMax:
		return fmt.Errorf("one request can send at most %d messages", SendEntriesMax)
	case copies > SendCopiesMax:
		return fmt.Errorf("one request can send at most %d different copies of its messages", SendCopiesMax)
	case sizeBytes > BytesMax:
		return fmt.Errorf("the copies of the messages take %d bytes together, but the limit is %d", sizeBytes, BytesMax)
	}
	return nil
}

// Append implements Command.
func (c *Send) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSend, c.Ref)).finishEncode()
}

// Decode implements Command. It validates the properties, so later readers can assume that they are
// well formed.
func (c *Send) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSend)
}

func (c *Send) fields(f codec) codec {
	f.flags(&c.Topic)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.uint64(&c.Version)
	listLength(&f, &c.Entries, SendEntriesMax)
	copiesLeft := SendCopiesMax
	for i := range c.Entries {
		e := &c.Entries[i]
		f.fixed(e.MessageID[:])
		f.int64(&e.DelayMillis)
		f.short(&e.GroupID)
		f.short(&e.DeduplicationID)
		const copyBytesMin = 14
		f.expectList(copyBytesMin)
		listLength(&f, &e.Copies, copiesLeft)
		copiesLeft -= len(e.Copies)
		for j := range e.Copies {
			e.Copies[j].fields(&f)
		}
	}
	return f
}

func (c *SendCopy) fields(f *codec) {
	f.shorts(&c.Queues)
	f.uint32(&c.SequenceOffset)
	f.longBytes(&c.Properties)
	f.longBytes(&c.Body)
	if !f.encoding && f.err == nil {
		_, f.err = content.Scan(c.Properties)
	}
}

// listLength handles the 2-byte length of a list whose elements the caller handles. Decoding
// resizes the list and reuses its memory. It clears the elements that it cuts off, because each of
// them could keep another log entry in memory.
func listLength[T any](f *codec, list *[]T, lengthMax int) {
	n := uint16(len(*list))
	f.uint16(&n)
	if f.encoding {
		return
	}
	if f.limit(int(n), lengthMax); f.err != nil {
		n = 0
	}
	clear((*list)[min(int(n), len(*list)):])
	*list = slices.Grow((*list)[:0], int(n))[:n]
}

// expectList fails if the rest of the payload is too short for the list that comes next. Call it
// before listLength for a list that may be long, so that a false length allocates nothing.
func (f *codec) expectList(elementBytesMin int) {
	if f.encoding || len(f.b) < 2 {
		return
	}
	peek := f.fieldReader
	if n := int(peek.readUint16()); peek.err == nil && n*elementBytesMin > len(peek.b) {
		f.err = errTruncated
	}
}

// fixed handles an array of bytes, which has no length prefix.
func (f *codec) fixed(b []byte) {
	if f.encoding {
		f.out = append(f.out, b...)
		return
	}
	copy(b, f.take(len(b)))
}
