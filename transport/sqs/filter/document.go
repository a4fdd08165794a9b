package filter

import (
	"encoding/json"
	"strconv"
	"strings"
)

// document is an index of a JSON object. Decoding a large body into maps could take 50 times its
// size, and the index takes at most six times.
type document struct {
	text string
	// nodes has the values and the member names in the order of the text. It is empty if the text
	// is not a JSON object.
	nodes []node
	// texts has, by node, the attribute values that match both as a JSON value and as a text.
	texts map[int32]string
}

// node is a value or a member name. The children of an object or array directly follow it.
type node struct {
	start, end int32 // position in the text; end is not set for an object or array
	next       int32 // index of the first node after this one and its descendants
}

func newDocument(text string) *document {
	d := &document{text: text}
	if !strings.HasPrefix(strings.TrimLeft(text, " \t\r\n"), "{") || !json.Valid([]byte(text)) {
		return d
	}
	// Every node but the first follows one of these characters.
	d.nodes = make([]node, 0, min(len(text)/2, 1+countAny(text, "{[,:")))
	var open []int
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case ' ', '\t', '\r', '\n', ',', ':':
		case '{', '[':
			open = append(open, len(d.nodes))
			d.nodes = append(d.nodes, node{start: int32(i)})
		case '}', ']':
			d.nodes[open[len(open)-1]].next = int32(len(d.nodes))
			open = open[:len(open)-1]
		default:
			end := scalarEnd(text, i)
			d.nodes = append(d.nodes, node{int32(i), int32(end), int32(len(d.nodes) + 1)})
			i = end - 1
		}
	}
	return d
}

func countAny(text, characters string) (n int) {
	for i := range len(characters) {
		n += strings.Count(text, characters[i:i+1])
	}
	return n
}

// scalarEnd returns the end of the string, number or literal that starts at i in a valid object.
func scalarEnd(text string, i int) int {
	if text[i] != '"' {
		return i + strings.IndexAny(text[i:], " \t\r\n,]}")
	}
	for i++; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// kind returns the first character of a node.
func (d *document) kind(i int32) byte { return d.text[d.nodes[i].start] }

// source returns the text of a node that is not an object or array.
func (d *document) source(i int32) string { return d.text[d.nodes[i].start:d.nodes[i].end] }

// decodeScalar returns the string, float64, bool or nil that a valid JSON text stands for.
func decodeScalar(source string) any {
	switch source[0] {
	case '"':
		return decodeString(source)
	case 't', 'f':
		return source == "true"
	case 'n':
		return nil
	}
	n, _ := strconv.ParseFloat(source, 64) // A number that is out of range becomes an infinity.
	return n
}

func decodeString(source string) string {
	if !strings.Contains(source, `\`) {
		return source[1 : len(source)-1]
	}
	var s string
	_ = json.Unmarshal([]byte(source), &s) // The document was validated.
	return s
}
