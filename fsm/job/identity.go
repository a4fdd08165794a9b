package job

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// NameBytesMax is the length at which an ID, a type or a key is cut. AMQP's properties are never
// longer, but a header can be.
const NameBytesMax = 255

// Identity holds the IDs by which a job can be found, and its type. A field is empty if the job
// does not have it.
type Identity struct {
	MessageID, CorrelationID []byte
	TaskID                   []byte // Celery's
	// SQSID is the MessageId that SQS clients see unless they see MessageID. A job has it once an
	// SQS client has received it.
	SQSID []byte
	Type  []byte // the type property, or else the name of the Celery task

	headers     []byte  // of the message that Scan has read, or nil
	storedTrace TraceID // the one in an event's encoding; see Trace
}

// Scan fills in a zero Identity from a message's properties, except for SQSID. The fields alias
// properties. It runs for every ack, where returning the struct would cost as much as the scan.
func (id *Identity) Scan(properties []byte) {
	var found content.Identity
	found.Scan(properties)
	id.MessageID, id.CorrelationID, id.Type = found.MessageID, found.CorrelationID, found.Type
	if found.Headers == nil {
		return
	}
	id.headers = found.Headers
	task := headerText(found.Headers, "task")
	if len(task) == 0 {
		return
	}
	id.TaskID = headerText(found.Headers, "id")
	if len(id.Type) == 0 && len(id.TaskID) > 0 {
		id.Type = task
	}
}

func headerText(headers []byte, name string) []byte {
	value, _ := content.Find(headers, name)
	text, _ := value.Text()
	return CutName(text)
}

// CutName cuts a text to NameBytesMax.
func CutName(text []byte) []byte { return text[:min(len(text), NameBytesMax)] }

// IDs returns the four IDs, of which any may be empty or equal to another.
func (id *Identity) IDs() [4][]byte {
	return [...][]byte{id.MessageID, id.CorrelationID, id.TaskID, id.SQSID}
}

// Has reports whether one of the IDs is text, which must not be empty.
func (id *Identity) Has(text string) bool {
	for _, own := range id.IDs() {
		if string(own) == text {
			return true
		}
	}
	return false
}

// UUID is the binary form of an SQS MessageId.
type UUID [16]byte

// SQSIDOf derives an ID from the place of a message in the log, so that every node finds the same
// one. A rebuilt or restored cluster reuses log positions, and workers remember IDs in order to
// skip duplicates. The hash therefore includes the time. withTime is false if version 0.4 may
// already have returned the message's ID, so that the ID does not change.
func SQSIDOf(origin store.ID, sentMillis int64, withTime bool) UUID {
	var buffer [8 + 4 + 8]byte
	place := binary.BigEndian.AppendUint64(buffer[:0], origin.Index)
	place = binary.BigEndian.AppendUint32(place, origin.Ordinal)
	if withTime {
		place = binary.BigEndian.AppendUint64(place, uint64(sentMillis))
	}
	sum := sha256.Sum256(place)
	return UUID(sum[:len(UUID{})]).AsVersion4()
}

// AsVersion4 sets the bits that mark a random UUID.
func (id UUID) AsVersion4() UUID {
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// AppendTo appends the usual text form of a UUID.
func (id UUID) AppendTo(text []byte) []byte {
	text = hex.AppendEncode(text, id[:4])
	for _, group := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return text
}
