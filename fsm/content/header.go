package content

import "encoding/binary"

// AppendWithInteger appends encoded properties to dst, with a 64-bit integer as their last header.
// It replaces any header of that name. The properties must be valid or empty. It allocates only to
// grow dst.
func AppendWithInteger(dst, properties []byte, name string, value int64) []byte {
	r := reader{rest: properties}
	flags, _ := r.flags() // Empty properties have no flags.
	dst = binary.BigEndian.AppendUint16(dst, flags|HasHeaders)
	before := r.rest
	if flags&HasContentType != 0 {
		_, _ = r.short()
	}
	if flags&HasContentEncoding != 0 {
		_, _ = r.short()
	}
	dst, at := beginLong(append(dst, before[:len(before)-len(r.rest)]...))
	if flags&HasHeaders != 0 {
		fields, _ := r.nested(1)
		dst = appendFieldsExcept(dst, fields.rest, name)
	}
	dst = append(append(append(dst, byte(len(name))), name...), typeInt64)
	dst = binary.BigEndian.AppendUint64(dst, uint64(value))
	return append(endLong(dst, at), r.rest...)
}

// appendFieldsExcept appends the encoded fields of a table, except for those with the given name.
func appendFieldsExcept(dst, fields []byte, except string) []byte {
	for r := (reader{rest: fields}); len(r.rest) > 0; {
		field := r.rest
		name, err := r.short()
		if err != nil || r.skipValue(1) != nil {
			break // unreachable for a valid table
		}
		if string(name) != except {
			dst = append(dst, field[:len(field)-len(r.rest)]...)
		}
	}
	return dst
}
