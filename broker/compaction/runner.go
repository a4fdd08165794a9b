package compaction

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Node is what a Runner needs from the leader.
type Node interface {
	View(f func(*fsm.State))
	// NowMillis returns the virtual time.
	NowMillis() int64
	ReadStream(serial uint64, from stream.Position) (*segment.Reader, error)
	// ReadStaging is segment.Store.ReadStaging.
	ReadStaging(ctx context.Context, serial uint64, want stream.Rewritten, visit func(*stream.Record) error) error
	// Propose submits a command, and waits until the node has applied or refused it.
	Propose(ctx context.Context, build func(command.Ref) command.Command) error
	// IsBusy reports whether the commands of clients are waiting for the log.
	IsBusy() bool
	// DiskRoomBytes returns how much the fullest node can store before its disk alarm is near.
	DiskRoomBytes() int64
	// MemoryShort reports whether the node cannot spare the memory for a key map.
	MemoryShort() bool
}

const (
	// scanInterval is how often the runner looks for partitions that are due.
	scanInterval = time.Second

	// After a turn that did not succeed, its partition waits. The wait doubles each time.
	retryDelayMin = time.Second
	retryDelayMax = 5 * time.Minute
)

// limits bound the parts of a pass. Tests lower them.
type limits struct {
	keys        int   // in the key map
	mappedBytes int64 // uncompressed bytes that a new pass reads into the key map
	turnBytes   int64 // the cost after which a turn ends at the next segment; see pacer
	stepBytes   int   // of one StepCompaction
}

// A step is much smaller than a batch of the pipeline, so that it never needs the window for
// itself.
var defaultLimits = limits{keys: keysMax, mappedBytes: 1 << 30, turnBytes: 32 << 20, stepBytes: 64 << 10}

// Runner compacts the partitions of all topics for one term of a leader. The virtual hosts take
// turns, and so do the partitions within each.
type Runner struct {
	node    Node
	logger  hclog.Logger
	limits  limits
	pace    pacer
	batches *kafkabatch.Decoder

	tenants   []*tenant // in the order of their next turns
	queued    map[uint64]bool
	retries   map[uint64]retry
	scannedAt time.Time
	// unfinished is the pass of the last turn, if that needs another. Its key map is used again if
	// no other partition comes in between.
	unfinished *pass
}

// tenant has the serials of a virtual host's partitions that wait for a turn.
type tenant struct {
	vhost   string
	waiting []uint64
}

type retry struct {
	at    time.Time
	delay time.Duration
}

// NewRunner returns a Runner that sends at most bytesPerSecond through the log, or any amount if
// that is 0. It starts nothing.
func NewRunner(node Node, bytesPerSecond int64, logger hclog.Logger) *Runner {
	return &Runner{
		node: node, logger: logger, limits: defaultLimits, pace: pacer{bytesPerSecond: bytesPerSecond},
		batches: kafkabatch.NewDecoder(kafkabatch.RecordsBytesMax),
		queued:  map[uint64]bool{}, retries: map[uint64]retry{},
	}
}

// Run compacts until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if time.Since(r.scannedAt) >= scanInterval {
			r.scan()
		}
		if len(r.tenants) > 0 && !r.node.MemoryShort() {
			r.serveNext(ctx)
			continue
		}
		r.unfinished = nil
		_ = sleep(ctx, scanInterval) // The loop checks ctx.
	}
}

// scan adds the partitions that have become due to the ends of the queues.
func (r *Runner) scan() {
	var due []fsm.ObjectName
	nowMillis := r.node.NowMillis()
	r.node.View(func(s *fsm.State) { due = s.DueCompactions(nowMillis) })
	r.scannedAt = time.Now()

	byName := make(map[string]*tenant, len(r.tenants))
	for _, t := range r.tenants {
		byName[t.vhost] = t
	}
	isDue := make(map[uint64]bool, len(due))
	for _, name := range due {
		isDue[name.Serial] = true
		if r.queued[name.Serial] || r.scannedAt.Before(r.retries[name.Serial].at) {
			continue
		}
		t := byName[name.VHost]
		if t == nil {
			t = &tenant{vhost: name.VHost}
			byName[name.VHost], r.tenants = t, append(r.tenants, t)
		}
		t.waiting, r.queued[name.Serial] = append(t.waiting, name.Serial), true
	}
	// A partition that is held for a moment, as by an alarm, must not lose its delay.
	maps.DeleteFunc(r.retries, func(serial uint64, last retry) bool {
		return !isDue[serial] && r.scannedAt.Sub(last.at) > retryDelayMax
	})
}

// serveNext gives a turn to the first partition of the first virtual host.
func (r *Runner) serveNext(ctx context.Context) {
	t := r.tenants[0]
	serial := t.waiting[0]
	err := r.takeTurn(ctx, serial)
	if err != nil && ctx.Err() == nil {
		r.handleFailure(ctx, serial, err)
	} else {
		delete(r.retries, serial)
	}
	if r.unfinished != nil {
		r.scan() // Partitions that became due during the turn go first.
		t.waiting = append(t.waiting, serial)
	} else {
		delete(r.queued, serial)
	}
	r.tenants, t.waiting = r.tenants[1:], t.waiting[1:]
	if len(t.waiting) > 0 {
		r.tenants = append(r.tenants, t)
	}
}

// takeTurn does what is due in a partition. It sets r.unfinished if the pass needs another turn.
func (r *Runner) takeTurn(ctx context.Context, serial uint64) error {
	p := r.unfinished
	r.unfinished = nil
	v, ok := r.describe(serial)
	if !ok {
		return nil
	}
	if p == nil || p.target != targetOf(&v) {
		p = &pass{Runner: r, target: targetOf(&v)}
	}
	p.view = v
	needsMore, err := p.takeTurn(ctx)
	if needsMore && err == nil {
		r.unfinished = p
	}
	return err
}

func (r *Runner) describe(serial uint64) (v fsm.CompactionView, ok bool) {
	nowMillis := r.node.NowMillis()
	r.node.View(func(s *fsm.State) { v, ok = s.PartitionCompaction(serial, nowMillis) })
	return v, ok
}

func targetOf(v *fsm.CompactionView) command.CompactionTarget {
	return command.CompactionTarget{Stream: v.Log.Serial, Version: v.Version}
}

// errInterrupted is wrapped by the error of a turn that ended because the partition or the cluster
// has changed. That is no failure.
var errInterrupted = errors.New("compaction was interrupted")

// handleFailure postpones a partition and drops its staging segment. It records a real failure in
// the state, where every node can report it.
func (r *Runner) handleFailure(ctx context.Context, serial uint64, cause error) {
	delay := min(max(2*r.retries[serial].delay, retryDelayMin), retryDelayMax)
	r.retries[serial] = retry{at: time.Now().Add(delay), delay: delay}
	v, ok := r.describe(serial)
	if !ok {
		return
	}
	logger := r.logger.With("vhost", v.VHost, "topic", v.Topic, "partition", v.Partition, "error", cause)
	failure := v.Failure
	if errors.Is(cause, errInterrupted) {
		logger.Debug("compaction was interrupted; will retry")
	} else {
		logger.Error("cannot compact a partition; it keeps its records, and the leader will retry")
		text := cause.Error()
		failure = strings.ToValidUTF8(text[:min(len(text), command.ShortStringBytesMax)], "")
	}
	if failure != v.Failure || v.HasStaging() {
		p := pass{Runner: r, target: targetOf(&v)}
		// If this fails too, the next turn drops the staging segment.
		_ = p.change(ctx, command.ChangeCompaction{Action: command.CompactionDiscard, Failure: failure})
	}
}
