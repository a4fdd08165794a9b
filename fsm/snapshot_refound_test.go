package fsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// TestRefoundOverSeeds checks Refound, which turns the state of a lost cluster into the initial
// state of a new one. After a random history, the result must have no trace of the old nodes, keep
// the messages of the remaining queues, mark them all as redelivered, and serve the nodes of the
// new cluster.
func TestRefoundOverSeeds(t *testing.T) {
	rapid.Check(t, seeds.Limit(t, 10, func(t *rapid.T) {
		g := newEntryGenerator(t, rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		r := newTestReplica(g.origins[0])
		last := uint64(g.n("entries", 2, 60))
		for index := uint64(1); index <= last; index++ {
			g.state = r.state
			entry, _ := g.entry()
			r.state.Apply(index, entry)
		}
		now, users, serial := r.state.env.NowMillis, len(r.state.Users()), r.state.env.LastSerial
		whole := snapshotBytes(t, r.state)
		refounded := refound(t, whole, last+5)
		if again := refound(t, whole, last+5); !bytes.Equal(snapshotBytes(t, again), snapshotBytes(t, refounded)) {
			t.Fatalf("Refound produced two different states from the same snapshot")
		}
		checkRefounded(t, refounded)
		if refounded.env.NowMillis != now || len(refounded.Users()) != users || refounded.env.LastSerial < serial || refounded.applied != last+5 {
			t.Fatalf("Refound changed the clock or the users, lowered the last serial, or set the wrong applied index")
		}
		serveNewCluster(t, refounded)
		checkSuccessorSurvivesRestore(t, r.state)
	}))
}

func TestRefoundAppliesTheSettingsOfAQueueToItsOrphans(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("limited", table(argMaxLength, int32(1)))
	d.declare("retaining", nil)
	d.apply(attributeChange("retaining", AttributeRetention, "60"))
	d.apply(publishTo("limited", 0, "unacked"), getFrom("limited"), publishTo("limited", 0, "ready"))
	d.apply(publishTo("retaining", 0, "job"), getFrom("retaining"))
	d.advance(70_000) // The queue has no ready message, so it has no deadline any more.
	// The page of entries is the last. The salvage checks the invariants.
	salvageEachPage(t, d.state, func(s *State) { d.state = s })
	if got := d.bodies("limited") + " " + d.bodies(DeadQueue); got != "ready unacked" {
		t.Errorf("the queue and %s have %q, want one job each", DeadQueue, got)
	}
}

// checkSuccessorSurvivesRestore refounds s with new identifiers, and compares the result field by
// field with its restored snapshot.
func checkSuccessorSurvivesRestore(t fataler, s *State) {
	s.Refound(s.RenewIdentifiers(s.applied+1, testSeed(1)))
	restored, err := Restore(Options{Check: true}, bytes.NewReader(snapshotBytes(t, s)))
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	restored.limits = s.limits
	s.Digest()
	restored.Digest()
	if err := compareStates(s, restored); err != nil {
		t.Fatalf("a successor differs from its snapshot: %v", err)
	}
}

// refound restores a snapshot and calls Refound on the result.
func refound(t fataler, snapshot []byte, index uint64) *State {
	s, err := Restore(Options{Check: true}, bytes.NewReader(snapshot))
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	s.limits = testLimits
	s.Refound(index)
	return s
}

// checkRefounded checks that nothing of the old nodes and their clients is left, and that the state
// survives a snapshot.
func checkRefounded(t fataler, s *State) {
	c := s.Counts()
	if len(s.origins) != 0 || c.Sessions != 0 || c.Channels != 0 || c.Consumers != 0 || c.Held != 0 || len(s.continuations) != 0 {
		t.Fatalf("after Refound: %d origins, %d continuations, Counts() = %+v; want nothing left of the old nodes and their clients", len(s.origins), len(s.continuations), c)
	}
	for _, q := range s.Queues("") {
		if q.Exclusive || q.Consumers != 0 || q.Held != 0 {
			t.Fatalf("queue %+v still belongs to a session", q)
		}
	}
	entries := 0
	for _, gen := range s.generations {
		for e := range eachEntry(gen) {
			if entries++; !s.store.Info(e).Redelivered {
				t.Fatalf("entry %+v is not marked as redelivered", s.store.Info(e))
			}
		}
	}
	if entries != s.store.Stats().Entries {
		t.Fatalf("the queues have %d ready or delayed messages, want all %d in the store", entries, s.store.Stats().Entries)
	}
	// The incrementally updated digest must equal the one that a restore computes.
	restored, err := Restore(Options{Check: true}, bytes.NewReader(snapshotBytes(t, s)))
	if level, err := SnapshotLevel(snapshotBytes(t, s)[:64]); err != nil || level != s.env.Level {
		t.Fatalf("SnapshotLevel() = %d, %v; want %d", level, err, s.env.Level)
	}
	if err != nil || restored.hash() != s.hash() {
		t.Fatalf("the restored state has a different digest: %v", err)
	}
}

// eachEntry iterates over the ready and delayed messages of a generation.
func eachEntry(gen *generation) func(yield func(store.Entry) bool) {
	return func(yield func(store.Entry) bool) {
		gen.messages.Each(func(e store.Entry, _ store.Info) bool { return yield(e) })
		gen.messages.EachDelayed(func(e store.Entry, _ store.Info) bool { return yield(e) })
	}
}

// serveNewCluster opens an origin with an old node's name and a low boot (the incarnation number of
// the node's process), and gets a message from every queue through it.
func serveNewCluster(t fataler, s *State) {
	o := command.Origin{Node: "n1", Boot: 1}
	s.SetLocal(o)
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	var commands []byte
	commands = (&command.PutUser{Name: "operator", Tags: []string{"administrator"}}).Append(commands)
	commands = (&command.PutPermission{VHost: "/", User: "operator", Configure: ".*", Write: ".*", Read: ".*"}).Append(commands)
	if s.IsLocked("/") { // A lock survives, and would refuse the limits and the session.
		commands = (&command.LockVHost{Name: "/", Unlock: true}).Append(commands)
	}
	commands = (&command.PutVHostLimits{VHost: "/", MaxConnections: command.NoLimit, MaxQueues: command.NoLimit}).Append(commands)
	commands = (&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/", User: "operator"}).Append(commands)
	commands = (&command.OpenChannel{Ref: ref}).Append(commands)
	// Remove expired messages first, because they cannot be delivered. Refound defers the end of a
	// retention period to the next millisecond.
	s.Apply(s.applied+1, command.AppendEntry(nil, s.env.NowMillis+1, [][]byte{command.AppendTick(nil)}))
	const ticksMax = 2000
	first := s.applied
	for due, ok := s.NextDeadline(); ok && due <= s.env.NowMillis; due, ok = s.NextDeadline() {
		if s.applied-first > ticksMax {
			t.Fatalf("a Tick is still due after %d Ticks", ticksMax)
		}
		s.Apply(s.applied+1, command.AppendEntry(nil, s.env.NowMillis, [][]byte{command.AppendTick(nil)}))
	}
	want := 0
	for _, q := range s.Queues("/") {
		if q.Stream != nil {
			continue // basic.get would close the session
		}
		if mustDeliver(s, s.vhosts["/"].queues[q.Name]) {
			want++
		}
		if q.Paused {
			commands = (&command.PauseQueue{Ref: ref, Name: q.Name, Resume: true}).Append(commands)
		}
		commands = (&command.Get{Ref: ref, Queue: q.Name, NoAck: true}).Append(commands)
	}
	// Count deliveries instead of comparing queue lengths, because a get can uncover an expired
	// message, whose dead letter may be routed to several queues.
	var got deliveryCount
	s.options.Sink = &got
	s.Apply(s.applied+1, command.AppendEntry(nil, s.env.NowMillis, [][]byte{command.AppendOriginOpen(nil, o), command.AppendBatch(nil, o, 1, commands)}))
	if int(got) < want && s.VHostNames()[0] == "/" {
		t.Fatalf("deliveries after Refound = %d, want at least %d", got, want)
	}
}

// mustDeliver reports whether a get is certain to find a message in q once q is not paused.
func mustDeliver(s *State, q *queue) bool {
	_, next, _ := s.frontMessage(q)
	if q.scheduler != nil { // A rate or a paused key may hold back every message.
		next = s.selectNext(q, nil).entry
	}
	if next == 0 {
		return q.scheduler == nil && q.ready() > 0
	}
	// A get cancels a member of a canceled inner batch instead of delivering it.
	return canceledInnerBatchOf(s, next) == nil
}

// deliveryCount is a Sink that counts deliveries.
type deliveryCount int

func (c *deliveryCount) Emit(e *Effect) {
	if e.Kind == Delivered {
		*c++
	}
}

func TestRefoundNeedsAnIndexOfItsOwn(t *testing.T) {
	s := New(Options{})
	s.Apply(7, command.AppendEntry(nil, 0, [][]byte{command.AppendTick(nil)}))
	defer func() {
		if recover() == nil {
			t.Error("Refound accepted an index that was already applied")
		}
	}()
	s.Refound(7)
}

// The record of RunOrigin belongs to no node, so it survives Refound.
func TestRefoundKeepsTheClusterEpoch(t *testing.T) {
	s := New(Options{Check: true})
	run, node := command.Origin{Node: RunOrigin, Boot: 7}, command.Origin{Node: "n1-00000000", Boot: 3}
	s.Apply(1, command.AppendEntry(nil, 1, [][]byte{command.AppendOriginOpen(nil, run), command.AppendOriginDown(nil, run), command.AppendOriginOpen(nil, node)}))
	s.Refound(2)
	if got := s.Origins(); len(got) != 1 || got[0].Origin != run || got[0].Open {
		t.Errorf("Origins() = %+v, want only the closed RunOrigin", got)
	}
}

// Refound marks every message as redelivered, although it may never have been delivered.
func TestScheduledJobIsNoRetryInANewCluster(t *testing.T) {
	d := newDriverAt(t, feature.Level6)
	d.declare("q", table(argDelayedRetry, "failed", argDelayedRetryMin, int32(1000)))
	d.apply(jobFor("q", "failed"), getFrom("q"), nackAll(true), jobWithHeaders("q", "later", "x-run-in", int32(9000)))
	d.state.Refound(d.index + 1)
	if got, want := d.state.ownJobs(d.state.vhosts["/"].queues["q"], false), (JobCounts{Retrying: 1, Scheduled: 1}); got != want {
		t.Errorf("jobs = %+v, want %+v", got, want)
	}
	for _, m := range d.messages("q") {
		if got := m.Forecast().Retrying; got != (string(m.Body) == "failed") {
			t.Errorf("the job %s counts as retrying: %v", m.Body, got)
		}
	}
}
