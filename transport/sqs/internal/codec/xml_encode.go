package codec

import (
	"encoding/base64"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// AppendXML appends the fields of the struct that source points to, as XML elements.
func (s *Schema) AppendXML(b []byte, source any) []byte {
	return s.appendXMLContent(b, s.root, reflect.ValueOf(source).Elem())
}

func (s *Schema) appendXMLContent(b []byte, sh *shape, v reflect.Value) []byte {
	switch sh.kind {
	case kindString:
		return AppendXMLText(b, v.String())
	case kindBytes:
		return base64.StdEncoding.AppendEncode(b, v.Bytes())
	case kindBool:
		return strconv.AppendBool(b, v.Bool())
	case kindInt:
		return strconv.AppendInt(b, v.Int(), 10)
	case kindPointer:
		return s.appendXMLContent(b, sh.elem, v.Elem())
	}
	for i := range sh.fields {
		f := &sh.fields[i]
		if value := v.FieldByIndex(f.index); !f.omitted(value) {
			b = s.appendXMLField(b, f, value)
		}
	}
	return b
}

func (s *Schema) appendXMLField(b []byte, f *field, v reflect.Value) []byte {
	switch {
	case f.kind != kindList && f.kind != kindMap:
		return s.appendXMLElement(b, f.queryName, f.shape, v)
	case s.layout == Flattened:
		return s.appendXMLItems(b, f.queryName, f, v)
	case f.kind == kindList:
		return closeTag(s.appendXMLItems(openTag(b, f.queryName), "member", f, v), f.queryName)
	}
	return closeTag(s.appendXMLItems(openTag(b, f.queryName), "entry", f, v), f.queryName)
}

// appendXMLItems appends one element with the given name for each item of a list or map.
func (s *Schema) appendXMLItems(b []byte, name string, f *field, v reflect.Value) []byte {
	if f.kind == kindList {
		for i := range v.Len() {
			b = s.appendXMLElement(b, name, f.elem, v.Index(i))
		}
		return b
	}
	keys := v.MapKeys()
	slices.SortFunc(keys, func(x, y reflect.Value) int { return strings.Compare(x.String(), y.String()) })
	for _, key := range keys {
		b = closeTag(AppendXMLText(openTag(openTag(b, name), f.keyName), key.String()), f.keyName)
		b = closeTag(s.appendXMLElement(b, f.valueName, f.elem, v.MapIndex(key)), name)
	}
	return b
}

func (s *Schema) appendXMLElement(b []byte, name string, sh *shape, v reflect.Value) []byte {
	return closeTag(s.appendXMLContent(openTag(b, name), sh, v), name)
}

func openTag(b []byte, name string) []byte  { return append(append(append(b, '<'), name...), '>') }
func closeTag(b []byte, name string) []byte { return append(append(append(b, "</"...), name...), '>') }

// AppendXMLText appends text as XML character data. A character that XML cannot represent becomes
// U+FFFD. A carriage return is escaped, because parsers would turn it into a line feed.
func AppendXMLText(b []byte, text string) []byte {
	copied := 0
	for i := 0; i < len(text); {
		r, size := rune(text[i]), 1
		if r >= utf8.RuneSelf {
			r, size = utf8.DecodeRuneInString(text[i:])
		}
		if replacement := xmlReplacement(r); replacement != "" {
			b = append(append(b, text[copied:i]...), replacement...)
			copied = i + size
		}
		i += size
	}
	return append(b, text[copied:]...)
}

func xmlReplacement(r rune) string {
	switch {
	case r == '<':
		return "&lt;"
	case r == '>':
		return "&gt;"
	case r == '&':
		return "&amp;"
	case r == '\r':
		return "&#xD;"
	case r < ' ' && r != '\t' && r != '\n', r >= utf8.RuneError && r <= 0xFFFF:
		return string(utf8.RuneError)
	}
	return ""
}
