package fsm

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// Options are what a State needs from outside. They must not influence what apply does, but for SkipEntry.
type Options struct {
	Chunks store.Chunks // nil: the Go heap
	Sink   Sink         // nil: effects are dropped
	Check  bool         // run Check after every Apply and panic on a fault

	// Damaged is asked, during Apply or Load, for the content of a message that has changed in its file. Without an answer they panic, see store.AsChanged. May be nil.
	Damaged func(m store.Stranded, found store.Content) (content store.Content, ok bool)

	SkipEntry uint64 // index of an entry whose batches are not applied: the same on all nodes (fault.go); 0 is none
}

// State is one replica of everything: queues, topology, origins, sessions. It is not safe for concurrent use: the node that owns it serialises Apply
// and the views; views may run concurrently with one another.
type State struct {
	options Options
	limits  limits
	local   command.Origin
	mine    *origin // the record of local while it is open: whose effects are built

	// Replicated scalars.
	applied      uint64
	nowMillis    int64
	clockLag     command.ClockLag
	level        uint32
	lastSerial   uint64 // of virtual hosts, users, permissions, exchanges, queues, bindings, sessions, channels, consumers: one counter, never reused
	lastDelivery uint64

	next nextState // of a level that is being developed

	usersInitialised bool // the first user was made; until then nothing that sessions do is checked

	// Replicated objects.
	origins    map[string]*origin
	vhosts     map[string]*vhost
	users      map[string]*user
	targets    map[route.Dest]target // every exchange and queue by serial
	parts      map[uint64]*part      // every queue of the store, deleted ones with messages left included
	parameters map[parameterKey]*parameter
	producers  producerList
	trail      trail
	audit      auditLog
	remainders []*remainder // bulk work that Ticks continue, first in first out
	store      *store.Store

	// What sessions may do whose user has no permission in their virtual host: everything before the first user was made, then nothing.
	unrestricted, powerless permission

	// Derived from the above.
	timers  timerHeap // channels and queues that have a deadline
	digest  digest
	marked  mark
	marking bool // a Mark is among the items of the present entry

	movesRunning int // long moves, of all virtual hosts

	diverged bool // only during an offline recovery, see Diverge

	// Of this replica alone.
	moved        []*meter          // that counted something since TakeMoved
	deadLettered map[string]uint64 // messages, by the reason
	exits        [exitCount]uint64 // messages, by why they left
	failures     failures
	objectsRoom  []byte // the last snapshot's memory for its objects, see Freeze

	// Of the entry that is being applied.
	index   uint64
	ordinal uint32 // messages created in this entry
	budget  int    // bulk moves that this entry may still make; below 0 by what the last of them made
	work    int    // that the commands of the present origin have made (work_limits.go)
	woken   []*queue
	doing   doing

	timingOut []*channel // that have holders
	holdsRead int        // deliveries that time-outs looked at, ever (not observable, for tests)

	// Memory that is used again.
	effect     Effect
	commands   [math.MaxUint8 + 1]command.Command // by kind
	publishing publishing
	router     router
}

// limits bound work and growth. They are the same on every replica; tests set smaller ones, on all.
type limits struct {
	bulkMoves         int // what one entry moves in bulk: purge, deletion, ends of sessions, channels and origins, multiple acks
	work              int // that one entry does for one origin (work_limits.go)
	deadQueueMessages int // what the broker's own queues hold before feature level 4
	producers         int // that a virtual host remembers (producer.go); beyond that new ones are refused, rather than a repetition be taken for a new message
	movesRunning      int // long moves that run in a virtual host at once
	movesKept         int // long moves that a virtual host remembers, those that run included
	auditBytes        int // of the audit log
}

func defaultLimits() limits {
	return limits{bulkMoves: 10_000, work: workMax, deadQueueMessages: 100_000, producers: 100_000, movesRunning: 10, movesKept: 100, auditBytes: 2 << 20}
}

// New returns the state before the first entry: virtual host "/" with its built-in exchanges, time 0, feature level 1.
func New(o Options) *State {
	s := newEmpty(o)
	s.store = store.New(s.options.Chunks)
	s.level = 1
	s.createVHost("/")
	return s
}

func newEmpty(o Options) *State {
	if o.Chunks == nil {
		o.Chunks = store.HeapChunks{}
	}
	s := &State{
		options: o,
		limits:  defaultLimits(),
		origins: make(map[string]*origin),
		vhosts:  make(map[string]*vhost),
		users:   make(map[string]*user),
		targets: make(map[route.Dest]target),
		parts:   make(map[uint64]*part),

		parameters: make(map[parameterKey]*parameter),

		deadLettered: make(map[string]uint64),
	}
	s.unrestricted.configure.every, s.unrestricted.write.every, s.unrestricted.read.every = true, true, true
	s.router.init()
	return s
}

