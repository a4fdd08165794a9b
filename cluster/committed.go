package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

// Raft does not store its commit index, so a node that starts without a leader would apply only its
// snapshot. It would lack the users with which an operator promotes it, and the messages that a
// backup must save. A node therefore records an entry that it knows to be committed, and applies
// its log up to that entry when it starts.
//
// A committed entry stays committed, so a record that is old or missing does no harm. The node
// then applies less until it hears from a leader.

const (
	committedFile = "committed"
	// commitRecordInterval is how far the record may lag. A standby's record lags that much only
	// after a power failure, because a standby also writes it before it applies an entry.
	commitRecordInterval = 250 * time.Millisecond
)

// logPosition identifies a log entry.
type logPosition struct{ index, term uint64 }

// commitRecord is the file that names a committed entry. It holds the index and the term as uint64,
// and a CRC-32 of the server ID and those two fields. The record is thus void for the server that
// takes over the directory after a promotion, a recovery or a rejoin.
type commitRecord struct {
	path, server string
	skipSync     bool // the log is not in the data directory either; see Config.Stores

	mu      sync.Mutex    // serializes writes
	written atomic.Uint64 // the index in the file; changed with mu held
	synced  atomic.Uint64 // an index that was in the file before an fsync
}

func (r *commitRecord) encode(p logPosition) []byte {
	return encodePositions(r.server, guard.Position{Index: p.index, Term: p.term})
}

// read returns the zero position if there is no valid record.
func (r *commitRecord) read() logPosition {
	b, _ := os.ReadFile(r.path) // An unreadable record counts as missing.
	positions := decodePositions(r.server, b)
	if len(positions) != 1 {
		return logPosition{}
	}
	return logPosition{positions[0].Index, positions[0].Term}
}

// RecordedCommit returns the last entry that a stopped node has recorded as committed, or 0. The
// node had applied that entry, unless it is a standby that failed to apply it.
func RecordedCommit(dataDir string) uint64 {
	id, _ := datadir.ReadIdentity(dataDir) // Without an identity, no record is valid.
	r := commitRecord{path: filepath.Join(dataDir, committedFile), server: id.Server}
	return r.read().index
}

// write overwrites the record in place, unless it already names that entry or a later one.
func (r *commitRecord) write(p logPosition) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.index <= r.written.Load() {
		return nil
	}
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(r.encode(p))
	if err = errors.Join(err, f.Close()); err == nil {
		r.written.Store(p.index)
	}
	return err
}

