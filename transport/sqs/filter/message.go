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
	if m.documents[scope] == nil {
		text := m.Body
		if scope == MessageAttributes {
			text = attributesAsJSON(m.Attributes)
		}
		m.documents[scope] = newDocument(text)
	}
	return m.documents[scope]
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
