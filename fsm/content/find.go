package content

import "encoding/binary"

// Value is a still encoded field value that Find has located. The zero Value stands for a missing
// field.
type Value struct {
	typ byte
	b   []byte // aliases the table; excludes a string's length prefix
}

// Find returns the first field with the given name, without decoding the others and without
// allocating. The table must include its length prefix and must have been validated by Scan or
// ScanTable.
func Find(table []byte, name string) (v Value, ok bool) {
	r := reader{rest: table}
	body, err := r.nested(1)
	for err == nil && len(body.rest) > 0 {
		var fieldName []byte
		if fieldName, err = body.short(); err != nil {
			break
		}
		field := body.rest
		if err = body.skipValue(1); err == nil && string(fieldName) == name {
			return valueOf(field[:len(field)-len(body.rest)]), true
		}
	}
	return Value{}, false
}

func valueOf(field []byte) Value {
	v := Value{typ: field[0], b: field[1:]}
	if v.typ == typeString || v.typ == typeBytes {
		v.b = v.b[4:]
	}
	return v
}

// Text returns the value of a string. It also accepts a byte array, which some clients send for
// strings.
func (v Value) Text() (text []byte, ok bool) {
	if v.typ == typeString || v.typ == typeBytes {
		return v.b, true
	}
	return nil, false
}

// Integer returns the value of an integer of any type. ok is false for other types, and if the
// value does not fit in an int64.
func (v Value) Integer() (n int64, ok bool) {
	switch v.typ {
	case typeInt8:
		return int64(int8(v.b[0])), true
	case typeUint8:
		return int64(v.b[0]), true
	case typeInt16:
		return int64(int16(binary.BigEndian.Uint16(v.b))), true
	case typeUint16:
		return int64(binary.BigEndian.Uint16(v.b)), true
	case typeInt32:
		return int64(int32(binary.BigEndian.Uint32(v.b))), true
	case typeUint32:
		return int64(binary.BigEndian.Uint32(v.b)), true
	case typeInt64:
		return int64(binary.BigEndian.Uint64(v.b)), true
	case typeUint64:
		n := binary.BigEndian.Uint64(v.b)
		return int64(n), n <= 1<<63-1
	}
	return 0, false
}

// Timestamp returns the value of a timestamp.
func (v Value) Timestamp() (t Timestamp, ok bool) {
	if v.typ != typeTimestamp {
		return 0, false
	}
	return Timestamp(binary.BigEndian.Uint64(v.b)), true
}

// FirstTable returns the first element of an array if that is a table. The result is in the form
// that Find accepts.
func (v Value) FirstTable() (table []byte, ok bool) {
	if v.typ != typeArray || len(v.b) <= 4 || v.b[4] != typeTable {
		return nil, false
	}
	return v.b[5:], true
}

// Decode returns the value in the form that a Table uses.
func (v Value) Decode() any {
	r := reader{rest: v.b}
	var decoded any
	var err error // always nil, because the table was validated
	switch v.typ {
	case 0, typeVoid:
		return nil
	case typeString:
		return string(v.b)
	case typeBytes:
		return append([]byte{}, v.b...)
	case typeTable:
		decoded, err = asValue(r.table(1))
	case typeArray:
		decoded, err = asValue(r.array(1))
	default:
		decoded, err = r.fixed(v.typ)
	}
	if err != nil {
		return nil
	}
	return decoded
}

// AppendWithoutSequence appends encoded properties to dst, without the headers for exactly-once
// publishing (HeaderProducerID, HeaderProducerEpoch and HeaderProducerSeq). The properties must be
// valid and must have headers. It allocates only to grow dst.
func AppendWithoutSequence(dst, properties []byte) []byte {
	return appendWithout(dst, properties, specialSequence)
}

// AppendWithoutKeys is like AppendWithoutSequence for the headers of ClassKey.
func AppendWithoutKeys(dst, properties []byte) []byte {
	return appendWithout(dst, properties, specialKeys)
}

// AppendWithoutCheckpoint is like AppendWithoutSequence for HeaderCheckpoint.
func AppendWithoutCheckpoint(dst, properties []byte) []byte {
	return appendWithout(dst, properties, specialCheckpoint)
}

func appendWithout(dst, properties []byte, removed specialHeaders) []byte {
	r := reader{rest: properties}
	flags, err := r.flags()
	// Skip the properties that precede the headers.
	for _, bit := range [...]uint16{HasContentType, HasContentEncoding} {
		if err == nil && flags&bit != 0 {
			_, err = r.short()
		}
	}
	start := len(dst)
	dst = append(dst, properties[:len(properties)-len(r.rest)]...)
	body, err := r.nested(1)
	dst, at := beginLong(dst)
	for err == nil && len(body.rest) > 0 {
		field := body.rest
		var name []byte
		if name, err = body.short(); err == nil {
			err = body.skipValue(1)
		}
		if classifyHeader(name)&removed == 0 {
			dst = append(dst, field[:len(field)-len(body.rest)]...)
		}
	}
	if err != nil {
		return append(dst[:start], properties...) // unreachable for valid properties
	}
	return append(endLong(dst, at), r.rest...)
}
