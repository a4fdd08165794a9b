package content

import "math/bits"

// Summary holds the properties that a publish needs, extracted without allocating. Its slices alias
// the input.
type Summary struct {
	Priority   uint8
	Expiration []byte // nil when absent
	UserID     []byte // nil when absent
	ReplyTo    []byte // nil when absent
	Type       []byte // nil when absent
	Headers    []byte // the encoded table with its length, nil when absent
	// The remaining fields report whether certain headers are present, whatever their values.
	// Copies is for CC and BCC.
	Copies        bool
	Sequence      bool // any header of a producer sequence
	Deduplication bool // HeaderDeduplication
	History       bool // HeaderMoved or HeaderImported
	SQSSender     bool // HeaderSQSSender
	Due           bool // HeaderRunIn or HeaderRunAt
	Batch         bool // HeaderBatch, or HeaderAfterBatch or one of its options
	Completion    bool // HeaderAfterBatch or one of its options
	Debounce      bool // HeaderDebounceID
	Keys          bool // any header of ClassKey
	Checkpoint    bool // HeaderCheckpoint
}

// These headers record where a message has been. A publisher may not forge them.
const (
	HeaderMoved    = "x-moved"
	HeaderImported = "x-imported"
)

// These headers belong to messages of SQS and SNS.
const (
	// HeaderSQSSender names the user who has sent the message.
	HeaderSQSSender = "x-sqs-sender-id"
	// HeaderSQSCopy is present if other messages may have the same message_id.
	HeaderSQSCopy = "x-sqs-copy"
)

// These headers make a message wait in its queue.
const (
	HeaderRunIn = "x-run-in" // for a number of milliseconds
	HeaderRunAt = "x-run-at" // until a time; see InstantMillis
)

// HeaderDeduplication is the header by which exchanges and queues can deduplicate messages.
const HeaderDeduplication = "x-deduplication-header"

// These headers carry a producer sequence, for exactly-once publishing.
const (
	HeaderProducerID    = "x-producer-id"
	HeaderProducerEpoch = "x-producer-epoch"
	HeaderProducerSeq   = "x-producer-seq"
)

// specialHeaders is a bit set of the header groups that affect a publish.
type specialHeaders uint16

const (
	specialCopies specialHeaders = 1 << iota
	specialSequence
	specialDeduplication
	specialHistory
	specialSQSSender
	specialDue
	specialBatch
	specialCompletion
	specialDebounce
	specialKeys
	specialCheckpoint
)

// classifyHeader returns the group of a header name, or 0. It runs for every header. The compiler
// switches on the length first, which rules out most names.
func classifyHeader(name []byte) specialHeaders {
	switch string(name) {
	case "CC", "BCC":
		return specialCopies
	case HeaderProducerID, HeaderProducerEpoch, HeaderProducerSeq:
		return specialSequence
	case HeaderDeduplication:
		return specialDeduplication
	case HeaderMoved, HeaderImported:
		return specialHistory
	case HeaderSQSSender:
		return specialSQSSender
	case HeaderRunIn, HeaderRunAt:
		return specialDue
	case HeaderBatch:
		return specialBatch
	case HeaderAfterBatch, HeaderBatchTimeout, HeaderBatchAwaitReplay:
		return specialBatch | specialCompletion
	case HeaderDebounceID:
		return specialDebounce
	case HeaderIdempotencyKey, HeaderUniqueKey, HeaderDebounceFor, HeaderDebounceMax:
		return specialKeys
	case HeaderCheckpoint:
		return specialCheckpoint
	}
	return 0
}

// Scan validates encoded properties completely, including nested tables, and summarizes them. It
// does not allocate. It accepts exactly the inputs that DecodeProperties accepts. Errors wrap
// ErrMalformed.
func Scan(b []byte) (s Summary, err error) {
	if err := s.Scan(b); err != nil {
		return Summary{}, err
	}
	return s, nil
}

