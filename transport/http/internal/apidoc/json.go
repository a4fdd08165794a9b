package apidoc

import (
	"bytes"
	"encoding/json"
	"strings"
)

// object is a JSON object whose members keep their order.
type object []member

type member struct {
	name  string
	value any
}

func (o object) with(name string, value any) object { return append(o, member{name, value}) }

// lineBytesMax is the size up to which a value is written on one line. That keeps the file small,
// and its differences readable.
const lineBytesMax = 240

func encodeJSON(v any) []byte { return []byte(formatJSON(v, "") + "\n") }

func formatJSON(v any, indent string) string {
	var parts []string
	switch v := v.(type) {
	case object:
		for _, m := range v {
			parts = append(parts, formatJSON(m.name, "")+": "+formatJSON(m.value, indent+" "))
		}
		return enclose("{", parts, "}", indent)
	case []object:
		for _, element := range v {
			parts = append(parts, formatJSON(element, indent+" "))
		}
		return enclose("[", parts, "]", indent)
	}
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // The other values are strings, numbers, booleans and lists of strings.
	return strings.TrimSpace(b.String())
}

func enclose(start string, parts []string, end, indent string) string {
	if line := strings.Join(parts, ", "); len(line) <= lineBytesMax {
		return start + line + end
	}
	inner := "\n" + indent + " "
	return start + inner + strings.Join(parts, ","+inner) + "\n" + indent + end
}
