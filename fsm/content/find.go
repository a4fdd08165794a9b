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
	for fields := fieldsOf(table); ; {
		valueAt, end := fieldBounds(fields)
		if end == 0 {
			return Value{}, false
		}
		if string(fields[1:valueAt]) == name {
			return valueOf(fields[valueAt:end]), true
		}
		fields = fields[end:]
	}
}

// FindSequence is like Find for HeaderProducerID, HeaderProducerEpoch and HeaderProducerSeq, but
// reads the table only once.
func FindSequence(table []byte) (id, epoch, number Value) {
	for fields := fieldsOf(table); ; {
		valueAt, end := fieldBounds(fields)
		if end == 0 {
			return id, epoch, number
		}
		switch name := fields[1:valueAt]; {
		case string(name) == HeaderProducerID && !id.Exists():
			id = valueOf(fields[valueAt:end])
		case string(name) == HeaderProducerEpoch && !epoch.Exists():
			epoch = valueOf(fields[valueAt:end])
		case string(name) == HeaderProducerSeq && !number.Exists():
			number = valueOf(fields[valueAt:end])
		}
		fields = fields[end:]
	}
}

// fieldsOf returns the fields of a table, or nil if the table is missing or truncated.
func fieldsOf(table []byte) []byte {
	r := reader{rest: table}
	fields, _ := r.long()
	return fields
}

// fieldBounds returns the offsets of the first field's type byte and of that field's end. end is 0
// if there is no complete field. It is faster than reader.skipValue, because it validates neither
// types nor nested values.
func fieldBounds(fields []byte) (valueAt, end int) {
	if len(fields) == 0 || 1+int(fields[0]) >= len(fields) {
		return 0, 0
	}
	valueAt = 1 + int(fields[0])
	typ, payload := fields[valueAt], fields[valueAt+1:]
	size := uint64(fixedSize(typ))
	switch typ {
	case typeString, typeBytes, typeTable, typeArray:
		if len(payload) < 4 {
			return 0, 0
		}
		size = 4 + uint64(binary.BigEndian.Uint32(payload))
	}
	if size > uint64(len(payload)) {
		return 0, 0
	}
	return valueAt, valueAt + 1 + int(size)
}

func valueOf(field []byte) Value {
	v := Value{typ: field[0], b: field[1:]}
	if v.typ == typeString || v.typ == typeBytes {
		v.b = v.b[4:]
	}
	return v
}

// Exists reports whether the field was found. A void field exists.
func (v Value) Exists() bool { return v.typ != 0 }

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
	head := properties[:len(properties)-len(r.rest)]
	fields, err := r.long()
	if err != nil {
		return append(dst, properties...) // unreachable for valid properties
	}
	dst, at := beginLong(append(dst, head...))
	for {
		valueAt, end := fieldBounds(fields)
		if end == 0 {
			break
		}
		if classifyHeader(fields[1:valueAt])&removed == 0 {
			dst = append(dst, fields[:end]...)
		}
		fields = fields[end:]
	}
	return append(endLong(dst, at), r.rest...)
}
