package content

import (
	"encoding/binary"
	"slices"
	"testing"
)

func TestFindSequenceReturnsTheFirstFieldOfEachName(t *testing.T) {
	table := Table{
		{Name: "nested", Value: Table{{Name: HeaderProducerID, Value: "inner"}}},
		{Name: HeaderProducerSeq, Value: int64(7)},
		{Name: HeaderProducerID, Value: "first"},
		{Name: HeaderProducerEpoch, Value: nil},
		{Name: HeaderProducerID, Value: "second"},
		{Name: HeaderProducerEpoch, Value: int32(2)},
		{Name: HeaderProducerSeq, Value: int64(8)},
	}.Append(nil)
	id, epoch, number := FindSequence(table)
	if got := id.Decode(); got != "first" {
		t.Errorf("ID = %v, want first", got)
	}
	if !epoch.Exists() || epoch.Decode() != nil {
		t.Errorf("epoch = %+v, want a void field", epoch)
	}
	if got := number.Decode(); got != int64(7) {
		t.Errorf("number = %v, want 7", got)
	}
	if id, _, _ := FindSequence(nil); id.Exists() {
		t.Errorf("a missing table has the ID %+v", id)
	}
}

// The properties of a corrupt message are searched without having been validated.
func TestFindIgnoresATruncatedField(t *testing.T) {
	for _, value := range []any{nil, int64(1), "text", []byte("bytes"), Array{"a"}, Table{{Name: "a", Value: true}}} {
		whole := Table{{Name: "name", Value: value}}.Append(nil)
		for size := 4; size <= len(whole); size++ {
			table := slices.Clip(slices.Clone(whole[:size]))
			binary.BigEndian.PutUint32(table, uint32(size-4))
			if _, found := Find(table, "name"); found != (size == len(whole)) {
				t.Errorf("%#v with %d of %d bytes: found = %v", value, size, len(whole), found)
			}
		}
	}
}
