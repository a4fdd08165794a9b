package command

import (
	"slices"
	"testing"
)

// The state machine decodes all commands of a kind into one struct. If the lists get shorter and
// shorter, each place in that struct must not keep the entry that filled it last.
func TestShorterListReleasesEarlierPayloads(t *testing.T) {
	var decoded SyncGroup
	for length := 3; length > 0; length-- {
		c := SyncGroup{Assignments: slices.Repeat([]NamedBytes{{Name: "m", Data: []byte("data")}}, length)}
		_, ref, payload, _, err := DecodeHead(c.Append(nil))
		if err != nil {
			t.Fatal(err)
		}
		err = decoded.Decode(ref, payload)
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, unused := range decoded.Assignments[1:cap(decoded.Assignments)] {
		if unused.Data != nil {
			t.Error("an unused element still refers to an earlier payload")
		}
	}
}
