package filter

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// Attribute is a message attribute. Policies ignore those whose type is Binary.
type Attribute struct{ Name, Type, Value string }

// Message is a published message, as policies see it.
type Message struct {
	Attributes []Attribute
	Body       string

	documents [2]*document // by Scope; each is built when a policy first needs it
	steps     int          // work that policies have done on this message
}

func (m *Message) document(scope Scope) *document {
	switch {
	case m.documents[scope] != nil:
	case scope == MessageAttributes:
		m.documents[scope] = attributesDocument(m.Attributes)
	default:
		m.documents[scope] = newDocument(m.Body)
	}
	return m.documents[scope]
}

func attributesDocument(attributes []Attribute) *document {
	d := newDocument(attributesAsJSON(attributes))
	bare := map[string]string{}
	for _, a := range attributes {
		if a.isBareElement() {
			bare[a.Name] = a.Value
		}
	}
	if len(bare) == 0 {
		return d
	}
	d.texts = make(map[int32]string, len(bare))
	for name := int32(1); name < int32(len(d.nodes)); name = d.nodes[name+1].next {
		if text, found := bare[decodeString(d.source(name))]; found {
			d.texts[name+1] = text
		}
	}
	return d
}

// isBareElement reports whether a String.Array is one JSON value without brackets, such as 7. Its
// publisher may have meant either the number 7 or the text "7".
func (a Attribute) isBareElement() bool {
	if a.Type != "String.Array" || !json.Valid([]byte(a.Value)) {
		return false
	}
	first := strings.TrimSpace(a.Value)[0]
	return first != '[' && first != '{'
}

// attributesAsJSON returns an object with a member for each attribute, so that both scopes are
// matched in the same way.
func attributesAsJSON(attributes []Attribute) string {
	object := make(map[string]any, len(attributes))
	for _, a := range attributes {
		object[a.Name] = a.jsonValue()
	}
	text, _ := json.Marshal(object) // jsonValue returns only values that can be encoded.
	return string(text)
}

func (a Attribute) jsonValue() any {
	switch base, suffix, _ := strings.Cut(a.Type, "."); {
	case base == "Binary":
		return []any{} // An empty array has no value that a condition could see.
	case a.isBareElement():
		return json.RawMessage(a.Value)
	case suffix == "Array" && strings.HasPrefix(strings.TrimSpace(a.Value), "["):
		// The array must also be valid at the depth that it has inside the object.
		if json.Valid([]byte(a.Value)) && json.Valid([]byte("["+a.Value+"]")) {
			return json.RawMessage(a.Value)
		}
	case base == "Number":
		if n, err := strconv.ParseFloat(a.Value, 64); err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
			return n
		}
	}
	return a.Value
}
