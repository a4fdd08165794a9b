package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
)

// Whether a message is dead depends on its headers and on the queues that it has passed through, so
// dead letters are counted by scanning. A queue is scanned once, and after that only if a message
// with a history has entered it or if it holds such messages. A backlog of ordinary messages thus
// costs nothing. Small queues are scanned by the caller that wants the counts, and large ones in
// the background.
const (
	deadScanInlineMessages = 10_000 // what one caller scans, in all queues together
	// A listing or a scan of more than deadUncachedMax queues and messages is repeated only after
	// deadScanCostFactor times as long as it took. Smaller counts are always current.
	deadUncachedMax    = 1000
	deadScanCostFactor = 25
	// An unchanged queue is scanned again after deadRecheckInterval, or after deadRecheckCostFactor
	// times as long as its scan took, because other queues and policies may have changed.
	deadRecheckInterval   = 10 * time.Second
	deadRecheckCostFactor = 200
)

// DeadCount holds the numbers of dead letters of a queue. Dead letters that are unacked or in
// fsm.DeletedQueue are not counted.
type DeadCount struct {
	DiedIn int // those that failed in the queue, wherever they are kept
	Stored int // those that are kept in the queue
}

// deadCounter holds the latest scans. Its maps are keyed by the serial of a queue.
type deadCounter struct {
	replica *replica
	walker  *walker
	wake    chan struct{} // tells run that backlog is not empty; capacity 1

	// mu guards the following fields. It is held while scanning inline, so that concurrent callers
	// share the work, and is acquired before replica.mu.
	mu      sync.Mutex
	state   weak.Pointer[fsm.State] // the state that was scanned, which a restore replaces
	scans   map[uint64]*deadScan    // of the queues that are not empty
	backlog []fsm.QueueContents     // queues for run to scan, the smallest first
	counts  map[uint64]DeadCount
	staleAt time.Time
}

// deadScan is the result of scanning one queue.
type deadScan struct {
	fsm.QueueContents                // as it was before the scan
	hasHistory        bool           // some message has been dead-lettered, even if it is not dead
	stored            int            // number of dead letters
	diedIn            map[string]int // the same by the name of the queue where they failed
	groups            []browse.Group // the most recent groups of the same
	ended             time.Time
	took              time.Duration
}

// DeadCounts returns the numbers of dead letters, keyed by the queue's serial (unique ID). The
// counts of a large queue that is changing may be a minute or two old. The caller must not modify
// the map.
func (n *Node) DeadCounts() map[uint64]DeadCount { return n.stats.dead.count() }

func (d *deadCounter) count() map[uint64]DeadCount {
	d.mu.Lock()
	defer d.mu.Unlock()
	began := time.Now()
	if began.Before(d.staleAt) {
		return d.counts
	}
	queues := d.queuesWithMessages()
	d.backlog = nil
	scanned := 0
	for _, q := range queues {
		if !d.scans[q.Serial].isStale(&q, began) {
			continue
		}
		if scanned+q.Ready+q.Others > deadScanInlineMessages {
			d.backlog = append(d.backlog, q)
			continue
		}
		scanned += q.Ready + q.Others
		d.scans[q.Serial] = scanDead(context.Background(), q, d.walker.walkWithoutPause)
	}
	if len(d.backlog) > 0 {
		select {
		case d.wake <- struct{}{}:
		default:
		}
	}
	d.counts = d.sum(queues)
	if len(queues)+scanned > deadUncachedMax {
		d.staleAt = time.Now().Add(deadScanCostFactor * time.Since(began))
	}
	return d.counts
}

// QueuesToSearchForDead lists the queues that may hold dead letters now, the smallest first. It
// leaves out fsm.DeletedQueue, and the queues that are known to hold only ordinary messages. Unless
// diedIn is empty, it also leaves out large queues that are known to have none from that queue.
func (n *Node) QueuesToSearchForDead(diedIn string) []fsm.ObjectName {
	return n.stats.dead.queuesToSearch(diedIn)
}

func (d *deadCounter) queuesToSearch(diedIn string) (names []fsm.ObjectName) {
	d.count()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, q := range d.queuesWithMessages() {
		scan := d.scans[q.Serial]
		if !scan.rulesOutDead(&q) && (diedIn == "" || !scan.rulesOutOrigin(&q, diedIn)) {
			names = append(names, q.ObjectName)
		}
	}
	return names
}

// queuesWithMessages lists the queues that may have dead letters, the smallest first. It forgets
// the scans of all other queues. The caller holds d.mu.
func (d *deadCounter) queuesWithMessages() (queues []fsm.QueueContents) {
	var serials []uint64
	d.replica.view(func(s *fsm.State) {
		if state := weak.Make(s); state != d.state {
			d.state, d.scans = state, nil
		}
		serials = s.OccupiedQueues(nil)
	})
	queues = make([]fsm.QueueContents, 0, len(serials))
	inChunks(d.replica, serials, func(s *fsm.State, serial uint64) {
		if q, ok := s.QueueContents(serial); ok && q.Name != fsm.DeletedQueue {
			queues = append(queues, q)
		}
	})
	slices.SortFunc(queues, func(a, b fsm.QueueContents) int { return cmp.Compare(a.Ready+a.Others, b.Ready+b.Others) })
	scans := make(map[uint64]*deadScan, len(queues))
	for _, q := range queues {
		if scan := d.scans[q.Serial]; scan != nil {
			scans[q.Serial] = scan
		}
	}
	d.scans = scans
	return queues
}

