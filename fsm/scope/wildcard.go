package scope

import (
	"encoding/hex"
	"slices"
	"strings"
)

// wildcard is a compiled pattern. It holds the literal texts before, between and after the stars.
type wildcard []string

// newWildcard compiles a pattern whose encoding is valid.
func newWildcard(pattern string) wildcard {
	w := strings.Split(pattern, "*")
	for i := range w {
		w[i], _ = unescape(w[i])
	}
	return w
}

// matches never backtracks, because the first occurrence of each text leaves the most for the rest.
func (w wildcard) matches(name string) bool {
	if len(w) == 1 {
		return name == w[0]
	}
	rest, found := strings.CutPrefix(name, w[0])
	for i := 1; found && i < len(w)-1; i++ {
		_, rest, found = strings.Cut(rest, w[i])
	}
	return found && strings.HasSuffix(rest, w[len(w)-1])
}

func (w wildcard) matchesAll() bool {
	return len(w) > 1 && !slices.ContainsFunc(w, func(text string) bool { return text != "" })
}

// Escape returns a pattern that matches only text.
func Escape(text string) string {
	var b []byte
	for _, c := range []byte(text) {
		if c <= ' ' || strings.IndexByte("%*/{}", c) >= 0 {
			b = hex.AppendEncode(append(b, '%'), []byte{c})
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}

// unescape decodes percent-encoded text.
func unescape(text string) (_ string, ok bool) {
	var b []byte
	for {
		before, after, found := strings.Cut(text, "%")
		if !found {
			return string(b) + text, true
		}
		if len(after) < 2 {
			return "", false
		}
		c, err := hex.DecodeString(after[:2])
		if err != nil {
			return "", false
		}
		b = append(append(b, before...), c...)
		text = after[2:]
	}
}
