package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
	"pgregory.net/rapid"
)

// TestReplicasAgreeOverSeeds applies random histories to replicas of every style. For a longer run:
//
//	go test ./fsm -run ReplicasAgreeOverSeeds -rapid.checks 5000
func TestReplicasAgreeOverSeeds(t *testing.T) {
	t.Parallel()
	rapid.Check(t, seeds.Limit(t, 10, func(t *rapid.T) {
		compareOnHistory(newEntryGenerator(t, rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)), 40)
	}))
}

// compareOnHistory applies a number of random entries to replicas of every style, and compares the
// replicas after each one.
func compareOnHistory(g *entryGenerator, entries int) {
	history := historyReporter{t: g.t}
	set := newReplicaSet(&history, g.origins[0], stylePlain, styleRestored, styleLoaded, stylePerturbed)
	set.add(oneOf(g, g.origins[:2]), styleFrozen)
	set.exactLevel3 = true
	g.state = set.first()
	g.state.limits = g.limits()
	defer history.explainPanic()
	for range entries {
		entry, text := g.entry()
		history.lines = append(history.lines, fmt.Sprintf("%d: %s", g.state.applied+1, text))
		set.step(entry)
	}
}

// TestNoPoisonCandidateIsOverlookedOverSeeds checks the invariants in many histories in which
// clients disconnect with unacked messages. That is much faster than comparing replicas, and a
// missing call of requestSearch shows in only a few histories.
func TestNoPoisonCandidateIsOverlookedOverSeeds(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, seeds.Count(t, 20, 200)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := newEntryGenerator(t, rand.NewPCG(seed, 4))
			g.emphasis, g.levelMin, g.levelMax = lostClients, feature.LevelMax, feature.LevelMax
			g.state = New(Options{Check: true})
			g.state.limits = g.limits()
			history := historyReporter{t: t}
			defer history.explainPanic()
			for index := uint64(1); index <= 40; index++ {
				entry, text := g.entry()
				history.lines = append(history.lines, fmt.Sprintf("%d: %s", index, text))
				g.state.Apply(index, entry)
			}
		})
	}
}

// historyReporter adds the entries that were applied so far to a failure.
type historyReporter struct {
	t      fataler
	lines  []string
	failed bool
}

// Fatalf implements fataler.
func (h *historyReporter) Fatalf(format string, args ...any) {
	h.failed = true
	h.t.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(h.lines, "\n"))
}

// explainPanic turns a panic into a failure that lists the history. It must be deferred.
func (h *historyReporter) explainPanic() {
	if h.failed {
		return // rapid ends a test with a panic of its own
	}
	if fault := recover(); fault != nil {
		h.Fatalf("%v", fault)
	}
}

