package autobackup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
)

// Config configures a Scheduler.
type Config struct {
	Name       string          // of this node
	To         backup.Location // a prefix in Store
	Every      time.Duration   // a whole number of seconds
	Keep       int             // 0 keeps all backups
	Recipients []string        // the public keys that Encrypt uses
	Encrypt    backup.Encryption
	Store      backup.Store
	Logger     hclog.Logger
}

// Node is the node that a Scheduler runs on.
type Node interface {
	// IsReady reports whether the node serves clients. Cluster is called only after it has.
	IsReady() bool
	// Cluster returns the cluster ID.
	Cluster() string
	ClusterTime() time.Time
	// Details describes all members, including this one.
	Details(ctx context.Context) []broker.NodeDetails
	// OpenBackup returns a backup of everything confirmed so far, and its approximate size.
	OpenBackup(ctx context.Context) (source Source, aboutBytes int64, err error)
}

// Source is a backup that can be written once. It holds a snapshot until it is closed.
type Source interface {
	io.WriterTo
	io.Closer
}

// Scheduler takes this node's share of the scheduled backups. Its methods other than Run are safe
// for concurrent use.
type Scheduler struct {
	cfg  Config
	node Node

	silentSince map[string]time.Time // members that do not answer, by server ID; used only by Run
	failures    atomic.Uint64        // since the process started

	mu     sync.Mutex // guards status
	status broker.BackupStatus
}

// New returns a Scheduler that has not started.
func New(cfg Config, node Node) *Scheduler {
	cfg.To = cfg.To.Folder()
	return &Scheduler{cfg: cfg, node: node, status: broker.BackupStatus{
		To: cfg.To.String(), Every: cfg.Every, Keep: cfg.Keep, Recipients: fingerprint(cfg.Recipients),
	}}
}

// fingerprint identifies a set of public keys, each of which may be 2 KiB long.
func fingerprint(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(keys)))
	sum := sha256.Sum256([]byte(strings.Join(sorted, ",")))
	return hex.EncodeToString(sum[:4])
}

// Status returns what this node knows about the schedule.
func (s *Scheduler) Status() broker.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *Scheduler) update(change func(status *broker.BackupStatus)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

const checkIntervalMax = 2 * time.Second

// Run follows the schedule until ctx ends. It then returns within two seconds, whatever the storage
// does.
func (s *Scheduler) Run(ctx context.Context) {
	ticks := time.NewTicker(min(s.cfg.Every/4, checkIntervalMax))
	defer ticks.Stop()
	for ctx.Err() == nil {
		select {
		case <-ticks.C:
			s.check(ctx)
		case <-ctx.Done():
		}
	}
}

// check takes a backup if one is due and it is this node's turn.
func (s *Scheduler) check(ctx context.Context) {
	if !s.node.IsReady() {
		return
	}
	now := s.node.ClusterTime()
	s.update(func(status *broker.BackupStatus) {
		if status.Since.IsZero() {
			status.Since = now
		}
	})
	if !s.isDue(now) {
		return
	}
	members := s.node.Details(ctx)
	peers := withDestination(members, s.cfg.To.String())
	for _, peer := range peers {
		s.learn(peer.Backups.Last, now)
	}
	mustWait := s.awaitsSilentMember(members)
	if mustWait || !s.isDue(now) || chooseNode(peers, now) != s.cfg.Name {
		return
	}
	s.update(func(status *broker.BackupStatus) { status.Running = true })
	defer s.update(func(status *broker.BackupStatus) { status.Running = false })
	err := s.attempt(ctx)
	if err != nil && ctx.Err() == nil {
		s.recordFailure(err)
	}
}

func (s *Scheduler) isDue(now time.Time) bool { return isDue(new(s.Status()), now) }

func isDue(status *broker.BackupStatus, now time.Time) bool {
	last := status.Last.Started
	return isFuture(last, now) || !now.Before(status.DueAfter(last))
}

// clockTolerance is how far the time of a backup may be ahead of this node's estimate.
const clockTolerance = time.Minute

// isFuture reports whether a backup was named by a wrong clock. Such a backup must not suspend the
// schedule, or displace the real ones as the newest.
func isFuture(started, now time.Time) bool { return started.After(now.Add(clockTolerance)) }

// learn records a backup that is complete, unless a newer one is known.
func (s *Scheduler) learn(result broker.BackupResult, now time.Time) {
	s.update(func(status *broker.BackupStatus) {
		if isFuture(status.Last.Started, now) {
			status.Last = broker.BackupResult{}
		}
		if isFuture(result.Started, now) || !result.Started.After(status.Last.Started) {
			return
		}
		status.Last = result
		// The time in a name is rounded down to a second.
		ended := result.Started.Add(result.Duration + time.Second)
		if !isDue(status, now) || ended.After(status.Failure.Latest) {
			status.Failure = broker.BackupFailure{}
		}
	})
}

func (s *Scheduler) recordFailure(err error) {
	now := s.node.ClusterTime()
	s.failures.Add(1)
	s.update(func(status *broker.BackupStatus) {
		failure := &status.Failure
		if failure.Count == 0 {
			failure.First = now
		}
		failure.Count++
		failure.Latest, failure.Error = now, err.Error()
	})
	s.cfg.Logger.Warn("a scheduled backup failed; the cluster will try again", "to", s.cfg.To, "error", err)
}
