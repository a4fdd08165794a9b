package broker

import (
	"context"

	"github.com/triagemq/triagemq/broker/compaction"
	"github.com/triagemq/triagemq/broker/internal/alarm"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// CompactionBytesPerSecondDefault is the default of Config.CompactionBytesPerSecond.
const CompactionBytesPerSecondDefault = 4 << 20

// compactionLoop compacts topics until the term ends.
func (l *leaderState) compactionLoop(<-chan struct{}) {
	n := l.node
	compaction.NewRunner(compactionNode{n, l}, n.cfg.CompactionBytesPerSecond, n.logger).Run(l.ctx)
}

// compactionNode is the Node in its role as a compaction.Node.
type compactionNode struct {
	*Node
	leader *leaderState
}

// NowMillis implements compaction.Node.
func (n compactionNode) NowMillis() int64 { return n.leader.clock.NowMillis() }

// ReadStaging implements compaction.Node.
func (n compactionNode) ReadStaging(
	ctx context.Context, serial uint64, want stream.Rewritten, visit func(*stream.Record) error,
) error {
	return n.replica.streams.ReadStaging(ctx, serial, want, visit)
}

// DiskRoomBytes implements compaction.Node. It assumes that all nodes have the same threshold.
func (n compactionNode) DiskRoomBytes() int64 {
	var ceilingBytes, writtenBytes uint64
	n.View(func(s *fsm.State) {
		ceilingBytes, writtenBytes = s.Resources().StreamCeilingBytes, s.StreamBytesWritten()
	})
	return alarm.RoomBeforeAlarm(ceilingBytes, writtenBytes, n.cfg.DiskFreeLowBytes)
}

// IsBusy implements compaction.Node.
func (n compactionNode) IsBusy() bool { return n.pipeline.IsHoldingBack() }

// Propose implements compaction.Node. Compaction has a lane of its own, in which it takes turns
// with the clients' connections. In the lane of the operator's calls, a step that waits for its
// turn would hold up schedules and feeds.
func (n compactionNode) Propose(ctx context.Context, build func(command.Ref) command.Command) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	_, err := n.operateIn(ctx, &n.operatorCalls.compactionLane, build)
	return err
}
