package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// DecodeJSON fills the struct that target points to, and returns the names of the parameters that
// the struct does not have.
func (s *Schema) DecodeJSON(b []byte, target any) (ignored []string, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	ignored, err = scanJSON(b, s.root)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(b, target)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		// The original text names Go types, and may quote a number of any length.
		if e.Field == "" {
			return nil, errors.New("the request must be a JSON object")
		}
		return nil, &ParameterError{parameterPath(e.Field), "has the wrong type, or is out of range"}
	}
	return ignored, err
}

// AppendJSON appends the struct that source points to. It replaces the nil slices and maps in that
// struct with empty ones, because SDKs take null for a missing field.
func (s *Schema) AppendJSON(b []byte, source any) []byte {
	s.root.replaceNil(reflect.ValueOf(source).Elem())
	encoded, _ := json.Marshal(source) // Every type of a schema can be encoded.
	if len(b) == 0 {
		return encoded
	}
	return append(b, encoded...)
}

// replaceNil makes every nil slice and map in v empty, unless its field is omitted anyway.
func (s *shape) replaceNil(v reflect.Value) {
	switch s.kind {
	case kindBytes, kindList:
		if v.IsNil() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
	case kindMap:
		if v.IsNil() {
			v.Set(reflect.MakeMap(v.Type()))
		}
	}
	if s.hasNestedNil {
		s.replaceNestedNil(v)
	}
}

func (s *shape) replaceNestedNil(v reflect.Value) {
	switch s.kind {
	case kindStruct:
		for i := range s.fields {
			f := &s.fields[i]
			value := v.FieldByIndex(f.index)
			if !f.omitted(value) {
				f.replaceNil(value)
			}
		}
	case kindPointer:
		if !v.IsNil() {
			s.elem.replaceNil(v.Elem())
		}
	case kindList:
		for i := range v.Len() {
			s.elem.replaceNil(v.Index(i))
		}
	case kindMap:
		for _, key := range v.MapKeys() {
			value := reflect.New(v.Type().Elem()).Elem() // A map's own values cannot be changed.
			value.Set(v.MapIndex(key))
			s.elem.replaceNil(value)
			v.SetMapIndex(key, value)
		}
	}
}

var errNotUnicode = errors.New("the request has text that is not valid Unicode")

// scanJSON returns the names that json.Unmarshal will ignore. It also rejects what json.Unmarshal
// would accept: more than ValuesMax values, and invalid Unicode, which it would replace silently.
// Syntax errors are left to json.Unmarshal.
func scanJSON(b []byte, root *shape) (ignored []string, err error) {
	if !utf8.Valid(b) {
		return nil, errNotUnicode
	}
	// A nil shape stands for a value that the schema does not describe.
	open := make([]*shape, 0, 8) // the objects and arrays around the current position
	next := root                 // the shape of the next value
	var text []byte              // the last string
	for i, values := 0, 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			text, err = rawString(b[i+1:])
			i += len(text) + 1
		case ':':
			if len(open) == 0 {
				continue
			}
			object := open[len(open)-1]
			next = object.member(text)
			if next == nil && object != nil {
				ignored = appendIgnored(ignored, text)
			}
		case '}', ']':
			open = open[:max(len(open)-1, 0)]
		case '{', '[':
			for next != nil && next.kind == kindPointer {
				next = next.elem
			}
			open = append(open, next)
			fallthrough
		case ',':
			if values++; values > ValuesMax {
				return nil, errTooManyValues()
			}
			if next = nil; len(open) > 0 && open[len(open)-1] != nil {
				next = open[len(open)-1].elem
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return ignored, nil
}

// rawString returns b up to the quote that ends a JSON string, without resolving escapes.
func rawString(b []byte) ([]byte, error) {
	quote := -1
	for i := 0; i < len(b); i += 2 {
		if quote < i {
			n := bytes.IndexByte(b[i:], '"')
			if n < 0 {
				break
			}
			quote = i + n
		}
		n := bytes.IndexByte(b[i:quote], '\\')
		if n < 0 {
			return b[:quote], nil
		}
		i += n
		if first := escapedRune(b[i:]); utf16.IsSurrogate(first) {
			if i += len(`\uD800`); utf16.DecodeRune(first, escapedRune(b[i:])) == utf8.RuneError {
				return nil, errNotUnicode
			}
		}
	}
	return b, nil
}

// escapedRune returns the value of the escape \uXXXX at the start of b, or 0 if there is none.
func escapedRune(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0
	}
	r, _ := strconv.ParseUint(string(b[2:6]), 16, 16)
	return rune(r)
}

// member returns the shape of the value that has the given name in a JSON object, or nil if the
// schema does not describe it.
func (s *shape) member(name []byte) *shape {
	if s == nil {
		return nil
	}
	for i := range s.fields {
		if strings.EqualFold(string(name), s.fields[i].name) { // json.Unmarshal ignores case too.
			return s.fields[i].shape
		}
	}
	return s.elem
}

// parameterPath removes the names of embedded Go types from the path of a field. They are
// unexported, and precede the name of a parameter.
func parameterPath(field string) string {
	names := strings.Split(field, ".")
	last := len(names) - 1
	parents := slices.DeleteFunc(slices.Clone(names[:last]), func(name string) bool { return name == "" || name[0] >= 'a' })
	return strings.Join(append(parents, names[last]), ".")
}
