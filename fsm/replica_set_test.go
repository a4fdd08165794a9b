package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// replicaSet applies the same entries to several replicas, and fails the test if they differ in
// effects, digest, deadline, snapshot or fields. The first replica is left alone. The others are
// disturbed between entries in ways that must have no effect. Every replica checks its invariants.
type replicaSet struct {
	t            fataler
	replicas     []*replica
	lastSnapshot []byte // of the first replica, at the last comparison
	random       *rand.Rand
	exactLevel3  bool // apply copyLevel3Gaps to restored replicas
}

// replicaStyle selects how a replica is disturbed between entries.
type replicaStyle string

const (
	stylePlain    replicaStyle = "plain"
	styleRestored replicaStyle = "restored" // is replaced by the result of WriteTo and Restore
	styleLoaded   replicaStyle = "loaded"   // is replaced by the result of Save and Load
	// This replica saves a snapshot while it applies an entry, and moves its messages to the files.
	styleFrozen replicaStyle = "frozen"

	stylePerturbed replicaStyle = "perturbed" // has its localFields changed before every entry
)

var allStyles = []replicaStyle{stylePlain, styleRestored, styleLoaded, styleFrozen, stylePerturbed}

// replica is one member of a replicaSet. It emits the effects for the clients of its origin, which
// is a node in its role as a source of commands.
type replica struct {
	style   replicaStyle
	origin  command.Origin
	state   *State
	effects []Effect // of the last entry
	lastSeq uint64   // of the last BatchApplied
	disk    memoryFiles
	chunks  reusedChunks
}

func newReplicaSet(t fataler, origin command.Origin, styles ...replicaStyle) *replicaSet {
	set := &replicaSet{t: t, random: rand.New(rand.NewPCG(1, 1))}
	set.add(origin, styles...)
	return set
}

// add adds replicas that emit the effects of an origin.
func (set *replicaSet) add(origin command.Origin, styles ...replicaStyle) {
	for _, style := range styles {
		r := &replica{style: style, origin: origin}
		r.state = New(r.options())
		r.state.SetLocal(origin)
		set.replicas = append(set.replicas, r)
	}
}

// first returns the state that is never replaced.
func (set *replicaSet) first() *State { return set.replicas[0].state }

// firstOf returns the first replica that emits the effects of the origin.
func (set *replicaSet) firstOf(origin command.Origin) *replica {
	return set.replicas[slices.IndexFunc(set.replicas, func(r *replica) bool { return r.origin == origin })]
}

func (r *replica) options() Options { return Options{Sink: r, Check: true, Chunks: &r.chunks} }

func (r *replica) name() string {
	return fmt.Sprintf("the %s replica of %s", r.style, originName(r.origin))
}

// Emit implements Sink.
func (r *replica) Emit(e *Effect) {
	if e.Kind == BatchApplied {
		r.lastSeq = e.Seq
	}
	c := *e
	for _, b := range []*[]byte{&c.Exchange, &c.RoutingKey, &c.Properties, &c.Body} {
		*b = append([]byte(nil), *b...)
	}
	r.effects = append(r.effects, c)
}

// step applies the next entry, compares the replicas and disturbs them.
func (set *replicaSet) step(entry []byte) {
	set.applyEverywhere(set.first().applied+1, entry)
	set.compare()
	set.disturb()
}

// applyEverywhere applies an entry, and checks that the effects are complete and the same on each
// replica of an origin. All replicas use the limits of the first.
func (set *replicaSet) applyEverywhere(index uint64, entry []byte) {
	for _, r := range set.replicas {
		r.effects, r.state.limits = nil, set.first().limits
		if r.style == stylePerturbed && isSmall(r.state) {
			perturb(r.state, set.random)
		}
		before := localProgress(r.state)
		if r.style == styleFrozen {
			set.applyFrozen(r, index, entry)
		} else {
			applyLent(r.state, index, entry)
		}
		if err := localProgress(r.state).checkReported(before, r.effects); err != nil {
			set.t.Fatalf("on %s, %v; the effects are\n%s", r.name(), err, listEffects(r.effects))
		}
		if first := set.firstOf(r.origin); !reflect.DeepEqual(r.effects, first.effects) {
			set.t.Fatalf("%s has the effects\n%s\n%s has\n%s", r.name(), listEffects(r.effects), first.name(), listEffects(first.effects))
		}
	}
	set.lastSnapshot = nil
}

// applyLent applies an entry and then overwrites it, as the log does, to expose a state that
// retains part of it.
func applyLent(s *State, index uint64, entry []byte) {
	lent := bytes.Clone(entry)
	s.Apply(index, lent)
	clear(lent)
}

// applyFrozen takes a snapshot before the entry and writes it afterward.
func (set *replicaSet) applyFrozen(r *replica, index uint64, entry []byte) {
	sn := r.state.Freeze()
	defer r.state.Thaw(sn)
	applyLent(r.state, index, entry)
	if set.lastSnapshot != nil && !bytes.Equal(writeSnapshot(set.t, sn), set.lastSnapshot) {
		set.t.Fatalf("a snapshot includes changes from an entry that was applied after Freeze")
	}
	if index%5 == 0 { // in between, some messages are in memory and others in files
		r.disk.save(set.t, sn)
		r.state.Offload(sn, r.disk.files)
	}
}

func listEffects(effects []Effect) string {
	var text strings.Builder
	for _, e := range effects {
		fmt.Fprintf(&text, "    %s (%+v)\n", describeEffect(&e), e)
	}
	return text.String()
}

