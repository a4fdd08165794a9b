//go:build nextlevel

package fsm

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// nextGoldenDir holds the golden encodings of the test-only feature level. They may change, but not
// by accident.
const nextGoldenDir = "testdata/nextlevel"

var noteOrigin = command.Origin{Node: "n9", Boot: 1}

// noteEntry returns an entry in which noteOrigin sends PutNote, the only command of the test-only
// feature level.
func noteEntry(seq uint64, name, text string) []byte {
	return command.AppendEntry(nil, 0, [][]byte{command.AppendBatch(nil, noteOrigin, seq, (&command.PutNote{Ref: command.Ref{Incarnation: uint32(seq)}, Name: name, Text: text}).Append(nil))})
}

// TestReplicasAgreeAcrossLevels is like TestReplicasAgreeOverSeeds, but raises the level at a
// random entry and sends commands of the next level before and after it. One replica only applies
// the entries, and the other is restored from its own snapshot after each. Their snapshots, digests
// and effects must be equal.
func TestReplicasAgreeAcrossLevels(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := newEntryGenerator(t, rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		replicas := []*testReplica{newTestReplica(noteOrigin), newTestReplica(noteOrigin)}
		index, notes := uint64(0), uint64(0)
		apply := func(entry []byte) {
			index++
			for _, r := range replicas {
				r.effects = nil
				if err := command.CheckEntry(entry); err != nil {
					t.Fatal(err)
				}
				r.state.Apply(index, entry)
			}
			compareReplicas(t, replicas)
			replicas[1].restore(t)
			compareReplicas(t, replicas)
		}
		raiseAt := g.n("raise", 2, 30)
		apply(command.AppendEntry(nil, 0, [][]byte{command.AppendOriginOpen(nil, noteOrigin)}))
		for step := range 30 {
			g.state = replicas[0].state
			entry, _ := g.entry()
			apply(entry)
			if step == raiseAt {
				apply(command.AppendEntry(nil, 0, [][]byte{command.AppendFeatureLevel(nil, feature.LevelMax)}))
			}
			// The end of a drain in the random history closes every origin.
			if g.chance("note", 30) && g.isOpen(noteOrigin) {
				notes++
				apply(noteEntry(notes, oneOf(g, []string{"a", "b", "c", ""}), fmt.Sprint(notes)))
				early := strings.Contains(replicas[0].effects[0], "until all nodes of the cluster run version nextlevel")
				if early != (replicas[0].state.env.Level < feature.LevelMax) {
					t.Fatalf("effects of PutNote at level %d = %v, want a refusal only below LevelMax", replicas[0].state.env.Level, replicas[0].effects)
				}
			}
		}
	})
}

// TestNextLevelIsPartOfTheDigest checks that the digest covers both the level's number and its
// objects.
func TestNextLevelIsPartOfTheDigest(t *testing.T) {
	s := New(Options{})
	s.Apply(1, command.AppendEntry(nil, 0, [][]byte{command.AppendOriginOpen(nil, noteOrigin), command.AppendFeatureLevel(nil, feature.LevelMax)}))
	seen := map[[16]byte]bool{s.hash(): true}
	for i, change := range []func(){
		func() { s.next.puts++ },
		func() { s.addNote("a", "1") },
		func() { s.addNote("a", "2") },
		func() { s.addNote("b", "2") },
	} {
		if change(); seen[s.hash()] {
			t.Errorf("change %d did not produce a new digest", i)
		}
		seen[s.hash()] = true
	}
}

// TestLevelIsHeld checks that Apply itself enforces LevelHoldParameter, so that the level cannot
// rise once the parameter is in the log.
func TestLevelIsHeld(t *testing.T) {
	s := New(Options{})
	raise := command.AppendEntry(nil, 0, [][]byte{command.AppendFeatureLevel(nil, feature.LevelMax)})
	s.parameters.Put(&command.PutParameter{Name: LevelHoldParameter, Value: []byte("1")})
	if s.Apply(1, raise); s.env.Level != 1 {
		t.Errorf("level with a cap of 1 = %d, want 1", s.env.Level)
	}
	s.parameters.Put(&command.PutParameter{Name: LevelHoldParameter, Value: fmt.Append(nil, feature.LevelMax)})
	if s.Apply(2, raise); s.env.Level != feature.LevelMax {
		t.Errorf("level = %d, want the cap of %d", s.env.Level, feature.LevelMax)
	}
	s.parameters.Put(&command.PutParameter{Name: LevelHoldParameter, Value: []byte("1")})
	if s.env.Level != feature.LevelMax || s.LevelAllowed() != feature.LevelMax {
		t.Error("the parameter lowered the level")
	}
}

// TestGoldenNextLevel checks a snapshot of the next level. TestGoldenSnapshot also runs in this
// build, and checks those of the released levels.
func TestGoldenNextLevel(t *testing.T) {
	s := New(Options{})
	s.Apply(1, command.AppendEntry(nil, 0, [][]byte{command.AppendOriginOpen(nil, noteOrigin), command.AppendFeatureLevel(nil, feature.LevelMax)}))
	s.Apply(2, noteEntry(1, "b", "two"))
	s.Apply(3, noteEntry(2, "a", "one"))
	s.Apply(4, noteEntry(3, "", "refused"))
	compareGoldenSnapshot(t, nextGoldenDir, hex.Dump(snapshotBytes(t, s)))
	restored, err := Restore(Options{Check: true}, bytes.NewReader(snapshotBytes(t, s)))
	if err != nil || restored.hash() != s.hash() {
		t.Errorf("Restore() error = %v, want none and the same digest", err)
	}
}

// compareReplicas fails the test if any replica differs from the first one.
func compareReplicas(t fataler, replicas []*testReplica) {
	first := replicas[0]
	want := snapshotBytes(t, first.state)
	for i, r := range replicas[1:] {
		if !slices.Equal(r.effects, first.effects) {
			t.Fatalf("replica %d has the effects\n%s\nwant those of replica 0\n%s", i+1, strings.Join(r.effects, "\n"), strings.Join(first.effects, "\n"))
		}
		if !bytes.Equal(snapshotBytes(t, r.state), want) {
			t.Fatalf("replica %d has a different snapshot than replica 0", i+1)
		}
		if r.state.hash() != first.state.hash() {
			t.Fatalf("replica %d has a different digest than replica 0", i+1)
		}
		if a, b := fmt.Sprint(r.state.NextDeadline()), fmt.Sprint(first.state.NextDeadline()); a != b {
			t.Fatalf("replica %d: NextDeadline() = %s, want %s as on replica 0", i+1, a, b)
		}
		if a, b := describeQueues(r.state), describeQueues(first.state); a != b {
			t.Fatalf("replica %d: Queues() = %s, want %s as on replica 0", i+1, a, b)
		}
		if r.state.Counts() != first.state.Counts() {
			t.Fatalf("replica %d: Counts() = %+v, want %+v as on replica 0", i+1, r.state.Counts(), first.state.Counts())
		}
	}
}

// describeQueues prints all queues. For a stream, it prints the view's contents, not its address.
func describeQueues(s *State) string {
	var text strings.Builder
	for _, q := range s.Queues("") {
		view := q.Stream
		q.Stream = nil
		fmt.Fprintln(&text, q, view)
	}
	return text.String()
}