// isStale reports whether a queue, which is now as described, has to be scanned. A nil scan is
// stale.
func (scan *deadScan) isStale(now *fsm.QueueContents, at time.Time) bool {
	if scan == nil {
		return true
	}
	switch age := at.Sub(scan.ended); {
	case scan.rulesOutDead(now):
		return false
	case *now != scan.QueueContents:
		return now.Ready+now.Others <= deadUncachedMax || age >= deadScanCostFactor*scan.took
	default:
		return age >= max(deadRecheckInterval, deadRecheckCostFactor*scan.took)
	}
}

// rulesOutDead reports whether a queue had only ordinary messages and has received no others since.
func (scan *deadScan) rulesOutDead(now *fsm.QueueContents) bool {
	return scan != nil && !scan.hasHistory && now.HistoryIndex <= scan.HistoryIndex
}

// rulesOutOrigin reports whether a large queue had no dead letters from the queue diedIn and is
// unchanged. A small queue is cheap to search, and its scan may predate a change of other queues.
func (scan *deadScan) rulesOutOrigin(now *fsm.QueueContents, diedIn string) bool {
	return scan != nil && *now == scan.QueueContents && now.Ready > deadScanInlineMessages && scan.diedIn[diedIn] == 0 && len(scan.diedIn) < deadOriginsMax
}

// walkFunc is the type of Node.WalkMessages.
type walkFunc func(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (fsm.MessagePosition, bool)

func scanDead(ctx context.Context, q fsm.QueueContents, walk walkFunc) *deadScan {
	scan, began := &deadScan{QueueContents: q}, time.Now()
	// The limit ends the scan of a queue that fills as fast as it is read. The queue has then
	// changed, and the next scan must not be skipped for the lack of messages with a history.
	left := 2*(q.Ready+q.Others) + walkChunkMessages
	var groups browse.Groups
	walk(ctx, q.ObjectName, fsm.MessagePosition{}, func(m *fsm.MessageView) bool {
		left--
		scan.hasHistory = scan.hasHistory || m.IsReplayable()
		if m.IsDead() {
			if scan.diedIn == nil {
				scan.diedIn = map[string]int{}
			}
			scan.stored++
			groups.Add(q.ObjectName, m)
			if home := m.Home(); scan.diedIn[home] > 0 || len(scan.diedIn) < deadOriginsMax {
				scan.diedIn[home]++
			}
		}
		return left > 0
	})
	scan.hasHistory = scan.hasHistory || left == 0
	scan.groups = groups.All()
	slices.SortStableFunc(scan.groups, func(a, b browse.Group) int { return cmp.Compare(b.LastMillis, a.LastMillis) })
	scan.groups = slices.Clone(scan.groups[:min(len(scan.groups), deadGroupsMax)])
	scan.ended = time.Now()
	scan.took = scan.ended.Sub(began)
	return scan
}

// deadGroupsMax limits deadScan.groups.
const deadGroupsMax = 100

// DeadGroups returns the dead letters by cause, with up to 100 groups for each queue that stores
// some. The groups of a large queue that is changing may be a minute or two old.
func (n *Node) DeadGroups() []browse.Group { return n.stats.dead.groups() }

func (d *deadCounter) groups() (groups []browse.Group) {
	counts := d.count()
	d.mu.Lock()
	defer d.mu.Unlock()
	for serial, count := range counts {
		if scan := d.scans[serial]; scan != nil && count.Stored > 0 {
			groups = append(groups, scan.groups...)
		}
	}
	return groups
}

// deadOriginsMax limits the number of different queues in deadScan.diedIn.
const deadOriginsMax = 100_000

// sum adds up the latest scans. The caller holds d.mu.
func (d *deadCounter) sum(queues []fsm.QueueContents) map[uint64]DeadCount {
	counts, diedIn := map[uint64]DeadCount{}, map[fsm.ObjectName]int{}
	for _, q := range queues {
		scan := d.scans[q.Serial]
		stored := scan.storedNow(&q)
		if stored == 0 {
			continue
		}
		counts[q.Serial] = DeadCount{Stored: stored}
		if scan != nil {
			for home, count := range scan.diedIn {
				diedIn[fsm.ObjectName{VHost: q.VHost, Name: home}] += min(count, stored)
			}
		}
	}
	inChunks(d.replica, slices.Collect(maps.Keys(diedIn)), func(s *fsm.State, home fsm.ObjectName) {
		if serial := s.QueueSerial(home.VHost, home.Name); serial != 0 {
			counts[serial] = DeadCount{DiedIn: diedIn[home], Stored: counts[serial].Stored}
		}
	})
	return counts
}

// storedNow returns the number of dead letters in a queue that may have changed since the scan. A
// large queue that held nothing but dead letters is assumed to have stayed that way.
func (scan *deadScan) storedNow(now *fsm.QueueContents) int {
	switch {
	case scan == nil && now.Name == fsm.DeadQueue:
		return now.Ready
	case scan == nil:
		return 0
	case scan.stored >= max(scan.Ready, deadScanInlineMessages):
		return now.Ready
	}
	return min(scan.stored, now.Ready)
}

// run scans the queues that count has left over, until ctx ends.
func (d *deadCounter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		}
		d.mu.Lock()
		queues, state := d.backlog, d.state
		d.backlog = nil
		d.mu.Unlock()
		for _, q := range queues {
			d.mu.Lock()
			stale := d.scans[q.Serial].isStale(&q, time.Now())
			d.mu.Unlock()
			if !stale || ctx.Err() != nil {
				continue
			}
			scan := scanDead(ctx, q, d.walker.walk)
			d.mu.Lock()
			if d.state == state {
				d.scans[q.Serial] = scan
			}
			d.mu.Unlock()
		}
	}
}