// compare compares every replica with the first one.
func (set *replicaSet) compare() {
	first := set.first()
	set.lastSnapshot = snapshotBytes(set.t, first)
	if first.Applied()%outlineInterval == 0 {
		checkOutline(set.t, first)
	}
	want := summarize(first)
	for _, r := range set.replicas {
		if info, ok := r.state.Origin(r.origin.Node); ok && info.Boot == r.origin.Boot && info.Last != r.lastSeq {
			set.t.Fatalf("%s last emitted BatchApplied for batch %d, but its last applied batch is %d", r.name(), r.lastSeq, info.Last)
		}
		if r.state == first {
			continue
		}
		if got := snapshotBytes(set.t, r.state); !bytes.Equal(got, set.lastSnapshot) {
			set.t.Fatalf("%s writes a different snapshot (%d bytes instead of %d, differing from byte %d)",
				r.name(), len(got), len(set.lastSnapshot), firstDifference(got, set.lastSnapshot))
		}
		if got := summarize(r.state); got != want {
			set.t.Fatalf("%s has %+v, the first replica has %+v", r.name(), got, want)
		}
	}
}

// compareFields compares a replica that has just been restored with the first one.
func (set *replicaSet) compareFields(r *replica) {
	if !isSmall(r.state) {
		return
	}
	if err := compareStates(set.first(), r.state); err != nil {
		set.t.Fatalf("%s differs from the first replica in a field that is not in localFields: %v", r.name(), err)
	}
}

// isSmall reports whether a state is small enough to walk by reflection.
func isSmall(s *State) bool { return s.Stats().Entries < 1000 }

// stateSummary holds the values that a node reads from the state to drive the cluster.
type stateSummary struct {
	applied        uint64
	nowMillis      int64
	digest         [16]byte
	marked         checkpoint
	deadlineMillis int64
	due            bool
	counts         Counts
}

func summarize(s *State) stateSummary {
	sum := stateSummary{applied: s.Applied(), nowMillis: s.NowMillis(), digest: s.Digest(), marked: s.checkpoint, counts: s.Counts()}
	sum.deadlineMillis, sum.due = s.NextDeadline()
	return sum
}

// firstDifference returns the offset of the first byte in which a and b differ.
func firstDifference(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

// disturb disturbs each replica according to its style. It must follow a call of compare.
func (set *replicaSet) disturb() {
	for _, r := range set.replicas {
		switch r.style {
		case styleRestored:
			set.replace(r, nil, set.lastSnapshot) // compare has shown that r writes the same bytes
		case styleLoaded:
			set.load(r)
		case stylePerturbed:
			r.state.Compact(0) // frees the keys of dropped indexes, which other replicas still have
		}
	}
}

// restore replaces a replica with its own snapshot, which gives the messages new slots in the
// store.
func (set *replicaSet) restore(r *replica) {
	set.replace(r, nil, snapshotBytes(set.t, r.state))
}

// load replaces a replica with a snapshot that keeps the messages in files.
func (set *replicaSet) load(r *replica) {
	if r.state.applied%7 == 0 {
		// Load keeps the slots, and they should differ from those of the other replicas.
		set.restore(r)
	}
	sn := r.state.Freeze()
	stream := r.disk.save(set.t, sn)
	r.state.Thaw(sn)
	set.replace(r, r.disk.files, stream)
}

// replace loads a snapshot as the replica's new state, and compares its fields with the first
// replica.
func (set *replicaSet) replace(r *replica, files store.Files, snapshot []byte) {
	s, err := Load(r.options(), files, bytes.NewReader(snapshot))
	if err != nil {
		set.t.Fatalf("%s cannot be restored: %v", r.name(), err)
	}
	s.limits = r.state.limits
	s.SetLocal(r.origin)
	// A restore loses the checkpoint (the digest at the last Mark), so carry it over for the
	// comparison.
	s.checkpoint = r.state.checkpoint
	if set.exactLevel3 {
		copyLevel3Gaps(s, r.state)
	}
	r.state.Discard()
	r.state = s
	set.compareFields(r)
}

// memoryFiles implements store.FileWriter. Each snapshot adds one file.
type memoryFiles struct {
	files  store.Files
	number uint32
}

// save saves a snapshot and keeps only the files that it needs.
func (m *memoryFiles) save(t fataler, sn *Snapshot) (stream []byte) {
	needed := store.Files{}
	for file := range sn.FileUse() {
		needed[file] = m.files[file]
	}
	m.files = needed
	m.number++
	var b bytes.Buffer
	if _, err := sn.Save(&b, m); err != nil {
		t.Fatalf("Save: %v", err)
	}
	return b.Bytes()
}

// Has implements store.FileWriter.
func (m *memoryFiles) Has(file uint32) bool { return m.files[file] != nil }

// Append implements store.FileWriter.
func (m *memoryFiles) Append(block []byte) (file, offset uint32, err error) {
	offset = uint32(len(m.files[m.number]))
	m.files[m.number] = append(m.files[m.number], block...)
	return m.number, offset, nil
}

// reusedChunks implements store.Chunks. Reusing chunks makes a restore after every entry cheaper.
type reusedChunks struct{ free [][]byte }

// Alloc implements store.Chunks.
func (c *reusedChunks) Alloc(sizeBytes int) []byte {
	last := len(c.free) - 1
	if last < 0 || sizeBytes != store.ChunkBytes {
		return make([]byte, sizeBytes)
	}
	chunk := c.free[last]
	c.free = c.free[:last]
	return chunk
}

// Free implements store.Chunks.
func (c *reusedChunks) Free(chunk []byte) {
	if len(chunk) == store.ChunkBytes {
		c.free = append(c.free, chunk)
	}
}