// sync makes the last write durable. It does not delay other writes.
func (r *commitRecord) sync() error {
	written, synced := r.written.Load(), r.synced.Load()
	if written == synced || r.skipSync {
		return nil
	}
	f, err := os.OpenFile(r.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = errors.Join(f.Sync(), f.Close())
	if err == nil && synced == 0 {
		err = datadir.SyncFolder(filepath.Dir(r.path))
	}
	if err == nil {
		r.synced.Store(written)
	}
	return err
}

// commitState is a Group's record of a committed entry, and the replay up to that entry.
type commitState struct {
	record commitRecord
	// atStart is the last entry that was known to be committed when the Group opened. It is zero if
	// the log has no such entry.
	atStart logPosition
	// replayedAt is nil until Raft has been told of atStart. See isOwnContact.
	replayedAt atomic.Pointer[time.Time]
	// syncedAsStandby is set after a standby's first record. Only the apply goroutine uses it.
	syncedAsStandby bool
}

// loadCommitRecord runs when the stores are open, and before Raft starts.
func (g *Group) loadCommitRecord() {
	r := &g.commit.record
	r.path, r.server, r.skipSync = g.dir.File(committedFile), g.self, g.cfg.Stores != nil
	g.commit.atStart = lastKnownCommit(g.stores.Logs, r.read())
	r.written.Store(g.commit.atStart.index)
	g.loadTermHistory()
	g.fsm.beforeApply = func(l *raft.Log) {
		g.terms.addIfFirstOfTerm(g.stores.Logs, l)
		g.recordAsStandby(l)
	}
}

// lastKnownCommit returns the last entry in the log that is committed if recorded is, or the zero
// position if the log does not have the recorded entry.
//
// A leader appends a configuration only when the previous one is committed. Raft relies on that
// when it starts, and takes no snapshot until it has applied that previous configuration.
func lastKnownCommit(logs raft.LogStore, recorded logPosition) logPosition {
	var l raft.Log
	if recorded.index == 0 || logs.GetLog(recorded.index, &l) != nil || l.Term != recorded.term {
		return logPosition{}
	}
	committed, configuration := recorded, recorded
	for i := recorded.index + 1; logs.GetLog(i, &l) == nil; i++ {
		if l.Type == raft.LogConfiguration {
			committed, configuration = configuration, logPosition{l.Index, l.Term}
		}
	}
	return committed
}

// replaySliceEntries is how many entries are replayed at once. Raft answers no heartbeat while it
// is busy with them.
const replaySliceEntries = 256

// replayCommitted makes Raft apply the entries that were known to be committed at the start. It
// waits while there is a leader, which has the same effect.
func (g *Group) replayCommitted() {
	last := g.commit.atStart
	for g.ctx.Err() == nil {
		in := g.instance()
		reached := func() uint64 { return max(in.raft.CommitIndex(), in.raft.AppliedIndex()) }
		from := reached()
		if from >= last.index {
			break
		}
		leader, term, leads := in.leadership()
		if leader != "" || leads {
			select {
			case <-time.After(leadershipPollInterval):
			case <-g.ctx.Done():
			}
			continue
		}
		err := in.transport.InjectCommit(g.ctx, term, last.index, last.term, min(from+replaySliceEntries, last.index))
		// Raft ignores a request of an old term, which is worth repeating.
		if err != nil || reached() == from && in.raft.CurrentTerm() == term {
			break
		}
	}
	g.commit.replayedAt.Store(new(time.Now()))
}

// isOwnContact reports whether Raft's last contact was with replayCommitted, and not with a leader.
func (g *Group) isOwnContact(r *raft.Raft, contact time.Time) bool {
	if _, leader := r.LeaderWithID(); leader != "" || g.commit.atStart.index == 0 {
		return false
	}
	replayedAt := g.commit.replayedAt.Load()
	return replayedAt == nil || !contact.After(*replayedAt)
}

// recordAsStandby records an entry before a standby applies it. Whatever the standby has shown of
// its state is then still there after a restart. The first record is synced, so that a new standby
// can be promoted from the moment it is ready. Other nodes do not make their clients wait for this.
func (g *Group) recordAsStandby(l *raft.Log) {
	if !g.machine.Layout().IsStandby(g.self) {
		return
	}
	err := g.commit.record.write(logPosition{l.Index, l.Term})
	if err == nil && !g.commit.syncedAsStandby {
		g.commit.syncedAsStandby = true
		err = g.commit.record.sync()
	}
	g.warnOfCommitRecord(err)
}

// recordCommits records the last applied entry regularly, and once more when the Group closes.
func (g *Group) recordCommits() {
	tick := time.NewTicker(commitRecordInterval)
	defer tick.Stop()
	for isOpen := true; isOpen; {
		select {
		case <-tick.C:
		case <-g.ctx.Done():
			isOpen = false
		}
		g.warnOfCommitRecord(errors.Join(g.recordApplied(), g.saveTermHistory()))
	}
}

func (g *Group) recordApplied() error {
	r, applied := &g.commit.record, g.fsm.applied.Load()
	var l raft.Log
	// If the log lacks the entry, a snapshot has it.
	if applied > r.written.Load() && g.stores.Logs.GetLog(applied, &l) == nil {
		if err := r.write(logPosition{l.Index, l.Term}); err != nil {
			return err
		}
	}
	return r.sync()
}

func (g *Group) warnOfCommitRecord(err error) {
	if err != nil && g.warnCooldown.Over("commit record") {
		g.log.Warn("cannot record how much of the log is committed", "error", err)
	}
}
