package amqp

import (
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// A replay would use all the CPU time that it can get, in this process, in the kernel and in its
// client, and confirms would wait for it. While clients are publishing, the replays of a node
// therefore share a budget. Without publishers, they run at full speed.
//
// A consumer may always read twice as many messages as are appended to its stream. One that follows
// the end of a stream is thus never slowed, and one that is behind always catches up.

const (
	// These estimate the CPU time of a delivery.
	paceRecordCost = 400 * time.Nanosecond
	paceByteCost   = time.Nanosecond
	// paceStep is the cost after which a feed accounts for its work.
	paceStep = 250 * time.Microsecond
	// paceDivisor sets the budget to this fraction of each core but one.
	paceDivisor = 12
	// paceQuiet is how long the budget applies after the last publish.
	paceQuiet = 100 * time.Millisecond
	// paceFreeMax limits the messages that a slow consumer can save up.
	paceFreeMax = 1 << 16
)

// replayBudget spaces out the replays of a node.
type replayBudget struct {
	spareCores int

	mu          sync.Mutex // guards the fields below
	published   uint64     // from State.StreamProgress
	chargedAt   time.Time  // when published was read
	publishedAt time.Time  // when published last changed
	paidUntil   time.Time  // the work so far fits the budget until this time
}

// charge accounts for work, and returns the time at which the feed may continue.
func (b *replayBudget) charge(now time.Time, cost time.Duration, published uint64) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	// If the last charge was long ago, so may have been the publish.
	if published != b.published && now.Sub(b.chargedAt) <= paceQuiet {
		b.publishedAt = now
	}
	b.published, b.chargedAt = published, now
	if b.paidUntil.Before(now) || now.Sub(b.publishedAt) > paceQuiet {
		b.paidUntil = now
	}
	continueAt := b.paidUntil
	b.paidUntil = b.paidUntil.Add(cost * paceDivisor / time.Duration(b.spareCores))
	return continueAt
}

// feedPace is a feed's account with the replayBudget.
type feedPace struct {
	records uint64        // read since the last charge
	cost    time.Duration // of those records
	end     uint64        // the stream's next offset at the last charge; 0 before the first
	free    uint64        // records that the growth of the stream has paid for
	until   time.Time     // the feed waits until then
}

func (p *feedPace) count(sizeBytes int) {
	p.records++
	p.cost += paceRecordCost + time.Duration(sizeBytes)*paceByteCost
}

// take returns the cost that the growth of the stream does not cover, and starts a new account.
func (p *feedPace) take(end uint64) (cost time.Duration) {
	if p.end != 0 && end > p.end {
		p.free = min(p.free+2*(end-p.end), paceFreeMax)
	}
	covered := min(p.free, p.records)
	cost = p.cost / time.Duration(p.records) * time.Duration(p.records-covered)
	*p = feedPace{end: end, free: p.free - covered}
	return cost
}

// chargeReplay charges the feed's work once there is enough of it.
func (f *streamFeed) chargeReplay() {
	if f.pace.cost < paceStep {
		return
	}
	var end, published uint64
	f.conn.server.broker.View(func(s *fsm.State) { end, published = s.StreamProgress(f.cursor.serial) })
	if cost := f.pace.take(end); cost > 0 {
		f.pace.until = f.conn.server.streamLimits.replays.charge(time.Now(), cost, published)
	}
}
