package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/testing/seeds"
)

func TestEveryKindHasEveryPart(t *testing.T) {
	listed := map[uint8]bool{record.KindHead: true, record.KindScheduleProgress: true}
	for i, kind := range objectKinds {
		for part, missing := range map[string]bool{
			"level": kind.level == 0, "objects": kind.objects == nil, "restore": kind.restore == nil,
			"check": kind.check == nil, "dropVHost": kind.dropVHost == nil, "refound": kind.refound == nil,
			"cost": kind.cost == nil, "keepOnly": kind.keepOnly == nil,
		} {
			if missing {
				t.Errorf("the kind with the record %d lacks %s", kind.record, part)
			}
		}
		if listed[kind.record] {
			t.Errorf("the record %d has two rows", kind.record)
		}
		listed[kind.record] = true
		if i > 0 && kind.level < objectKinds[i-1].level {
			t.Errorf("the record %d follows a kind of a higher feature level; add it at the end", kind.record)
		}
	}
	for kind := record.KindHead; kind < record.KindEnd; kind++ {
		if !listed[kind] {
			t.Errorf("the record %d has no row in objectKinds", kind)
		}
	}
}

// A row that names a function without effect passes the test above. This one notices if objects
// outlive their virtual host because of that.
func TestNoKindOutlivesItsVirtualHost(t *testing.T) {
	global := []uint8{record.KindOrigin, record.KindUser, record.KindAuditEntry, record.KindSignOut}
	unseen := map[uint8]bool{}
	for _, kind := range objectKinds {
		unseen[kind.record] = true
	}
	first := seeds.First(t, 0)
	for seed := first; len(unseen) > 0 && seed < first+1000; seed++ {
		g := newEntryGenerator(t, rand.NewPCG(seed, 3))
		s := New(Options{})
		s.limits = g.limits()
		for g.state = s; s.applied < 60; {
			entry, _ := g.entry()
			s.Apply(s.applied+1, entry)
		}
		for kind := range countByKind(s) {
			delete(unseen, kind)
		}
		for _, v := range s.VHosts() {
			s.deleteVHost(&command.DeleteVHost{Name: v.Name})
		}
		left := countByKind(s)
		left[record.KindParameter] -= len(s.GlobalParameters())
		for kind, count := range left {
			if count > 0 && !slices.Contains(global, kind) {
				t.Fatalf("seed %d: %d objects with the record %d are left without a virtual host", seed, count, kind)
			}
		}
	}
	for kind := range unseen {
		t.Errorf("no history has an object with the record %d: extend entryGenerator", kind)
	}
}

// countByKind counts the objects of a state by the first byte of their records.
func countByKind(s *State) map[uint8]int {
	counts := map[uint8]int{}
	for _, o := range s.everyObject(new(s.collectObjects())) {
		counts[o.Encode(nil)[0]]++
	}
	return counts
}
