package store

import "encoding/binary"

// All flags of an entry are in use, so further fields are tagged. An entry that has any begins with
// fieldsMark in place of its flags, which is an otherwise invalid combination of them. The fields
// and the real flags follow:
//
//	fields = fieldsMark (byte) | field..., at least 1, by ascending tag | 0
//	field  = tag | length | value
//
// A field is written only if it is set, so pages in data files stay valid when a tag is added. An
// unknown tag is an error, because a replica that dropped the field would diverge.
const fieldsMark = flagHeld | flagDelayed

// These are the tags of an entry's fields. They must never change.
const (
	fieldEnd       = 0
	fieldPostponed = 1 // Delay.Postponed (byte)
	fieldLink      = 2 // the Link (varint)
	fieldFirstNote = 3 // this and the following tags: each Note (varint)
)

// appendFields appends the tagged fields of an entry, or nothing if it has none.
func (f *Frozen) appendFields(b []byte, e Entry, r *entryRecord) []byte {
	start := len(b)
	b = append(b, fieldsMark)
	if r.state == stateDelayed {
		if postponed := f.delays.at(r.hold).Postponed; postponed != 0 {
			b = appendField(b, fieldPostponed, postponed)
		}
	}
	b = appendNumberField(b, fieldLink, uint64(f.links.at(e)))
	for note := range noteCount {
		b = appendNumberField(b, fieldFirstNote+uint64(note), uint64(f.notes[note].at(e)))
	}
	if len(b) == start+1 {
		return b[:start]
	}
	return append(b, fieldEnd)
}

func appendField(b []byte, tag uint64, value ...byte) []byte {
	b = binary.AppendUvarint(b, tag)
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(b, value...)
}

// appendNumberField appends a field with one number, or nothing if the number is 0.
func appendNumberField(b []byte, tag, n uint64) []byte {
	if n == 0 {
		return b
	}
	var buffer [binary.MaxVarintLen64]byte
	return appendField(b, tag, binary.AppendUvarint(buffer[:0], n)...)
}

// readFields reads the fields that follow a fieldsMark.
func (x *decodedEntry) readFields(in *sectionReader) {
	for previous := uint64(fieldEnd); in.err == nil; {
		tag := in.uvarint()
		if tag == fieldEnd && previous != fieldEnd {
			return
		}
		if tag <= previous {
			in.fail(corruptf("the fields of an entry are out of order"))
			return
		}
		x.readField(in, tag, in.uvarint())
		previous = tag
	}
}

func (x *decodedEntry) readField(in *sectionReader, tag, length uint64) {
	switch {
	case tag == fieldPostponed && length == 1:
		x.delay.Postponed = in.byte()
		if x.delay.Postponed == 0 {
			in.fail(corruptf("an entry is postponed without a cause"))
		}
	case tag == fieldLink:
		x.link = Link(readNumberField(in, length, "link"))
	case tag >= fieldFirstNote && tag < fieldFirstNote+uint64(noteCount):
		x.notes[tag-fieldFirstNote] = int64(readNumberField(in, length, "note"))
	default:
		in.fail(corruptf("an entry has the unknown field %d of %d bytes", tag, length))
	}
}

// readNumberField reads the value of a field that appendNumberField wrote.
func readNumberField(in *sectionReader, length uint64, name string) uint64 {
	var buffer [binary.MaxVarintLen64]byte
	n := in.uvarint()
	if n == 0 || length != uint64(binary.PutUvarint(buffer[:], n)) {
		in.fail(corruptf("an entry has an invalid %s", name))
	}
	return n
}
