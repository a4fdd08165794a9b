package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/internal/auth"
	"github.com/triagemq/triagemq/broker/internal/pipeline"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// Config configures a Node. The result of Default is runnable once DataDir is set. A zero field
// never means "use the default".
type Config struct {
	Name      string // the node's name, from --node-id
	Version   string // product version, for status reports
	DataDir   string // holds the files of streams, and its free space is monitored; empty in tests
	AMQPAddr  string // this and the other addresses are as advertised to others
	AMQPSAddr string // empty if there is no such listener
	HTTPAddr  string
	HTTPSAddr string // empty if there is no such listener
	PeerAddr  string

	// HTTPLocal means that HTTPAddr is a loopback address that other hosts cannot use. It is
	// listed among the node's listeners, but not in the cluster status.
	HTTPLocal bool

	// DefaultUser and DefaultPass define the first user of a new cluster. The values of the
	// cluster's first leader are used. The user "guest" may log in only from loopback addresses.
	DefaultUser string
	DefaultPass string

	// Tokens verifies the tokens of clients. If it is nil, no token is accepted. The caller runs
	// it.
	Tokens *oauth.Verifier

	// ReadMemory measures memory use, and is called from one goroutine. If it is nil, a
	// memory.Source measures this process.
	ReadMemory func() memory.Usage
	// MemoryWatermark is the memory use above which publishers are blocked on all nodes.
	MemoryWatermark memory.Watermark
	// DiskFreeLowBytes is the free space in DataDir, less the size of a snapshot, below which
	// publishers are blocked on all nodes. Zero disables the disk alarm.
	DiskFreeLowBytes int64
	// WindowBytes limits the size of the command batches that this node has formed for the leader
	// but not yet applied. One batch is always allowed.
	WindowBytes int
	// PendingBytesPerConn limits the commands of one connection that are waiting for a batch. One
	// call of Submit is always allowed.
	PendingBytesPerConn int
	// PendingBytesTotal is the same limit for all connections together. Each connection's share
	// shrinks as more of them have commands pending. A command above 64 KiB waits until it fits, or
	// until nothing else is pending.
	PendingBytesTotal int
	// StreamReadBytes limits the large buffers of all readers of streams together. One message is
	// always allowed.
	StreamReadBytes int64
	// StreamReplayBytesPerSecond limits the total rate at which the consumers of all protocols read
	// the backlog that they have when they start. 0 means no limit.
	StreamReplayBytesPerSecond int64
	// CompactionBytesPerSecond limits the rate at which this node, while it is the leader, sends
	// the records of compacted topics through the log. 0 means no limit.
	CompactionBytesPerSecond int64

	// Chunks allocates the memory for message bodies.
	Chunks store.Chunks
	// MemoryShortage, if not nil, is called at most once a minute while Chunks finds no room on the
	// heap for records. It runs on the apply goroutine.
	MemoryShortage func(MemoryShortage)
	// Backlog decides when message bodies move to data files. With the zero value they never do.
	Backlog backlog.Policy
	// Heap keeps the process's Go heap within the watermark. If it is nil, the heap is not managed.
	Heap   *memory.Heap
	Clock  Clock
	Logger hclog.Logger
	// Fatal is called when this node must exit, for example because its state has diverged from the
	// majority or its boot number cannot be written. It may be called on the apply goroutine, and
	// should exit the process. The node serves no clients afterwards.
	Fatal func(error)

	firstUser bool // the leader creates the first user; off in tests that control every step

	// HashIterations is the PBKDF2 cost for the first user and for logins of unknown users. Only
	// tests should lower it.
	HashIterations int

	// Certificates, if not nil, describes the certificates of this node's listeners so that their
	// expiry can be reported. It must be safe for concurrent use.
	Certificates func() []Certificate
	// ZoneData, if not nil, describes the time zone data that schedules use on this node. It must
	// be safe for concurrent use.
	ZoneData func() zonedata.Status
	// Backups, if not nil, describes this node's scheduled backups. It must be safe for concurrent
	// use.
	Backups func() *BackupStatus

	// Discarded lists the streams that an operator has discarded because the disk is full. The node
	// does not store them, and deletes them from the cluster. It calls DiscardedGone when it has a
	// snapshot without them.
	Discarded     []fsm.ObjectName
	DiscardedGone func()

	Skips      []fsm.Skip // the entries that no node can apply
	RepairMode bool       // see repair_mode.go; the caller keeps clients away
	CheckState bool       // verify every invariant of the state after each entry; slow
}

