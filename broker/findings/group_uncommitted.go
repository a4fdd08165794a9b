package findings

import (
	"cmp"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/group"
)

// This file has the finding about partitions in which a Kafka consumer group has no offset. Their
// records may be older than the consumer, which may have started at the end and have nothing to
// commit. That is only a note. A record that arrives after a rebalance must be read wherever the
// consumer has started, so it leads to a warning.

// uncommittedMemory is what the rule remembers of a group. It watches one partition at a time, so
// that its size does not depend on the number of partitions.
type uncommittedMemory struct {
	state      group.State
	generation int32
	// settledMillis is the state's time in the first round after the last rebalance. Later records
	// are new.
	settledMillis int64
	laggingSince  time.Time // zero while no uncommitted partition has records
	watched       watchedPartition
	waited        bool // the last round found that a transaction hid the watched records
}

// watchedPartition is an uncommitted partition with new records. The zero value means none.
type watchedPartition struct {
	fsm.UncommittedPartition
	since time.Time
}

// uncommittedPatience returns how long a partition's records may wait for the first commit.
func uncommittedPatience(p fsm.UncommittedPartition) time.Duration {
	return 2 * lateAfterOrDefault(p.LateAfterMillis)
}

func (w *watchedPartition) due() time.Time {
	return w.since.Add(uncommittedPatience(w.UncommittedPartition))
}

// examineUncommitted returns the number of partitions that it has examined.
func examineUncommitted(r *round, s *fsm.State, g *fsm.GroupView, m *uncommittedMemory) (examined int) {
	isRebalancing := g.State != group.Stable && g.State != group.Empty
	if m.settledMillis == 0 || isRebalancing || g.State != m.state || g.Generation != m.generation {
		m.state, m.generation, m.settledMillis = g.State, g.Generation, s.NowMillis()
	}
	before := m.watched
	m.watched = watchedPartition{}
	if g.UncommittedLag == 0 {
		m.laggingSince, m.waited = time.Time{}, false
		return 0
	}
	m.laggingSince = cmp.Or(m.laggingSince, r.now)

	var largest fsm.UncommittedPartition
	for p := range s.UncommittedPartitions(g.VHost, g.Name) {
		examined++
		if p.Lag > largest.Lag {
			largest = p
		}
		switch {
		case p.GroupPartition == before.GroupPartition: // A rebalance does not read its records.
			m.watch(watchedPartition{p, before.since})
		case p.NewestMillis > m.settledMillis:
			m.watch(watchedPartition{p, r.now})
		}
	}
	hider := m.findTransaction(r, s)
	switch isDue := m.watched.Lag > 0 && !r.now.Before(m.watched.due()); {
	case isDue && hider != nil:
		addUncommittedWaiting(r, g, m.watched, hider)
	case isDue:
		addUncommittedWarning(r, g, m.watched)
	case largest.Lag > 0 && r.now.Sub(m.laggingSince) >= uncommittedPatience(largest):
		addUncommittedNote(r, g, largest, m.laggingSince)
	}
	return examined
}

// watch keeps the partition that is due first.
func (m *uncommittedMemory) watch(p watchedPartition) {
	if m.watched.Lag == 0 || p.due().Before(m.watched.due()) {
		m.watched = p
	}
}

// findTransaction returns the open transaction that has hidden the watched records since they were
// first seen, or nil. Once it has ended, the group gets the usual time to commit.
func (m *uncommittedMemory) findTransaction(r *round, s *fsm.State) *openTransaction {
	t := oldestTransaction(s, m.watched.Serial)
	if t != nil && t.StartMillis <= m.watched.since.UnixMilli() {
		m.waited = true
		return t
	}
	if m.waited {
		m.waited, m.watched.since = false, r.now
	}
	return nil
}

func addUncommittedWaiting(r *round, g *fsm.GroupView, p watchedPartition, t *openTransaction) {
	object := Object{KindGroup, g.VHost, g.Name}
	f := &Finding{Code: GroupUncommitted, Object: object, Since: p.since, ReadQueue: p.Topic}
	r.addWaiting(f, t, func(d *Description) { d.summarize("%s", object) })
}

func addUncommittedWarning(r *round, g *fsm.GroupView, p watchedPartition) {
	age, isRunning, topic := r.now.Sub(p.since), g.MemberCount > 0, Object{KindStream, g.VHost, p.Topic}
	addUncommitted(r, g, p.UncommittedPartition, Warning, p.since, func(d *Description) {
		d.Summary += ", although new messages arrived at least " + phrase.Duration(age) + " ago"
		if !isRunning {
			d.Impact = "no member is running, and one that starts at the end of the partition will skip them"
			d.advise("start a consumer with auto.offset.reset=earliest, or delete the group if it is no longer used")
			return
		}
		d.Impact = "a member may be stuck on its first record, or may have skipped those messages"
		const advice = "look for errors in the members' logs. If they commit rarely or never on purpose, " +
			"raise the topic's late-after"
		if !d.mayRead { // The command would name the topic.
			d.advise(advice)
			return
		}
		d.suggest(advice, topic.set("late-after", "DURATION"))
	})
}

func addUncommittedNote(r *round, g *fsm.GroupView, p fsm.UncommittedPartition, since time.Time) {
	addUncommitted(r, g, p, Info, since, func(d *Description) {
		d.Impact = "the partition's messages count toward its lag. This is normal if its consumers start at the end of a partition. " +
			"Otherwise, a member may be stuck on its first record"
		d.advise("if the group should read those messages, look for errors in the members' logs")
		d.advise("if it should not, wait for its first commit, or stop it and use triagemq group reset")
	})
}

func addUncommitted(
	r *round, g *fsm.GroupView, p fsm.UncommittedPartition, severity Severity, since time.Time,
	explain func(d *Description),
) {
	object, members := Object{KindGroup, g.VHost, g.Name}, g.MemberCount
	f := &Finding{
		Code: GroupUncommitted, Severity: severity, Object: object, Label: "no offset", Since: since, ReadQueue: p.Topic,
	}
	r.add(f, func(d *Description) {
		d.summarize("%s has committed no offset in partition %d of %s (lag %d)",
			object, p.Partition, d.named("topic", p.Topic), p.Lag)
		explain(d)
		d.suggest("to see its members and its lag in each partition, run", object.command("group show"))
		d.privateFact("topic", p.Topic)
		d.fact("partition", p.Partition)
		d.fact("lag", p.Lag)
		d.fact("members", members)
	})
}
