package http

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// object is a JSON object whose fields keep their order. Resources are encoded as objects, not
// structs, so that the sort and columns parameters can address fields by path, and so that a list
// of 50,000 queues is encoded without reflection. objectOf converts the structs of package schema.
type object []field

type field struct {
	name string
	// value is a string, bool, int, int64, uint64, float64, nil, object or []object. Any other type
	// is encoded with encoding/json.
	value any
}

// get returns the value at a dotted path, such as "message_stats.publish".
func (o object) get(path string) (any, bool) {
	name, rest, nested := strings.Cut(path, ".")
	for i := range o {
		if o[i].name != name {
			continue
		}
		if !nested {
			return o[i].value, true
		}
		inner, ok := o[i].value.(object)
		if !ok {
			return nil, false
		}
		return inner.get(rest)
	}
	return nil, false
}

// pick returns the fields at the given paths, in the order that they have in o.
func (o object) pick(paths []string) object {
	picked := object{}
	for _, f := range o {
		var below []string
		whole := false
		for _, path := range paths {
			name, rest, nested := strings.Cut(path, ".")
			if name != f.name {
				continue
			}
			if nested {
				below = append(below, rest)
			} else {
				whole = true
			}
		}
		switch inner, isObject := f.value.(object); {
		case whole:
			picked = append(picked, f)
		case len(below) > 0 && isObject:
			if inner = inner.pick(below); len(inner) > 0 {
				picked = append(picked, field{f.name, inner})
			}
		}
	}
	return picked
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) { return o.appendJSON(nil), nil }

func (o object) appendJSON(b []byte) []byte {
	b = append(b, '{')
	for i := range o {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, o[i].name)
		b = append(b, ':')
		b = appendJSON(b, o[i].value)
	}
	return append(b, '}')
}

func appendJSON(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(b, "null"...)
	case string:
		return appendString(b, v)
	case bool:
		return strconv.AppendBool(b, v)
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case int64:
		return strconv.AppendInt(b, v, 10)
	case uint64:
		return strconv.AppendUint(b, v, 10)
	case float64:
		return appendFloat(b, v)
	case object:
		return v.appendJSON(b)
	case []object:
		b = append(b, '[')
		for i := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = v[i].appendJSON(b)
		}
		return append(b, ']')
	}
	encoded, err := json.Marshal(v)
	if err != nil { // JSON cannot represent the value.
		return append(b, "null"...)
	}
	return append(b, encoded...)
}

// appendFloat writes whole numbers with a decimal point, such as 0.0, because some clients would
// otherwise parse them as integers.
func appendFloat(b []byte, v float64) []byte {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return append(b, "0.0"...)
	}
	if v == math.Trunc(v) && math.Abs(v) < 1e15 {
		return strconv.AppendFloat(b, v, 'f', 1, 64)
	}
	return strconv.AppendFloat(b, v, 'g', -1, 64)
}

func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < 0x20 || c >= 0x7f || c == '"' || c == '\\' {
			encoded, _ := json.Marshal(s) // Encoding a string cannot fail.
			return append(b, encoded...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}
