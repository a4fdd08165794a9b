package filter

import (
	"errors"
	"strings"
)

// These constants limit the work that all policies together may do on one message. A step takes
// roughly 20 ns. Without the limit, 200 policies with 150 values each could spend minutes on one
// message that has a long array.
const (
	stepsMax     = 20_000_000
	bytesPerStep = 16
)

// ErrTooMuchWork is the error of Match once the policies have used up a message's limit.
var ErrTooMuchWork = errors.New("the message has too many values to compare with the filter policies of the topic")

// Match reports whether a message passes the policy. As in SNS, a message without attributes, or
// whose body is not a JSON object with at least one member, passes no policy of that scope.
func (p *Policy) Match(m *Message) (bool, error) {
	if p == nil {
		return true, nil
	}
	d := m.document(p.scope)
	if len(d.nodes) <= 1 {
		return false, nil
	}
	for _, a := range p.alternatives {
		matched := (&search{document: d, keys: a.keys, steps: &m.steps}).matches()
		if m.steps > stepsMax {
			return false, ErrTooMuchWork
		}
		if matched {
			return true, nil
		}
	}
	return false, nil
}

// keySet is a set of indexes into search.keys.
type keySet uint64

// search compares one alternative with a document.
type search struct {
	*document
	keys     []*key
	steps    *int
	anyValue bool // every value counts as a match, so that the search finds whether a key exists
}

func (s *search) matches() bool {
	var wanted keySet
	s.anyValue = true
	for i, k := range s.keys {
		if !k.orAbsent || s.object(0, 0, 1<<i) != 0 {
			wanted |= 1 << i
		}
	}
	s.anyValue = false
	return wanted == 0 || s.object(0, 0, wanted) == wanted
}

// object returns those of the wanted keys that the members of an object satisfy. The first offset
// bytes of their paths lead to the object. A name with dots in it stands for several levels.
func (s *search) object(at int32, offset int, wanted keySet) (found keySet) {
	for i := at + 1; i < s.nodes[at].next && found != wanted && *s.steps <= stepsMax; i = s.nodes[i+1].next {
		name := decodeString(s.read(i))
		var ending, deeper keySet
		for j, k := range s.keys {
			if wanted&^found&(1<<j) == 0 {
				continue
			}
			if rest, ok := strings.CutPrefix(k.path[offset:], name); ok && rest == "" {
				ending |= 1 << j
			} else if ok && rest[0] == '.' {
				deeper |= 1 << j
			}
		}
		if ending != 0 {
			found |= s.values(i+1, ending)
		}
		if deeper != 0 {
			found |= s.nested(i+1, offset+len(name)+1, deeper)
		}
	}
	return found
}

// nested is like object for a node of any kind. In an array, one element must satisfy all the keys,
// so that fields of different records are never combined.
func (s *search) nested(at int32, offset int, wanted keySet) keySet {
	*s.steps++
	switch s.kind(at) {
	case '{':
		return s.object(at, offset, wanted)
	case '[':
		for i := at + 1; i < s.nodes[at].next && *s.steps <= stepsMax; i = s.nodes[i].next {
			if s.nested(i, offset, wanted) == wanted {
				return wanted
			}
		}
	}
	return 0
}

// values returns those of the wanted keys that a value, or any element of an array, satisfies.
func (s *search) values(at int32, wanted keySet) (found keySet) {
	*s.steps++
	switch s.kind(at) {
	case '{':
		return 0
	case '[':
		for i := at + 1; i < s.nodes[at].next && found != wanted && *s.steps <= stepsMax; i = s.nodes[i].next {
			found |= s.values(i, wanted&^found)
		}
		return found
	}
	if s.anyValue {
		return wanted
	}
	source := s.read(at)
	value := decodeScalar(source)
	text := s.texts[at]
	for j, k := range s.keys {
		if wanted&(1<<j) != 0 && s.satisfies(k, value, text, len(source)+len(text)) {
			found |= 1 << j
		}
	}
	return found
}

// satisfies reports whether a value meets one of a key's conditions. text is a second reading of
// the value, or "" if there is none.
func (s *search) satisfies(k *key, value any, text string, sizeBytes int) bool {
	for _, c := range k.conditions {
		if *s.steps += (1 + c.scans) * (1 + sizeBytes/bytesPerStep); *s.steps > stepsMax {
			return false
		}
		if text == "" && c.holds(value) || text != "" && c.holdsForEither(value, text) {
			return true
		}
	}
	return false
}

// read returns the text of a name or a scalar, and counts the work of decoding it.
func (s *search) read(at int32) string {
	source := s.source(at)
	*s.steps += 1 + len(source)/bytesPerStep
	if strings.Contains(source, `\`) {
		*s.steps += 10 + len(source)/2
	}
	return source
}
