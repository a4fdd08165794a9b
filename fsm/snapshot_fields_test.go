package fsm

import (
	"errors"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestTaggedFields(t *testing.T) {
	one, three := putUintField(nil, 1, 7), putUintField(nil, 3, 9)
	for name, c := range map[string]struct {
		fields []byte
		want   [3]uint64 // by tag
		err    error
	}{
		"none":          {},
		"some":          {fields: slices.Concat(one, three), want: [3]uint64{7, 0, 9}},
		"unknown":       {fields: putUintField(nil, 4, 1), err: errSnapshotField},
		"out of order":  {fields: slices.Concat(three, one), err: errSnapshotField},
		"repeated":      {fields: slices.Concat(one, one), err: errSnapshotField},
		"too long":      {fields: putField(nil, 1, []byte{7, 7}), err: errSnapshotField},
		"written as 0":  {fields: putField(nil, 1, []byte{0}), err: errSnapshotField},
		"past the data": {fields: []byte{1, 9}, err: errSnapshotValue},
	} {
		r := restorer{snapshotReader: snapshotReader{b: recordsTagged.endRecord(c.fields)}, version: recordsTagged}
		got := [3]uint64{r.uintField(1), r.uintField(2), r.uintField(3)}
		r.endRecord()
		if !errors.Is(r.err, c.err) {
			t.Errorf("%s: the error is %v, want %v", name, r.err, c.err)
		}
		if c.err == nil && got != c.want {
			t.Errorf("%s: the values are %v, want %v", name, got, c.want)
		}
	}
}

// TestLevel5KeepsTheHashesOfObjects checks that raising the level needs no work for each object.
func TestLevel5KeepsTheHashesOfObjects(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level4)
	d.declare("q", nil)
	d.delayOne()
	d.state.Digest()
	before := d.state.digest.sum
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.state.Digest()
	if d.state.digest.sum != before {
		t.Error("the objects have other hashes at level 5")
	}
}
