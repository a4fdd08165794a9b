package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Raft does not reveal how much of the log a follower has, so the transport reports it. Replication
// only records an index. Sizes and times are looked up when somebody asks for the lag.

// progressTracker records how far each follower has come in the latest term that this node has
// led. The zero value is ready to use, and it is safe for concurrent use.
type progressTracker struct {
	mu        sync.Mutex // guards the fields below
	term      uint64
	electedAt uint64 // last log index when the term's first leaderState began, or 0 before that
	byServer  map[raft.ServerID]*progress
}

// progress is the state of the replication to one follower.
type progress struct {
	known      bool   // the follower has responded in this term
	stored     uint64 // its last index, if known is set
	gap        logGap // cached, because compaction deletes what it is derived from
	installing bool
	installs   []time.Time // when the recent snapshot transfers began, oldest first
}

// logGap describes the start of the entries that a follower lacks.
type logGap struct {
	after     uint64    // index of the last entry that the follower has
	offset    int64     // see storage.Usage.Offset
	writtenAt time.Time // of the entry that follows; zero if the gap has not been looked up
}

// enterLocked forgets the earlier terms, and reports whether term is the latest one.
func (t *progressTracker) enterLocked(term uint64) bool {
	if term > t.term {
		t.term, t.electedAt, t.byServer = term, 0, map[raft.ServerID]*progress{}
	}
	return term == t.term && t.byServer != nil
}

// begin records that this node leads term, and that its log ends at lastIndex.
func (t *progressTracker) begin(term, lastIndex uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.enterLocked(term) && t.electedAt == 0 {
		t.electedAt = lastIndex
	}
}

// update calls change with the progress of a follower, unless a later term has begun.
func (t *progressTracker) update(id raft.ServerID, term uint64, change func(*progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.enterLocked(term) {
		return
	}
	p := t.byServer[id]
	if p == nil {
		p = &progress{}
		t.byServer[id] = p
	}
	change(p)
}

// recordStored implements guard.Hooks.Stored.
func (t *progressTracker) recordStored(id raft.ServerID, term, index uint64) {
	t.update(id, term, func(p *progress) { p.known, p.stored = true, index })
}

// storedBy returns the last index that a follower has reported in term, or 0.
func (t *progressTracker) storedBy(id raft.ServerID, term uint64) (index uint64) {
	t.update(id, term, func(p *progress) { index = p.stored })
	return index
}

// beginInstall records that a snapshot is being sent, until end is called.
func (t *progressTracker) beginInstall(id raft.ServerID, now time.Time) (end func()) {
	t.mu.Lock()
	term := t.term
	t.mu.Unlock()
	t.update(id, term, func(p *progress) {
		p.installing = true
		p.installs = append(p.installs, now)
		p.installs = p.installs[max(0, len(p.installs)-replicated.RecentSnapshotsMax):]
	})
	return func() { t.update(id, term, func(p *progress) { p.installing = false }) }
}

// list returns a copy of the progress of the given followers, and forgets all others. It returns
// nil unless begin was last called for term.
func (t *progressTracker) list(term uint64, followers []raft.ServerID) map[raft.ServerID]progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term != t.term || t.electedAt == 0 {
		return nil
	}
	maps.DeleteFunc(t.byServer, func(id raft.ServerID, _ *progress) bool { return !slices.Contains(followers, id) })
	list := make(map[raft.ServerID]progress, len(followers))
	for _, id := range followers {
		var p progress
		if recorded := t.byServer[id]; recorded != nil {
			p = *recorded
		}
		if !p.known {
			p.stored = t.electedAt
		}
		list[id] = p
	}
	return list
}

// lagMeter turns the progress of followers into their lag at one moment.
type lagMeter struct {
	logs      raft.LogStore
	usage     *storage.Usage
	committed uint64
	now       time.Time
}