// SetLocal says whose effects to build: those of this origin. It changes no state.
func (s *State) SetLocal(o command.Origin) {
	s.local = o
	s.findMine()
}

// findMine follows a change of local or of an origin's record.
func (s *State) findMine() {
	s.mine = nil
	if r := s.origins[s.local.Node]; r != nil && r.open && r.boot == s.local.Boot {
		s.mine = r
	}
}

// Apply applies the entry at a log index; indexes ascend, gaps are allowed (raft's own entries). It panics on an entry that does not decode: it was
// checked before it was proposed, so the log is damaged or the code is wrong, and going on would diverge. It keeps nothing of entry.
func (s *State) Apply(index uint64, entry []byte) {
	if index <= s.applied {
		panic(fmt.Sprintf("fsm: entry %d applied after %d", index, s.applied))
	}
	defer s.explain(index)
	timeMillis, items, err := command.OpenEntry(entry)
	mustDecode(index, err)
	s.nowMillis = max(s.nowMillis, timeMillis)
	s.index, s.ordinal, s.budget = index, 0, s.limits.bulkMoves
	clear(s.router.paid)
	s.fireDue()
	for {
		it, ok, err := items.Next()
		mustDecode(index, err)
		if !ok {
			break
		}
		s.applyItem(&it)
	}
	s.applied = index
	if s.ordinal > 0 && s.level >= feature.LevelExactlyOnce {
		s.trail.note(index, s.nowMillis)
	}
	if s.marking {
		s.marking = false
		s.mark()
	}
	if (s.options.Check || invariants) && !s.diverged {
		if err := s.Check(); err != nil {
			panic(fmt.Sprintf("fsm: after entry %d: %v", index, err))
		}
	}
}

func mustDecode(index uint64, err error) {
	if err != nil {
		panic(fmt.Sprintf("fsm: entry %d does not decode: %v", index, err))
	}
}

func (s *State) applyItem(it *command.Item) {
	switch it.Kind {
	case command.ItemBatch:
		if s.index == s.options.SkipEntry {
			s.downOrigin(it.Origin)
			break
		}
		s.applyBatch(it)
	case command.ItemOriginOpen:
		s.openOrigin(it.Origin)
	case command.ItemOriginDown:
		s.downOrigin(it.Origin)
	case command.ItemTick:
		s.tick()
	case command.ItemMark:
		s.marking = true
	case command.ItemVerify:
		s.verify(it)
	case command.ItemFeatureLevel:
		s.raiseLevel(it.Level)
	case command.ItemClockLag:
		s.clockLag = it.Lag
	}
	s.dispatchWoken()
	s.fireDue()
}

// Applied is the index of the last entry applied or restored.
func (s *State) Applied() uint64 { return s.applied }

// NowMillis is the virtual clock.
func (s *State) NowMillis() int64 { return s.nowMillis }

// ClockLag is what a leader said last of how far the virtual clock is behind.
func (s *State) ClockLag() command.ClockLag { return s.clockLag }

// FeatureLevel is the replicated feature level.
func (s *State) FeatureLevel() uint32 { return s.level }

// Compact spends at most budgetBytes of copying on sparse body memory. Not observable. It reports whether there is more to do.
func (s *State) Compact(budgetBytes int) (more bool) { return s.store.Compact(budgetBytes) }

// Stats returns memory figures.
func (s *State) Stats() store.Stats { return s.store.Stats() }

// Discard gives the memory of all messages back to Options.Chunks. The State must not be used afterwards, except that an open Snapshot stays readable
// until its Thaw, which gives back the rest. Whoever replaces a State by a restored one calls it.
func (s *State) Discard() { s.store.Discard() }

// LiveBytes estimates the size of a snapshot, for the snapshot policy.
func (s *State) LiveBytes() int64 {
	const perEntryBytes, perObjectBytes = 64, 128
	st := s.store.Stats()
	return st.ContentBytes + perEntryBytes*int64(st.Entries) + perObjectBytes*int64(s.digest.objects)
}

// MemoryBytes is what the messages take in memory: contents, in whole chunks, and records. O(1).
func (s *State) MemoryBytes() int64 {
	st := s.store.Stats()
	return st.ChunkBytes + st.SlabBytes + st.TimerBytes
}

// nextSerial names a new object.
func (s *State) nextSerial() uint64 {
	s.lastSerial++
	return s.lastSerial
}

// tableOf decodes an encoded table that the codec has validated; nil is the empty one.
func tableOf(encoded []byte) content.Table {
	if len(encoded) == 0 {
		return nil
	}
	t, _, err := content.DecodeTable(encoded)
	if err != nil {
		panic(fmt.Sprintf("fsm: a validated table does not decode: %v", err))
	}
	return t
}
