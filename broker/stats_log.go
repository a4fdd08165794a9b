package broker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/broker/replicated"
)

// LogLoadSpan is the time that a LogLoad covers.
const LogLoadSpan = 30 * time.Second

// LogLoad describes the recent load on the cluster's log.
type LogLoad struct {
	logload.Totals
	// Busiest is the virtual host that causes the largest share of the load. Only the leader knows
	// it, and only while the log is more than half busy.
	Busiest VHostShare `json:",omitzero"`
}

// logSampler measures the load on the log. The leader passes its measurements on in its beacons, so
// that every node has their history, and a new leader continues it.
type logSampler struct {
	meter         *logload.Meter
	isHoldingBack func() bool  // Pipeline.IsHoldingBack
	sendingAhead  atomic.Int32 // calls of Log.SendAhead in progress
	vhosts        vhostLoadSampler

	mu      sync.Mutex       // guards the following fields
	own     logload.Totals   // this node's last period; zero unless it leads
	heard   logload.Totals   // the leader's last period; zero once it has been used
	periods []logload.Totals // those of the last LogLoadSpan, oldest first
	busiest VHostShare
}

// Committed implements replicated.Duties.
func (n *Node) Committed(e replicated.EntryReport) {
	l := n.stats.log
	l.meter.SetWaiting(e.Ended, "", l.isWaiting())
	l.meter.Committed(e)
	l.vhosts.sampleEntry(e)
}

// LogCounts returns what this node has measured of the log since it started.
func (n *Node) LogCounts() logload.Counts { return n.stats.log.meter.Counts() }

// isWaiting reports whether this node's commands wait for the log. A large command does so while it
// is sent ahead, because that transfer takes the place of its replication.
func (l *logSampler) isWaiting() bool { return l.sendingAhead.Load() > 0 || l.isHoldingBack() }

// sendAhead calls Log.SendAhead, and counts the call while it lasts.
func (n *Node) sendAhead(ctx context.Context, over <-chan struct{}, encoded []byte) {
	n.stats.log.sendingAhead.Add(1)
	defer n.stats.log.sendingAhead.Add(-1)
	n.log.SendAhead(ctx, over, encoded)
}

// ownPeriod returns the totals for the beacons of a leader.
func (l *logSampler) ownPeriod() logload.Totals {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.own
}

// observeLeader takes the totals from the leader's beacon. They are zero if its version has none.
func (l *logSampler) observeLeader(period logload.Totals) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard = period
}

// sample ends a period, and returns the leader's totals. They are zero if they are unknown.
func (l *logSampler) sample(elapsed time.Duration, isLeader bool, rates *RateTable) logload.Totals {
	own := l.meter.EndPeriod(elapsed)
	if !isLeader {
		own = logload.Totals{}
	}
	busiest := l.vhosts.endPeriod(own, rates)
	l.mu.Lock()
	defer l.mu.Unlock()
	period := l.heard
	if isLeader {
		period = own
	}
	l.own, l.heard, l.busiest = own, logload.Totals{}, busiest
	l.periods = append(l.periods, period)
	if len(l.periods) > int(LogLoadSpan/ratesInterval) {
		l.periods = slices.Delete(l.periods, 0, 1)
	}
	return period
}

// load returns the load of the last LogLoadSpan, or of the parts of it that this node knows.
func (l *logSampler) load() LogLoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	load := LogLoad{Busiest: l.busiest}
	for _, period := range l.periods {
		load.Add(period)
	}
	return load
}