// measure returns the lag of a follower, and updates p.gap.
func (m *lagMeter) measure(p *progress) replicated.Lag {
	lag := replicated.Lag{Known: p.known, Installing: p.installing, HeadroomBytes: m.usage.KeepBytes()}
	for _, began := range p.installs {
		if m.now.Sub(began) < replicated.RecentSnapshotsWindow {
			lag.RecentSnapshots++
		}
	}
	if p.stored >= m.committed {
		return lag
	}
	first, _ := m.logs.FirstIndex()
	if p.gap.after != p.stored || p.gap.writtenAt.IsZero() {
		p.gap = m.lookUpGap(p.stored, first)
	}
	lag.Entries = m.committed - p.stored
	lag.Bytes = max(1, m.usage.Offset(m.committed)-p.gap.offset)
	if !p.gap.writtenAt.IsZero() {
		lag.Age = max(0, m.now.Sub(p.gap.writtenAt)) // an earlier leader's clock may be ahead
	}
	// Raft also needs the last entry that the follower has, to verify the follower's log.
	lag.NeedsSnapshot = max(p.stored, 1) < first
	lag.HeadroomBytes = max(0, lag.HeadroomBytes-lag.Bytes)
	if lag.NeedsSnapshot {
		lag.HeadroomBytes = 0
	}
	return lag
}

// lookUpGap describes the entries after the index stored, in a log that starts at first.
func (m *lagMeter) lookUpGap(stored, first uint64) logGap {
	gap := logGap{after: stored, offset: m.usage.Offset(stored)}
	// The entry with which a cluster is bootstrapped has no time, so two entries may be needed.
	from := max(stored+1, first)
	for index := from; index <= from+1 && gap.writtenAt.IsZero(); index++ {
		var entry raft.Log
		if m.logs.GetLog(index, &entry) == nil {
			gap.writtenAt = entry.AppendedAt
		}
	}
	return gap
}

// Lags implements replicated.Peers.
func (g *Group) Lags() map[string]replicated.Lag {
	in := g.instance()
	if in == nil {
		return nil
	}
	_, term, leads := in.leadership()
	if !leads {
		return nil
	}
	var followers []raft.ServerID
	for _, s := range latestServers(in.raft) {
		if string(s.ID) != g.self {
			followers = append(followers, s.ID)
		}
	}
	meter := lagMeter{logs: g.stores.Logs, usage: g.fsm.usage, committed: in.raft.CommitIndex(), now: time.Now()}
	lags := map[string]replicated.Lag{}
	for id, p := range g.progress.list(term, followers) {
		lags[string(id)] = meter.measure(&p)
		g.progress.update(id, term, func(recorded *progress) { recorded.gap = p.gap })
	}
	return lags
}

// LeaderContact implements replicated.Peers.
func (g *Group) LeaderContact() time.Time {
	in := g.instance()
	if in == nil {
		return time.Time{}
	}
	if in.raft.State() == raft.Leader {
		return time.Now()
	}
	contact := in.raft.LastContact()
	if g.isOwnContact(in.raft, contact) {
		return time.Time{}
	}
	return contact
}

const standbyWatchInterval = time.Second

// watchStandbys measures the lag regularly while the cluster has standbys, so that the start of a
// gap is looked up before compaction deletes it. It also keeps the log for a standby that is still
// catching up after a snapshot.
func (ls *leaderState) watchStandbys(ctx context.Context) {
	tick := time.NewTicker(standbyWatchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		standbys := ls.g.machine.Layout().Standbys()
		if len(standbys) == 0 {
			continue
		}
		committed, lags := ls.raft.CommitIndex(), ls.g.Lags()
		for _, server := range standbys {
			if lag := lags[server]; lag.Known && lag.Bytes > lag.HeadroomBytes && lag.Entries <= committed {
				ls.g.fsm.usage.AdvanceStandby(server, committed-lag.Entries, lag.Bytes, time.Now())
			}
		}
	}
}

// beginInstall implements guard.Hooks.Installing.
func (g *Group) beginInstall(id raft.ServerID, index uint64) (end func(installed bool)) {
	holdLog := g.fsm.usage.Installs.Begin
	if g.isPassiveStandby(id) {
		holdLog = g.fsm.usage.BeginStandbyInstall
	}
	releaseLog := holdLog(string(id), index)
	endProgress := g.progress.beginInstall(id, time.Now())
	return func(installed bool) {
		releaseLog(installed)
		endProgress()
	}
}
