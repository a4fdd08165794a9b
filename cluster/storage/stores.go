package storage

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

const snapshotKeep = 2 // the older one serves where the newer one is damaged

// Stores is what raft keeps on disk, each behind its guard.
type Stores struct {
	Logs      *guard.LogStore
	Stable    *guard.StableStore
	Snapshots *Snapshots

	closers []func() error // in order of opening
}

// Elsewhere keep raft's log and vote elsewhere than in files of the data folder. They are used from Open to the end of Close; each write must be durable when it returns,
// and keep no reference to the data of entries.
type Elsewhere struct {
	Log  raft.LogStore
	Vote raft.StableStore
}

// Config is what the stores are opened with.
type Config struct {
	Dir          *datadir.Dir
	Kind         Kind       // of a new folder's log; one that exists keeps its own
	Elsewhere    *Elsewhere // nil: files in Dir
	WriteBound   time.Duration
	CacheBytes   int64                             // recent entries kept in memory
	Applied      func() uint64                     // see guard.LogStoreConfig
	SegmentBytes int                               // of raft-wal; compaction frees whole segments
	Measured     func(raft.LogStore) raft.LogStore // the log, for whoever wants to know how long writes take; nil: nobody
	Usage        *Usage
	Free         func(path string) (int64, error) // bytes that may still be written there, see datadir.Free
	Logger       hclog.Logger
	Fatal        func(error) // a write has failed or hangs: the process must end
}

// Open opens all of them, or none. An error wraps datadir.ErrDamaged where the folder has lost what its node confirmed or voted.
func Open(cfg Config) (*Stores, error) {
	if err := cfg.Dir.CheckParts(); err != nil {
		return nil, err
	}
	if err := cfg.Dir.Reread(); err != nil {
		return nil, err
	}
	s := &Stores{}
	if err := s.openEach(&cfg); err != nil {
		return nil, errors.Join(judgeDamage(err), s.Close())
	}
	return s, nil
}

func (s *Stores) openEach(cfg *Config) error {
	inner, err := s.openLog(cfg)
	if err != nil {
		return fmt.Errorf("opening the raft log: %w", err)
	}
	if cfg.Measured != nil {
		inner = cfg.Measured(inner)
	}
	if s.Snapshots, err = openSnapshots(cfg.Dir.Path, cfg.Logger.Named("snapshot")); err != nil {
		return fmt.Errorf("opening snapshots: %w", err)
	}
	s.Logs, err = guard.OpenLogStore(guard.LogStoreConfig{
		Inner: inner, Dir: cfg.Dir.File("log"), WriteBound: cfg.WriteBound, CacheBytes: cfg.CacheBytes, Applied: cfg.Applied, Fatal: cfg.Fatal,
		KeepFrom: func() uint64 { return cfg.Usage.keepFrom(time.Now()) }, Covered: s.Snapshots.newestIndex(),
	})
	if err != nil {
		return fmt.Errorf("checking the raft log: %w", err)
	}
	s.closers = append(s.closers, s.Logs.Close)
	vote, err := s.openVote(cfg)
	if err != nil {
		return fmt.Errorf("opening raft's vote: %w", err)
	}
	s.Stable = guard.NewStableStore(vote, cfg.WriteBound, cfg.Fatal)
	s.Snapshots.reach, s.Snapshots.atRead, s.Snapshots.room = s.Logs.FirstIndex, cfg.Usage.Ask, cfg.roomForLog
	if s.Snapshots.Damage() != nil {
		cfg.Usage.Ask()
	}
	if err := errors.Join(s.checkVote(), s.checkSnapshots()); err != nil {
		return err
	}
	if err := s.undoFounding(); err != nil {
		return err
	}
	if err := datadir.SyncFolder(cfg.Dir.Path); err != nil {
		return err
	}
	return cfg.Dir.NoteOpened()
}

// openLog opens the store of the kind that the folder was made with, else of the configured kind.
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
		cfg.Logger.Warn("the data folder was made with another log store, and keeps it", "log_store", string(kind))
	}
	if kind == Bolt {
		return s.openBolt(bolt)
	}
	w, err := guard.OpenWAL(dir, cfg.SegmentBytes, guard.Logger(cfg.Logger.Named("wal")))
	if err == nil {
		s.closers = append(s.closers, w.Close)
	}
	return w, err
}

// openVote opens the store of raft's term and vote.
func (s *Stores) openVote(cfg *Config) (raft.StableStore, error) {
	if cfg.Elsewhere != nil {
		return cfg.Elsewhere.Vote, nil
	}
	return s.openBolt(cfg.Dir.File("stable.bolt"))
}

func (s *Stores) openBolt(path string) (*raftboltdb.BoltStore, error) {
	b, err := guard.Open(func() (*raftboltdb.BoltStore, error) { return raftboltdb.NewBoltStore(path) })
	if err == nil {
		s.closers = append(s.closers, b.Close)
	}
	return b, err
}

// roomForLog ends a snapshot that grows until the log has no space for its next segment.
func (c *Config) roomForLog() error {
	if free, err := c.Free(c.Dir.Path); err == nil && free < int64(c.SegmentBytes) {
		return fmt.Errorf("a snapshot has left %d MiB for the log: %w", free>>20, syscall.ENOSPC)
	}
	return nil
}

// Close closes in reverse order.
func (s *Stores) Close() error {
	var errs []error
	for i := len(s.closers) - 1; i >= 0; i-- {
		errs = append(errs, s.closers[i]())
	}
	s.closers = nil
	return errors.Join(errs...)
}

// Kind selects the store of the raft log.
type Kind string

// The log stores that a data folder can choose; the choice stays with the folder.
const (
	WAL  Kind = "wal"    // raft-wal: segments, the default
	Bolt Kind = "boltdb" // raft-boltdb: a third of the throughput, one file
)