// Probe answers a command from the local state, without a log entry. If it does, applying that
// command must give the same reply and change nothing.
func TestProbesAgreeWithApplyOverSeeds(t *testing.T) {
	rapid.Check(t, seeds.Limit(t, 10, func(t *rapid.T) {
		g := newEntryGenerator(t, rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		r := newTestReplica(g.origins[0])
		for index := uint64(1); index <= 40; index++ {
			g.state = r.state
			entry, _ := g.entry()
			r.state.Apply(index, entry)
			if due, ok := r.state.NextDeadline(); index > 2 && (!ok || due > r.state.env.NowMillis) {
				compareProbes(t, g, r, index+1)
			}
		}
	}))
}

// compareProbes probes a few random commands, and compares each answer with the result of applying
// the command to a copy of the replica.
func compareProbes(t fataler, g *entryGenerator, r *testReplica, index uint64) {
	record := r.state.origins[r.local.Node]
	if record == nil || !record.open || record.boot != r.local.Boot {
		return
	}
	for range 4 {
		c := g.probeCommand(r.local)
		before := snapshotBytes(t, r.state)
		reply, ok := r.state.Probe(r.local, c.Append(nil))
		if !bytes.Equal(snapshotBytes(t, r.state), before) {
			t.Fatalf("Probe(%T%+v) changed the state", c, c)
		}
		if !ok {
			continue
		}
		idle := (&command.Grant{Ref: reply.Ref, Tag: "nobody's"}).Append(nil)
		with, without := *r, *r
		with.restore(t)
		without.restore(t)
		with.effects, without.effects = nil, nil
		now := r.state.env.NowMillis
		with.state.Apply(index, command.AppendEntry(nil, now, [][]byte{command.AppendBatch(nil, r.local, record.lastBatch+1, c.Append(idle))}))
		without.state.Apply(index, command.AppendEntry(nil, now, [][]byte{command.AppendBatch(nil, r.local, record.lastBatch+1, idle)}))
		if !bytes.Equal(snapshotBytes(t, with.state), snapshotBytes(t, without.state)) {
			t.Fatalf("%T%+v changes the state, although Probe answered it", c, c)
		}
		want := append([]string{fmt.Sprintf("%+v", reply)}, without.effects...)
		if noWait := len(with.effects) == len(without.effects); !noWait && !slices.Equal(with.effects, want) {
			t.Fatalf("%T%+v has the effects\n%s\nbut Probe replied\n%s", c, c, strings.Join(with.effects, "\n"), want[0])
		}
	}
}

// probeCommand draws a command that Probe may answer.
func (g *entryGenerator) probeCommand(o command.Origin) command.Command {
	ref := g.ref(o)
	switch g.n("probed", 1, 4) {
	case 1:
		return &command.Get{Ref: ref, Queue: g.queueName(), NoAck: g.flag("no-ack")}
	case 2:
		return &command.Bind{Ref: ref, Source: oneOf(g, []string{"amq.fanout", "amq.topic", "e"}), Destination: oneOf(g, []string{"a", "b"}), Key: g.key()}
	case 3:
		return &command.DeclareExchange{Ref: ref, Name: g.exchangeName(), Type: "direct", Durable: true, Passive: g.flag("passive")}
	}
	name := g.queueName()
	c := &command.DeclareQueue{Ref: ref, Name: name, Durable: true, Passive: g.flag("passive"), ServerNamed: true}
	for _, q := range g.state.collectObjects().queues {
		if q.name == name {
			c.Arguments, c.AutoDelete = q.arguments, q.autoDelete
		}
	}
	return c
}

// testLimits are low enough for random entries to reach them.
var testLimits = limits{bulkBudget: 2, work: workMax, deadQueueMessages: 2, producers: 3, movesRunning: 2, movesKept: 3, auditBytes: 200, signOutsPerUser: 1, reports: 2, requests: 4, uniqueJobs: 3, partitions: 6, vhostPartitions: 6}

// testReplica is a single State with testLimits that checks its invariants after every entry and
// records its effects as text.
type testReplica struct {
	state   *State
	local   command.Origin
	limits  limits
	effects []string
}

func newTestReplica(local command.Origin) *testReplica {
	r := &testReplica{local: local}
	r.state = New(Options{Sink: r, Check: true})
	r.limits = testLimits
	r.state.limits = r.limits
	r.state.SetLocal(local)
	return r
}

// limit sets the bulk budget of an entry.
func (r *testReplica) limit(bulkMoves int) {
	r.limits.bulkBudget = bulkMoves
	r.state.limits = r.limits
}

// Emit implements Sink.
func (r *testReplica) Emit(e *Effect) {
	c := *e
	r.effects = append(r.effects, fmt.Sprintf("%+v", c))
}

// restore replaces the replica's state with one that is restored from its snapshot.
func (r *testReplica) restore(t fataler) {
	restored, err := Restore(Options{Sink: r, Check: true}, bytes.NewReader(snapshotBytes(t, r.state)))
	if err != nil {
		t.Fatalf("restore: %v", err)
	}
	restored.limits = r.limits
	restored.SetLocal(r.local)
	restored.checkpoint = r.state.checkpoint
	copyLevel3Gaps(restored, r.state)
	r.state = restored
}

// snapshotBytes returns a complete snapshot of the state.
func snapshotBytes(t fataler, s *State) []byte {
	sn := s.Freeze()
	defer s.Thaw(sn)
	return writeSnapshot(t, sn)
}

func writeSnapshot(t fataler, sn *Snapshot) []byte {
	var b bytes.Buffer
	if n, err := sn.WriteTo(&b); err != nil || n != int64(b.Len()) {
		t.Fatalf("WriteTo() = %d, %v; want %d, nil", n, err, b.Len())
	}
	return b.Bytes()
}
