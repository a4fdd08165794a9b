package sqs

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
)

// encodeStrings encodes a table of strings in the order of their names. The names must fit in a
// short string.
func encodeStrings(values map[string]string) []byte {
	var t content.Table
	for _, name := range slices.Sorted(maps.Keys(values)) {
		t = append(t, content.Field{Name: name, Value: values[name]})
	}
	return t.Append(nil)
}

// encodeRemovals encodes the changes with which command.SetAttributes removes the given names.
func encodeRemovals(names []string) []byte {
	var t content.Table
	for _, name := range names {
		t = append(t, content.Field{Name: name})
	}
	return t.Append(nil)
}
