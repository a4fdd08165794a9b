package kafkabatch

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// These errors are wrapped by the errors about a batch. Each has its own error code in Kafka.
var (
	// ErrCorrupt means that the batch's length or checksum is wrong.
	ErrCorrupt = errors.New("the record batch is corrupt")
	// ErrInvalid means that the batch arrived intact, but breaks a rule.
	ErrInvalid = errors.New("the record batch is invalid")
	// ErrTooLarge means that the batch's records exceed RecordsBytesMax.
	ErrTooLarge = errors.New("the records of a batch must not be larger than 16 MiB before compression")
)

const (
	// HeaderBytes is the size of a batch without its records.
	HeaderBytes = 61
	// RecordsBytesMax limits the uncompressed records of a batch that a client produces. Every
	// record therefore fits in an AMQP message.
	RecordsBytesMax = 16 << 20
	// NoTimestamp is the timestamp of a record that has none.
	NoTimestamp = -1
)

// These are the positions of the header's fields. The length covers the bytes from the leader epoch
// on, and the checksum covers those from the attributes on.
const (
	lengthAt        = 8
	leaderEpochAt   = 12
	magicAt         = 16
	crcAt           = 17
	attributesAt    = 21
	lastDeltaAt     = 23
	baseTimestampAt = 27
	maxTimestampAt  = 35
	producerIDAt    = 43
	producerEpochAt = 51
	baseSequenceAt  = 53
	countAt         = 57
)

const magic = 2

// These are the bits of a batch's attributes.
const (
	codecMask         = 0b111
	flagAppendTime    = 1 << 3
	flagTransactional = 1 << 4
	flagControl       = 1 << 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is an encoded record batch. Its methods require at least HeaderBytes.
type Batch []byte

// BaseOffset returns the offset of the first record.
func (b Batch) BaseOffset() int64 { return b.int64At(0) }

// Count returns the number of records.
func (b Batch) Count() int32 { return b.int32At(countAt) }

// Codec returns the compression of the records.
func (b Batch) Codec() Codec { return Codec(b.attributes() & codecMask) }

// MaxTimestamp returns the greatest timestamp of the records, in milliseconds since 1970.
func (b Batch) MaxTimestamp() int64 { return b.int64At(maxTimestampAt) }

// ProducerID returns the ID of an idempotent producer, or a negative number.
func (b Batch) ProducerID() int64 { return b.int64At(producerIDAt) }

// ProducerEpoch returns the epoch of an idempotent producer.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[producerEpochAt:])) }

// BaseSequence returns an idempotent producer's sequence number for the first record.
func (b Batch) BaseSequence() int32 { return b.int32At(baseSequenceAt) }

// Transactional reports whether the batch is part of a transaction.
func (b Batch) Transactional() bool { return b.attributes()&flagTransactional != 0 }

func (b Batch) attributes() uint16   { return binary.BigEndian.Uint16(b[attributesAt:]) }
func (b Batch) int32At(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
func (b Batch) int64At(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
func (b Batch) checksum() uint32     { return crc32.Checksum(b[attributesAt:], castagnoli) }

func (b Batch) setInt32(at int, n int32) { binary.BigEndian.PutUint32(b[at:], uint32(n)) }
func (b Batch) setInt64(at int, n int64) { binary.BigEndian.PutUint64(b[at:], uint64(n)) }
func (b Batch) updateChecksum()          { b.setInt32(crcAt, int32(b.checksum())) }
