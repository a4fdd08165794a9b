package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/transport/mux"
)

// Config configures a Group. Default returns a complete configuration.
type Config struct {
	// DataDir is this node's data directory. It is created if it does not exist.
	DataDir string
	// NodeID is the node's name (--node-id): 1 to 40 letters, digits, dots, underscores or hyphens.
	NodeID string
	// Site is the node's region or data center, and Zone is its failure domain within the site.
	// Each is empty or has the form of a NodeID. See replicated.Layout.
	Site, Zone string

	// Network carries all traffic between nodes, including gossip. If it is nil, the node uses the
	// host's TCP and, for gossip, UDP.
	Network mux.Network
	// PeerAddr is the host:port for Raft, forwarding and calls. Port 0 picks a free port.
	PeerAddr string
	// GossipAddr is the host:port for gossip over TCP and UDP. Port 0 picks a free port.
	GossipAddr string
	// AdvertiseHost is the host that other nodes dial. It defaults to the host of the bound
	// address.
	AdvertiseHost string
	// Join lists the gossip addresses (host:port) of other nodes. One reachable address is enough.
	Join []string
	// BootstrapExpect is the number of servers that form a new cluster. With 1 and an empty Join,
	// the node starts a cluster by itself. With N, it waits until N servers report the same N
	// members. With 0, it waits to be added to an existing cluster.
	BootstrapExpect int
	// Trust holds the credentials that nodes present to each other. It may be nil only on loopback.
	Trust *mux.Trust

	// FeatureLevel is the highest feature level (the version of the log and snapshot formats) that
	// this binary supports. The node gossips it, and refuses a data directory or a cluster at a
	// higher level.
	FeatureLevel uint32

	// These are the addresses of this node's client listeners and the node's version. The node
	// gossips them to other nodes.
	AMQPAddr, AMQPSAddr, HTTPAddr, HTTPSAddr, Version string

	// HeartbeatTimeout is how long a follower waits for the leader before it starts an election.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is Raft's election timeout. It must be at least HeartbeatTimeout.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a leader can run without a quorum before it steps down. Pauses of
	// its own process count only toward HeartbeatTimeout (see guard.Lease).
	LeaseTimeout time.Duration
	// CommitTimeout is Raft's commit timeout. Commit notices usually reach followers sooner.
	CommitTimeout time.Duration
	// LogWriteBound is the timeout for writing a log entry or a vote. The process exits if a write
	// takes longer.
	LogWriteBound time.Duration
	// LogStore selects the store for a new Raft log. An existing log keeps its store.
	LogStore storage.Kind
	// Stores, if not nil, provides Raft's log and stable store in place of the files in DataDir
	// that LogStore selects.
	Stores *storage.Elsewhere
	// LogSegmentBytes is the size of a raft-wal segment. Compaction frees whole segments.
	LogSegmentBytes int
	// OnDamage selects what the node does if its data directory is corrupt.
	OnDamage DamagePolicy
	// DiskFreeLowBytes is the free disk space, in addition to the size of one snapshot, below which
	// the node keeps its log and snapshots as small as possible. 0 disables the check.
	DiskFreeLowBytes int64
	// LogCacheBytes limits the cache of recent log entries. The newest two entries are cached
	// regardless of their size. 0 disables the cache.
	LogCacheBytes int64
	// AppendEntriesMax is the number of entries that the leader reads at once for a lagging
	// follower. It must be between 2 and 8, because each entry can hold a message of the maximum
	// size.
	AppendEntriesMax int

	// StableFor is how long a new server must stay caught up before it becomes a voter.
	StableFor time.Duration
	// DeadServerAfter is how long a server may be unresponsive before the autopilot removes it (see
	// package membership). 0 means never.
	DeadServerAfter time.Duration

	// The node takes a snapshot once it has applied more than max(SnapshotBytes,
	// Machine.SnapshotBytes) bytes since the last one. For lagging followers, the log then keeps
	// TrailingTime's worth of entries or TrailingBytes, whichever is less.
	SnapshotBytes int64
	TrailingBytes int64
	TrailingTime  time.Duration
	// StandbyLogBytes is how much of the last day's log a node of the active site keeps while the
	// cluster has standbys. It keeps less if the disk has too little room.
	StandbyLogBytes int64

	Logger hclog.Logger
	// Fatal is called when this node's disk or memory can no longer be trusted. It may be called
	// from any goroutine. In production, it must exit the process and not return.
	Fatal func(error)
}

// Default returns the configuration of a single node on loopback, with a data directory inside the
// working directory.
func Default() Config {
	return Config{
		DataDir: "triagemq-data", NodeID: "n1",
		PeerAddr: "127.0.0.1:7672", GossipAddr: "127.0.0.1:7946", BootstrapExpect: 1,
		HeartbeatTimeout: 500 * time.Millisecond, ElectionTimeout: 500 * time.Millisecond, LeaseTimeout: 250 * time.Millisecond,
		FeatureLevel:  1,
		CommitTimeout: 50 * time.Millisecond, LogWriteBound: 5 * time.Second,
		LogStore: storage.WAL, LogSegmentBytes: 64 << 20, LogCacheBytes: 32 << 20, AppendEntriesMax: guard.AppendEntriesMax,
		StableFor: 3 * time.Second, DeadServerAfter: 24 * time.Hour,
		OnDamage: DamageRejoin, DiskFreeLowBytes: 512 << 20,
		SnapshotBytes: 64 << 20, TrailingBytes: 1 << 30, TrailingTime: time.Minute, StandbyLogBytes: 4 << 30,
		Logger: hclog.Default(),
		Fatal: func(err error) {
			fmt.Fprintln(os.Stderr, "triagemq: fatal:", err)
			os.Exit(1)
		},
	}
}

