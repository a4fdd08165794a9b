package content

import "math/bits"

// Summary is what publishing needs of the properties, found without allocating. Slices alias the input.
type Summary struct {
	Priority      uint8
	Expiration    []byte // nil when absent
	UserID        []byte // nil when absent
	ReplyTo       []byte // nil when absent
	Headers       []byte // the encoded table with its length, nil when absent
	Copies        bool   // the headers have CC or BCC, whatever their value
	Sequence      bool   // the headers have one of those that number a producer's messages, whatever its value
	Deduplication bool   // the headers have x-deduplication-header, whatever its value
	History       bool   // the headers have HeaderMoved or HeaderImported, whatever their value
}

// Headers that record where a message has been. A publisher may not forge them.
const (
	HeaderMoved    = "x-moved"
	HeaderImported = "x-imported"
)

// HeaderDeduplication is the header whose text exchanges and queues may deduplicate by.
const HeaderDeduplication = "x-deduplication-header"

// Headers that number a producer's messages.
const (
	HeaderProducerID    = "x-producer-id"
	HeaderProducerEpoch = "x-producer-epoch"
	HeaderProducerSeq   = "x-producer-seq"
)

// marks are the fields of a table that publishing looks for.
type marks uint8

const (
	marksCopies marks = 1 << iota
	marksSequence
	marksDeduplication
	marksHistory
)

// marksOf is on the way of every header: the compiler makes a search by length of it, which most names end at.
func marksOf(name []byte) marks {
	switch string(name) {
	case "CC", "BCC":
		return marksCopies
	case HeaderProducerID, HeaderProducerEpoch, HeaderProducerSeq:
		return marksSequence
	case HeaderDeduplication:
		return marksDeduplication
	case HeaderMoved, HeaderImported:
		return marksHistory
	}
	return 0
}

// Scan validates encoded properties wholly, nested tables included, and summarises them. It does not allocate. It accepts
// exactly what DecodeProperties accepts. Errors wrap ErrMalformed.
func Scan(b []byte) (s Summary, err error) {
	if err := s.Scan(b); err != nil {
		return Summary{}, err
	}
	return s, nil
}

// Scan is [Scan] in place. After an error s means nothing.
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

// scan takes in the property of one flag.
func (s *Summary) scan(bit uint16, r *reader) (err error) {
	switch bit {
	case HasHeaders:
		table := r.rest
		var found marks
		found, err = r.skipFields(1)
		s.Copies, s.Sequence, s.Deduplication = found&marksCopies != 0, found&marksSequence != 0, found&marksDeduplication != 0
		s.History = found&marksHistory != 0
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
	default:
		_, err = r.short()
	}
	return err
}

// ScanTable validates a table with its leading length, nested ones included, and returns it (aliasing b) with the bytes that
// follow. It does not allocate. It accepts exactly what DecodeTable accepts.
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

// skipFields reports what the table has of what publishing looks for.
func (r *reader) skipFields(depth int) (found marks, err error) {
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
		found |= marksOf(name)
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
