package storage

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/logstore"
)

const retainedSnapshots = 2 // the older one is the fallback if the newer one is corrupt

// Stores holds raft's persistent stores, each in its safety wrapper.
type Stores struct {
	Logs      *logstore.Store
	Stable    *logstore.StableStore
	Snapshots *Snapshots
	LogFiles  LogFiles // nil if the log is stored elsewhere

	closers []func() error // in order of opening
}

// LogFiles gives control over the files of the log, which keep the bytes of deleted entries.
type LogFiles interface {
	// Rotate starts a new file, at the latest after the next write. Deleting the entries up to that
	// write then deletes the older files.
	Rotate() error
	// OldestOnDisk returns an index before which no file has an entry, deleted or not.
	OldestOnDisk() (uint64, error)
}

// Elsewhere provides stores for raft's log and vote that replace the files in the data directory.
// They are used from Open until Close returns. Each write must be durable when it returns.
type Elsewhere struct {
	Log  raft.LogStore
	Vote raft.StableStore
}

// Config configures the stores.
type Config struct {
	Dir           *datadir.Dir
	Kind          Kind       // for a new log; an existing log keeps its kind
	Elsewhere     *Elsewhere // if nil, the stores are files in Dir
	WriteBound    time.Duration
	CacheBytes    int64       // memory for recent entries
	NeedsFollower func() bool // see logstore.Config
	SegmentBytes  int         // for raft-wal, whose compaction frees whole segments
	// Measured optionally wraps each append to the log (see logstore.Config).
	Measured func(logs []*raft.Log, write func() error) error
	Usage    *Usage
	// Free returns the available disk space in bytes. It is normally datadir.Free.
	Free   func(path string) (int64, error)
	Logger hclog.Logger
	// Fatal is called when a write fails or hangs, and must exit the process.
	Fatal func(error)
}

// Open opens all stores, or none on error. The error wraps datadir.ErrDamaged if the directory has
// lost confirmed entries or votes.
func Open(cfg Config) (*Stores, error) {
	if err := cfg.Dir.CheckParts(); err != nil {
		return nil, err
	}
	if err := cfg.Dir.Reread(); err != nil {
		return nil, err
	}
	s := &Stores{}
	if err := s.openAll(&cfg); err != nil {
		return nil, errors.Join(markCorruption(err), s.Close())
	}
	return s, nil
}

func (s *Stores) openAll(cfg *Config) error {
	inner, err := s.openLog(cfg)
	if err != nil {
		return fmt.Errorf("opening the raft log: %w", err)
	}
	if s.Snapshots, err = openSnapshots(cfg.Dir.Path, cfg.Logger.Named("snapshot")); err != nil {
		return fmt.Errorf("opening snapshots: %w", err)
	}
	s.Logs, err = logstore.Open(logstore.Config{
		Inner: inner, Dir: cfg.Dir.File("log"), WriteBound: cfg.WriteBound, CacheBytes: cfg.CacheBytes, Fatal: cfg.Fatal,
		KeepFrom: func() uint64 { return cfg.Usage.keepFrom(time.Now()) }, Covered: s.Snapshots.Newest().Index,
		NeedsFollower: cfg.NeedsFollower, Measured: cfg.Measured,
	})
	if err != nil {
		return fmt.Errorf("checking the raft log: %w", err)
	}
	s.closers = append(s.closers, s.Logs.Close)
	cfg.Usage.countSegments(cfg.Dir.File("log"), s.Snapshots.Newest().Index)
	vote, err := s.openStable(cfg)
	if err != nil {
		return fmt.Errorf("opening the stored raft vote: %w", err)
	}
	s.Stable = logstore.NewStableStore(vote, cfg.WriteBound, cfg.Fatal)
	s.Snapshots.firstLogIndex, s.Snapshots.onUnreadable, s.Snapshots.checkSpace = s.Logs.FirstIndex, cfg.Usage.Ask, cfg.checkSpaceForLog
	if s.Snapshots.Damage() != nil {
		cfg.Usage.Ask()
	}
	if err := errors.Join(s.checkVote(), s.checkSnapshots()); err != nil {
		return err
	}
	if err := s.undoPartialBootstrap(); err != nil {
		return err
	}
	if err := datadir.SyncFolder(cfg.Dir.Path); err != nil {
		return err
	}
	return cfg.Dir.NoteOpened()
}

// openLog opens the existing log with the store that created it, or creates a log of the configured
// kind.
func (s *Stores) openLog(cfg *Config) (raft.LogStore, error) {
	dir, bolt := cfg.Dir.File("log"), cfg.Dir.File("log/log.bolt")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if cfg.Elsewhere != nil {
		return cfg.Elsewhere.Log, nil
	}
	kind := cfg.Kind
	if _, err := os.Stat(bolt); err == nil {
		kind = Bolt
	} else if _, err := os.Stat(cfg.Dir.File("log/wal-meta.db")); err == nil {
		kind = WAL
	}
	if kind != cfg.Kind {
		cfg.Logger.Warn("keeping the log store that the data directory was created with, although another one is configured", "log_store", string(kind))
	}
	if kind == Bolt {
		b, err := openBoltLog(bolt)
		if err == nil {
			s.LogFiles, s.closers = b, append(s.closers, b.Close)
		}
		return b, err
	}
	w, err := logstore.OpenWAL(dir, cfg.SegmentBytes, guard.Logger(cfg.Logger.Named("wal")))
	if err == nil {
		s.LogFiles, s.closers = w, append(s.closers, w.Close)
	}
	return w, err
}

// openStable opens the store for raft's term and vote.
func (s *Stores) openStable(cfg *Config) (raft.StableStore, error) {
	if cfg.Elsewhere != nil {
		return cfg.Elsewhere.Vote, nil
	}
	return s.openBolt(cfg.Dir.File("stable.bolt"))
}

// checkSpaceForLog returns ENOSPC if the log has no space for its next segment. This aborts a
// snapshot that is filling the disk.
func (c *Config) checkSpaceForLog() error {
	if free, err := c.Free(c.Dir.Path); err == nil && free < int64(c.SegmentBytes) {
		return fmt.Errorf("writing a snapshot left only %d MiB for the log: %w", free>>20, syscall.ENOSPC)
	}
	return nil
}

// Close closes the stores in the reverse order of opening.
func (s *Stores) Close() error {
	var errs []error
	for i := len(s.closers) - 1; i >= 0; i-- {
		errs = append(errs, s.closers[i]())
	}
	s.closers = nil
	return errors.Join(errs...)
}

// Kind selects the store for the raft log.
type Kind string

// These are the supported log stores. A data directory keeps the one that it was created with.
const (
	WAL  Kind = "wal"    // raft-wal, the default, which uses segment files
	Bolt Kind = "boltdb" // raft-boltdb, which uses one file and has a third of the throughput
)

// KeyTerm is the key of raft's current term in the stable store.
const KeyTerm = "CurrentTerm"