// Scan is like the function [Scan], but fills in s. After an error, the content of s is undefined.
func (s *Summary) Scan(b []byte) error {
	restBytes, err := s.scanPrefix(b)
	if err == nil && restBytes > 0 {
		return errTrailing
	}
	return err
}

// PropertiesBytes returns the length of the encoded properties that b begins with.
func PropertiesBytes(b []byte) (int, error) {
	var s Summary
	restBytes, err := s.scanPrefix(b)
	return len(b) - restBytes, err
}

func (s *Summary) scanPrefix(b []byte) (restBytes int, err error) {
	*s = Summary{}
	r := reader{rest: b}
	flags, err := r.flags()
	for flags != 0 && err == nil {
		first := uint16(1) << (bits.Len16(flags) - 1)
		flags, err = flags&^first, s.scan(first, &r)
	}
	return len(r.rest), err
}

// scan reads the property of one flag.
func (s *Summary) scan(bit uint16, r *reader) (err error) {
	switch bit {
	case HasHeaders:
		table := r.rest
		var found specialHeaders
		found, err = r.skipFields(1)
		s.Copies, s.Sequence, s.Deduplication = found&specialCopies != 0, found&specialSequence != 0, found&specialDeduplication != 0
		s.History, s.SQSSender = found&specialHistory != 0, found&specialSQSSender != 0
		s.Due, s.Debounce = found&specialDue != 0, found&specialDebounce != 0
		s.Batch, s.Completion = found&specialBatch != 0, found&specialCompletion != 0
		s.Keys, s.Checkpoint = found&specialKeys != 0, found&specialCheckpoint != 0
		s.Headers = table[:len(table)-len(r.rest)]
	case HasDeliveryMode:
		_, err = r.uint8()
	case HasPriority:
		s.Priority, err = r.uint8()
	case HasTimestamp:
		_, err = r.uint64()
	case HasExpiration:
		s.Expiration, err = r.short()
	case HasUserID:
		s.UserID, err = r.short()
	case HasReplyTo:
		s.ReplyTo, err = r.short()
	case HasType:
		s.Type, err = r.short()
	default:
		_, err = r.short()
	}
	return err
}

// ScanTable validates a length-prefixed table, including nested ones. It returns the table, which
// aliases b, and the bytes that follow. It does not allocate. It accepts exactly the inputs that
// DecodeTable accepts.
func ScanTable(b []byte) (table, rest []byte, err error) {
	r := reader{rest: b}
	if err := r.skipTable(1); err != nil {
		return nil, nil, err
	}
	n := len(b) - len(r.rest)
	return b[:n:n], r.rest, nil
}

func (r *reader) skipTable(depth int) error {
	_, err := r.skipFields(depth)
	return err
}

// skipFields validates and skips a table, and returns the groups of special headers in it.
func (r *reader) skipFields(depth int) (found specialHeaders, err error) {
	body, err := r.nested(depth)
	if err != nil {
		return 0, err
	}
	for entries := 0; len(body.rest) > 0; entries++ {
		if entries == EntriesMax {
			return 0, errEntries
		}
		name, err := body.short()
		if err != nil {
			return 0, err
		}
		found |= classifyHeader(name)
		if err := body.skipValue(depth); err != nil {
			return 0, err
		}
	}
	return found, nil
}

func (r *reader) skipArray(depth int) error {
	body, err := r.nested(depth)
	if err != nil {
		return err
	}
	for entries := 0; len(body.rest) > 0; entries++ {
		if entries == EntriesMax {
			return errEntries
		}
		if err := body.skipValue(depth); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) skipValue(depth int) error {
	typ, err := r.uint8()
	if err != nil {
		return err
	}
	switch typ {
	case typeVoid:
		return nil
	case typeString, typeBytes:
		_, err := r.long()
		return err
	case typeTable:
		return r.skipTable(depth + 1)
	case typeArray:
		return r.skipArray(depth + 1)
	}
	size := fixedSize(typ)
	if size == 0 {
		return errType
	}
	_, err = r.take(size)
	return err
}
