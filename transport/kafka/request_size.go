package kafka

import (
	"encoding/binary"
	"reflect"
)

// scanner walks over an encoded request without allocating. After a failure, it has no more input.
type scanner struct {
	rest     []byte
	flexible bool
	failed   bool
}

func (s *scanner) take(n int) []byte {
	if n < 0 || n > len(s.rest) {
		s.rest, s.failed = nil, true
		return nil
	}
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

func (s *scanner) uvarint() int {
	v, n := binary.Uvarint(s.rest)
	if n <= 0 || n > binary.MaxVarintLen32 || v > 1<<31-1 {
		s.take(-1)
		return 0
	}
	s.take(n)
	return int(v)
}

// length reads the length of a string (width 2), or of bytes or an array (width 4). Null is 0.
func (s *scanner) length(width int) int {
	if s.flexible {
		return max(s.uvarint()-1, 0)
	}
	switch b := s.take(width); len(b) {
	case 2:
		return max(int(int16(binary.BigEndian.Uint16(b))), 0)
	case 4:
		return max(int(int32(binary.BigEndian.Uint32(b))), 0)
	}
	return 0
}

func (s *scanner) skipTags() {
	if !s.flexible {
		return
	}
	for n := s.uvarint(); n > 0 && !s.failed; n-- {
		s.uvarint()
		s.take(s.uvarint())
	}
}

// batchBytes returns the total size of the record batches in the body of a Produce request, or 0 if
// the body is malformed. Decoding does not copy them.
func batchBytes(s scanner, version int16) (total int) {
	if version >= 3 {
		s.take(s.length(2)) // transactional ID
	}
	s.take(2 + 4) // acks and timeout
	for topics := s.length(4); topics > 0 && !s.failed; topics-- {
		if version >= 13 {
			s.take(16) // topic ID
		} else {
			s.take(s.length(2))
		}
		for partitions := s.length(4); partitions > 0 && !s.failed; partitions-- {
			s.take(4)
			total += len(s.take(s.length(4)))
			s.skipTags()
		}
		s.skipTags()
	}
	if s.failed {
		return 0
	}
	return total
}

// decodedBytes estimates the memory of a decoded request, without the buffer that it points into.
func decodedBytes(request any) int { return referencedBytes(reflect.ValueOf(request)) }

func referencedBytes(v reflect.Value) (total int) {
	const mapBytes, mapEntryBytes = 320, 64
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Pointer:
		if !v.IsNil() {
			return int(v.Type().Elem().Size()) + referencedBytes(v.Elem())
		}
	case reflect.Map:
		if !v.IsNil() {
			return mapBytes + v.Len()*mapEntryBytes
		}
	case reflect.Struct:
		for i := range v.NumField() {
			total += referencedBytes(v.Field(i))
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return 0
		}
		total = v.Cap() * int(v.Type().Elem().Size())
		for i := range v.Len() {
			total += referencedBytes(v.Index(i))
		}
	}
	return total
}
