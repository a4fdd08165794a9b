package fsm

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// fuzzSource turns fuzzed bytes into random numbers, so that the fuzzer steers the entryGenerator.
// After the last byte it falls back to a pseudo-random generator.
type fuzzSource struct {
	b    []byte
	tail *rand.PCG
}

func (f *fuzzSource) Uint64() uint64 {
	if len(f.b) < 2 {
		return f.tail.Uint64()
	}
	n := uint64(binary.BigEndian.Uint16(f.b))
	f.b = f.b[2:]
	return n * 0x0001_0001_0001_0001
}

// FuzzApply applies mostly valid entries. No entry may panic or violate an invariant, and replicas
// of every style must agree.
func FuzzApply(f *testing.F) {
	f.Add([]byte("triage"))
	for seed := range uint64(4) {
		source := rand.NewPCG(seed, seed)
		b := make([]byte, 512)
		for i := range b {
			b[i] = byte(source.Uint64())
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		compareOnHistory(newEntryGenerator(t, &fuzzSource{b: b, tail: rand.NewPCG(uint64(len(b)), 1)}), 24)
	})
}

// FuzzApplyRaw applies arbitrary entries that pass the leader's check.
func FuzzApplyRaw(f *testing.F) {
	for seed := range uint64(8) {
		r := newTestReplica(command.Origin{Node: "n1", Boot: 1})
		g := newEntryGenerator(f, rand.NewPCG(seed, 0))
		for index := uint64(1); index <= 3; index++ {
			g.state = r.state
			entry, _ := g.entry()
			r.state.Apply(index, entry)
			f.Add(entry)
		}
	}
	f.Fuzz(func(t *testing.T, entry []byte) {
		if !admissible(entry) {
			return
		}
		for _, level := range []int{feature.Level3, feature.LevelMax} {
			g := newEntryGenerator(t, rand.NewPCG(1, 1))
			set := newReplicaSet(t, g.origins[0], stylePlain, styleRestored)
			g.state, g.levelMin, g.levelMax, set.exactLevel3 = set.first(), level, level, true
			g.state.limits = testLimits
			for range 6 {
				before, _ := g.entry()
				set.step(before)
			}
			set.step(entry)
		}
	})
}

// admissible reports whether every item of an entry passes CheckItem.
func admissible(entry []byte) bool {
	_, items, err := command.OpenEntry(entry)
	if err != nil {
		return false
	}
	for rest := entry[len(command.AppendEntry(nil, 0, nil)):]; len(rest) > 0; {
		it, ok, err := items.Next()
		if err != nil || !ok || command.CheckItem(rest[:it.SizeBytes]) != nil {
			return false
		}
		rest = rest[it.SizeBytes:]
	}
	return true
}

// FuzzRestore checks that a corrupt snapshot causes an error and never a panic.
func FuzzRestore(f *testing.F) {
	withTransactions, _ := transactionSnapshot(f)
	f.Add(withTransactions, []byte{})
	for seed := range uint64(3) {
		r := newTestReplica(command.Origin{Node: "n1", Boot: 1})
		g := newEntryGenerator(f, rand.NewPCG(seed, 0))
		for index := uint64(1); index <= 12; index++ {
			g.state = r.state
			entry, _ := g.entry()
			r.state.Apply(index, entry)
		}
		sn := r.state.Freeze()
		f.Add(sn.objects, writeSnapshot(f, sn))
		r.state.Thaw(sn)
	}
	f.Fuzz(func(t *testing.T, objects, whole []byte) {
		restoreCorrupt(t, whole)
		// Valid checksums let the fuzzer reach the decoding of the objects.
		sn := New(Options{}).Freeze()
		sn.objects = objects
		restoreCorrupt(t, writeSnapshot(t, sn))
	})
}

// restoreCorrupt restores a snapshot that may be corrupt. Any state that Restore accepts must be
// valid.
func restoreCorrupt(t *testing.T, snapshot []byte) {
	s, err := Restore(Options{Check: true}, bytes.NewReader(snapshot))
	if err == nil && s.applied < 1<<62 {
		s.Apply(s.applied+1, command.AppendEntry(nil, 0, [][]byte{command.AppendTick(nil)}))
	}
}