// Default returns the default configuration. Its alarms fire above 60% of the cgroup's or machine's
// memory, and below 512 MiB of free disk space in addition to the size of a snapshot. That space
// covers two log segments, their successors while they are being written, the batches in flight
// (WindowBytes), and a margin.
func Default() Config {
	return Config{
		Name: "n1", Version: "0.0.0",
		DefaultUser: "guest", DefaultPass: "guest", firstUser: true, HashIterations: auth.DefaultIterations,
		MemoryWatermark: memory.Watermark{Share: 0.6}, DiskFreeLowBytes: 512 << 20,
		WindowBytes: 4 << 20, PendingBytesPerConn: 1 << 20, PendingBytesTotal: 256 << 20, StreamReadBytes: 256 << 20,
		CompactionBytesPerSecond: CompactionBytesPerSecondDefault,
		Chunks:                   store.HeapChunks{}, Clock: SystemClock{}, Logger: hclog.NewNullLogger(),
		Fatal: func(err error) { panic(err) },
	}
}

// Validate checks the configuration and reports all problems in one error.
func (c *Config) Validate() error {
	var errs []error
	check := func(ok bool, format string, a ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, a...))
		}
	}
	check(c.Name != "", "broker: a name is required")
	check(c.DefaultUser != "" && len(c.DefaultUser) <= command.ShortStringBytesMax, "broker: the default user name must be 1 to 255 bytes long")
	if err := c.MemoryWatermark.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("broker: %w", err))
	}
	check(c.DiskFreeLowBytes >= 0, "broker: free disk limit %d is negative", c.DiskFreeLowBytes)
	check(c.HashIterations > 0, "broker: the number of hash iterations, %d, is not positive", c.HashIterations)
	check(c.WindowBytes > 0, "broker: window size %d is not positive", c.WindowBytes)
	check(c.PendingBytesPerConn >= pipeline.LaneBytesMin, "broker: pending bytes per connection is %d, but must be at least %d", c.PendingBytesPerConn, pipeline.LaneBytesMin)
	check(c.PendingBytesTotal >= c.PendingBytesPerConn, "broker: total pending bytes %d is below the limit for one connection", c.PendingBytesTotal)
	check(c.StreamReadBytes > 0, "broker: the memory for reading streams, %d, is not positive", c.StreamReadBytes)
	check(c.CompactionBytesPerSecond >= 0, "broker: the compaction rate %d is negative", c.CompactionBytesPerSecond)
	check(c.StreamReplayBytesPerSecond >= 0, "broker: the replay rate %d is negative", c.StreamReplayBytesPerSecond)
	check(c.Chunks != nil && c.Clock != nil && c.Logger != nil && c.Fatal != nil, "broker: Chunks, Clock, Logger and Fatal are required")
	check(len(c.Discarded) == 0 || c.DiscardedGone != nil, "broker: Discarded requires DiscardedGone")
	return errors.Join(errs...)
}

func (c *Config) pipelineConfig(uptimeMillis func() int64) pipeline.Config {
	return pipeline.Config{
		WindowBytes:  c.WindowBytes,
		LaneBytes:    c.PendingBytesPerConn,
		PendingBytes: c.PendingBytesTotal,
		UptimeMillis: uptimeMillis,
	}
}

// Clock is a source of wall clock time, which may jump. Tests replace it. Elapsed time always comes
// from the monotonic clock.
type Clock interface {
	Now() time.Time
}

// SystemClock is the machine's wall clock.
type SystemClock struct{}

// Now implements Clock.
func (SystemClock) Now() time.Time { return time.Now() }