// Validate returns an error that lists every invalid setting, or nil.
func (c *Config) Validate() error {
	var errs []error
	fail := func(bad bool, format string, a ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, a...))
		}
	}
	fail(c.DataDir == "", "data-dir must not be empty")
	fail(!datadir.ValidName(c.NodeID), "node-id %q: must be 1 to 40 letters, digits, dots, underscores or hyphens", c.NodeID)
	fail(c.Site != "" && !datadir.ValidName(c.Site), "site %q: must be 1 to 40 letters, digits, dots, underscores "+
		"or hyphens", c.Site)
	fail(c.Zone != "" && !datadir.ValidName(c.Zone), "zone %q: must be 1 to 40 letters, digits, dots, underscores "+
		"or hyphens", c.Zone)
	fail(c.BootstrapExpect < 0, "bootstrap-expect %d is negative", c.BootstrapExpect)
	fail(c.BootstrapExpect == 0 && len(c.Join) == 0, "bootstrap-expect 0 joins an existing cluster, but join is empty")
	fail(c.BootstrapExpect > 1 && len(c.Join) == 0, "bootstrap-expect %d needs join with the gossip addresses of the other nodes", c.BootstrapExpect)
	fail(c.LogStore != storage.WAL && c.LogStore != storage.Bolt, "log store %q must be wal or boltdb", c.LogStore)
	fail(c.HeartbeatTimeout < 50*time.Millisecond, "heartbeat timeout %v is below 50ms", c.HeartbeatTimeout)
	fail(c.ElectionTimeout < c.HeartbeatTimeout, "election timeout %v is below the heartbeat timeout %v", c.ElectionTimeout, c.HeartbeatTimeout)
	fail(c.LeaseTimeout > c.HeartbeatTimeout || c.LeaseTimeout < 20*time.Millisecond, "lease timeout %v must be between 20ms and the heartbeat timeout", c.LeaseTimeout)
	fail(c.CommitTimeout < time.Millisecond, "commit timeout %v is below 1ms", c.CommitTimeout)
	fail(c.LogWriteBound <= 0, "log write bound %v is not positive", c.LogWriteBound)
	fail(c.LogSegmentBytes < 64<<10, "log segment size %d must be at least 64 KiB", c.LogSegmentBytes)
	fail(c.LogCacheBytes < 0, "log cache size %d is negative", c.LogCacheBytes)
	fail(c.OnDamage != DamageRejoin && c.OnDamage != DamageRefuse, "on-damage %q must be rejoin or refuse", c.OnDamage)
	fail(c.DiskFreeLowBytes < 0, "free disk limit %d is negative", c.DiskFreeLowBytes)
	fail(c.AppendEntriesMax < 2 || c.AppendEntriesMax > guard.AppendEntriesMax, "entries per request is %d, but must be between 2 and %d", c.AppendEntriesMax, guard.AppendEntriesMax)
	fail(c.SnapshotBytes <= 0, "snapshot threshold %d is not positive", c.SnapshotBytes)
	fail(c.StableFor < 0 || c.DeadServerAfter < 0, "stable-for %v and dead-server-after %v must not be negative", c.StableFor, c.DeadServerAfter)
	fail(c.TrailingBytes < 0 || c.TrailingTime < 0, "trailing log size %d and time %v must not be negative", c.TrailingBytes, c.TrailingTime)
	fail(c.StandbyLogBytes < 0, "standby-log-size %d is negative", c.StandbyLogBytes)
	fail(c.FeatureLevel < 1, "feature level %d is below 1", c.FeatureLevel)
	fail(c.Logger == nil, "a logger is required")
	fail(c.Fatal == nil, "a Fatal function is required")
	return errors.Join(append(errs, c.validateAddresses()...)...)
}

func (c *Config) validateAddresses() (errs []error) {
	for name, addr := range map[string]string{"peer-addr": c.PeerAddr, "gossip-addr": c.GossipAddr} {
		if err := mux.CheckBind(addr, c.Trust); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		} else if c.AdvertiseHost == "" && isUnspecifiedAddr(addr) {
			errs = append(errs, fmt.Errorf("--%s %s listens on all interfaces, so set --advertise-host to the address at which other nodes reach this one", name, addr))
		}
	}
	for _, addr := range c.Join {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			errs = append(errs, fmt.Errorf("join: %w", err))
		}
	}
	return errs
}

func isUnspecifiedAddr(addr string) bool {
	a, err := net.ResolveTCPAddr("tcp", addr)
	return err == nil && (a.IP == nil || a.IP.IsUnspecified())
}

// advertisedAddr returns the address at which other nodes reach the bound port.
func (c *Config) advertisedAddr(bound net.Addr) string {
	_, port, err := net.SplitHostPort(bound.String())
	if err != nil || c.AdvertiseHost == "" {
		return bound.String()
	}
	return net.JoinHostPort(c.AdvertiseHost, port)
}
