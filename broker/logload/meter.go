package logload

import (
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// reportLifetime is how long a node's report of waiting commands is valid. Nodes report several
// times per second, so only a node that has failed lets one expire.
const reportLifetime = time.Second

// Counts holds what a node has measured since it started.
type Counts struct {
	Sizes, ApplyTimes Histogram // of the entries that the node has applied
	CommitTimes       Histogram // of the entries that it has committed as the leader
	BusySeconds       float64   // while it was the leader
}

// Meter measures the log on one node. It is safe for concurrent use.
type Meter struct {
	mu        sync.Mutex // guards the following fields
	counts    Counts
	period    Totals // since the last call of EndPeriod
	lastApply time.Duration
	lastEnd   time.Time             // of the last entry that was committed
	waiting   map[string]waitReport // by server ID; has only nodes whose commands wait
}

// waitReport says that commands wait on a node.
type waitReport struct{ since, heard time.Time }

// NewMeter returns a Meter that has counted nothing.
func NewMeter() *Meter {
	m := &Meter{waiting: map[string]waitReport{}}
	m.counts.Sizes.bounds = sizeBounds
	m.counts.ApplyTimes.bounds = timeBounds
	m.counts.CommitTimes.bounds = timeBounds
	return m
}

// Applied counts an entry that this node has applied.
func (m *Meter) Applied(sizeBytes int, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts.Sizes.add(float64(sizeBytes))
	m.counts.ApplyTimes.add(took.Seconds())
	m.lastApply = took
}

// SetWaiting records whether commands wait on a node for room in the log.
func (m *Meter) SetWaiting(now time.Time, node string, isWaiting bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isWaiting {
		delete(m.waiting, node)
		return
	}
	report, continues := m.waiting[node]
	if !continues {
		report.since = now
	}
	report.heard = now
	m.waiting[node] = report
}

// Committed counts an entry of this leader, which is the one that was last passed to Applied.
//
// Applying an entry is busy time. Committing it is busy time in proportion to how full the entry
// was, because the same fsync and round trip could have carried more. While commands wait for room,
// all time is busy time.
func (m *Meter) Committed(e replicated.EntryReport) {
	m.mu.Lock()
	defer m.mu.Unlock()
	took := e.Ended.Sub(e.Began)
	apply := min(m.lastApply, took)
	commit := took - apply
	fill := min(float64(len(e.Entry))/float64(e.LimitBytes), 1)
	busySeconds := apply.Seconds() + fill*commit.Seconds()
	if since, isWaiting := m.waitingSince(e); isWaiting {
		busySeconds = min(e.Ended.Sub(since), e.Ended.Sub(m.lastEnd)).Seconds()
	}
	m.lastEnd = e.Ended
	m.counts.CommitTimes.add(commit.Seconds())
	m.counts.BusySeconds += busySeconds
	m.period.Add(Totals{
		BusySeconds: busySeconds, CommitSeconds: commit.Seconds(), ApplySeconds: apply.Seconds(),
		Entries: 1, Bytes: uint64(len(e.Entry)),
	})
}

// waitingSince reports whether commands waited for room during an entry, and since when. That can
// be before the entry began, because the log also pauses while they travel to the leader.
func (m *Meter) waitingSince(e replicated.EntryReport) (since time.Time, isWaiting bool) {
	since, isWaiting = e.Began, e.LeftWaiting
	for node, report := range m.waiting {
		if e.Ended.Sub(report.heard) > reportLifetime {
			delete(m.waiting, node)
			continue
		}
		isWaiting = true
		if report.since.Before(since) {
			since = report.since
		}
	}
	return since, isWaiting
}

// Counts returns what the node has measured since it started.
func (m *Meter) Counts() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counts
}

// EndPeriod returns the totals since the last call, which was the given time ago.
func (m *Meter) EndPeriod(elapsed time.Duration) Totals {
	m.mu.Lock()
	defer m.mu.Unlock()
	period := m.period
	period.Seconds = elapsed.Seconds()
	m.period = Totals{}
	return period
}
