package broker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
)

const (
	backupsMax           = 2                // concurrent backups; each keeps a snapshot open
	backupCatchUpTimeout = 15 * time.Second // to find a leader and apply its commit index
	snapshotHeadBytes    = 4 << 10
	backupBufferBytes    = 256 << 10
)

// ErrBackupMayBeStale means that a node has refused a backup, because it could not catch up with a
// leader.
var ErrBackupMayBeStale = errors.New("a backup from this node may lack confirmed messages")

// Backup is an open backup that is ready to be written. The caller must close it.
type Backup struct {
	Header    backup.Header
	SizeBytes int64 // size of the state; the backup file is slightly larger
	// MayBeStale is set if the node could not catch up with a leader first.
	MayBeStale bool

	snapshot replicated.Snapshot
	in       *bufio.Reader
	release  func()
}

// OpenBackup prepares a backup that contains everything that any node confirmed before the call. It
// reads a snapshot on this node's disk, and takes one first unless a recent enough one exists. A
// backup therefore puts no load on the leader, needs no second copy of the state in memory, and is
// not affected by later entries. It has no bytes of the messages that were removed from queues,
// except that a stale backup, or one that is taken in repair mode, may include unfinished purges.
//
// OpenBackup returns ErrBusy if two backups are already in progress on this node, and wraps
// ErrBackupMayBeStale if the node cannot catch up with a leader. Any other error means that this
// node cannot provide a backup at the moment.
func (n *Node) OpenBackup(ctx context.Context) (*Backup, error) { return n.startBackup(ctx, false) }

// OpenBackupAllowingStale is like OpenBackup, but a node that cannot catch up with a leader offers
// everything that it knows to be committed, which may be all that is left of its cluster.
func (n *Node) OpenBackupAllowingStale(ctx context.Context) (*Backup, error) {
	return n.startBackup(ctx, true)
}

func (n *Node) startBackup(ctx context.Context, allowStale bool) (*Backup, error) {
	if !n.isAttached() {
		return nil, ErrStarting
	}
	select {
	case n.backupSlots <- struct{}{}:
	default:
		return nil, ErrBusy
	}
	release := sync.OnceFunc(func() { <-n.backupSlots })
	b, err := n.openBackup(ctx, allowStale)
	if err != nil {
		release()
		return nil, err
	}
	b.release = release
	n.logger.Info("backup started", "index", b.Header.Index, "bytes", b.SizeBytes)
	return b, nil
}

func (n *Node) openBackup(ctx context.Context, allowStale bool) (*Backup, error) {
	index, mayBeStale, err := n.backupIndex(ctx, allowStale)
	if err != nil {
		return nil, err
	}
	var stateMillis int64
	if mayBeStale {
		n.replica.view(func(s *fsm.State) { index, stateMillis = max(index, s.Applied()), s.NowMillis() })
	} else if _, paused := n.timerPause(); paused {
		n.logger.Info("this backup may contain purged messages, because repair mode does not finish purges")
	} else if index, err = n.indexAfterRemovals(ctx, index); err != nil {
		return nil, err
	}
	s, err := n.log.FreshSnapshot(ctx, index)
	if err != nil {
		return nil, fmt.Errorf("cannot take a snapshot for the backup: %w", err)
	}
	packed, err := withoutRemnants(s)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read the snapshot for the backup: %w", err), s.Close())
	}
	b := &Backup{snapshot: s, SizeBytes: s.SizeBytes, MayBeStale: mayBeStale, in: bufio.NewReaderSize(packed, backupBufferBytes)}
	head, err := b.in.Peek(snapshotHeadBytes)
	if err == nil || errors.Is(err, io.EOF) {
		head, _ = datafile.StateOf(head)
		var level uint32
		if level, err = fsm.SnapshotLevel(head); err == nil {
			b.Header = backup.Header{
				Cluster: s.Cluster, Node: n.cfg.Name, Index: s.Index, Term: s.Term, FeatureLevel: level, Product: n.cfg.Version, Created: time.Now().UTC(),
			}
			if mayBeStale {
				b.Header.MayBeStale, b.Header.LastLogIndex = true, s.LastLogIndex
				b.Header.StateTime = time.UnixMilli(stateMillis).UTC()
			}
			return b, nil
		}
	}
	return nil, errors.Join(err, s.Close())
}

// indexAfterRemovals waits for the removals that are in progress. It returns a log index, at least
// index, from which snapshots lack their messages.
func (n *Node) indexAfterRemovals(ctx context.Context, index uint64) (uint64, error) {
	var removals fsm.Removals
	n.replica.view(func(s *fsm.State) { removals = s.Removals() })
	for {
		var finished bool
		var applied uint64
		n.replica.view(func(s *fsm.State) { finished, applied = s.HasFinished(removals), s.Applied() })
		if finished {
			return max(index, applied), nil
		}
		step, cancel := context.WithTimeout(ctx, backupCatchUpTimeout)
		err := n.applied.wait(step, applied+1, nil)
		cancel()
		if err != nil {
			return 0, fmt.Errorf("the removal of purged or deleted messages makes no progress: %w", err)
		}
	}
}

// withoutRemnants returns a reader of a snapshot that omits the bytes of removed messages. Only
// data files can have such bytes.
func withoutRemnants(s replicated.Snapshot) (io.Reader, error) {
	if len(s.Folder.Files) == 0 {
		return s, nil
	}
	state, err := s.OpenState()
	if err != nil {
		return nil, err
	}
	defer state.Close()
	return backlog.BlankRemnants(s, bufio.NewReader(state), s.Folder)
}

// backupIndex catches up with the leader, and returns the log index that a backup must include. If
// that fails and allowStale is set, it returns the last index that this node knows to be committed.
func (n *Node) backupIndex(ctx context.Context, allowStale bool) (index uint64, mayBeStale bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, backupCatchUpTimeout)
	defer cancel()
	index, err = n.catchUpWhile(bounded, func() bool {
		// A standby or a fenced node may stay without a leader for days.
		connected, _ := n.Connected()
		return connected || n.Inactive() == nil
	})
	if err == nil {
		return index, false, nil
	}
	if !allowStale {
		return 0, false, fmt.Errorf("%w: %w", ErrBackupMayBeStale, err)
	}
	index = n.log.CommitIndex()
	if index == 0 {
		return 0, false, errors.New("this node has no data to back up")
	}
	n.logger.Warn("the backup has only what this node has applied, which may be out of date", "index", index, "error", err)
	return index, true, n.applied.wait(ctx, index, nil) // The node may still be replaying its log.
}

// WriteTo writes the whole backup to w, using a bounded amount of memory. It can be called only
// once.
func (b *Backup) WriteTo(w io.Writer) (int64, error) {
	counted := &countingWriter{w: w}
	out, err := backup.NewWriter(counted, b.Header)
	if err != nil {
		return counted.n, err
	}
	if _, err := io.Copy(out, b.in); err != nil {
		return counted.n, err
	}
	return counted.n, out.Close()
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}

// Close releases the snapshot.
func (b *Backup) Close() error {
	defer b.release()
	return b.snapshot.Close()
}
