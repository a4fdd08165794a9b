package loss

import (
	"maps"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

const (
	// TargetsMax limits the series of one cause in one virtual host. Further targets share one.
	TargetsMax = 100
	// textBytesMax is the length at which texts are cut. No name in AMQP is longer.
	textBytesMax = 255
	// pruneInterval is how often a Table looks for series to forget, while it gets losses.
	pruneInterval = time.Minute
)

// Table holds the recent losses that one node knows. The zero value is ready to use, and it is safe
// for concurrent use.
type Table struct {
	mu           sync.Mutex // guards the following fields
	ledgers      map[ledgerKey]*ledger
	prunedMillis int64
	ownTotals    map[fsm.LossCause]uint64
}

type ledgerKey struct {
	vhostSerial uint64
	cause       fsm.LossCause
	isLocal     bool
}

// ledger holds the losses of one cause in one virtual host.
type ledger struct {
	byTarget map[string]*counter
	recent   recentJobs
}

// counter is a series that is being counted.
type counter struct {
	Series
	published        uint64 // of the last loss
	backloggedMillis int64  // the time of the last loss with fsm.Loss.IsBacklogged
	names            nameCounts
}

// Lost implements fsm.LossWatcher.
func (t *Table) Lost(l fsm.Loss) { t.add(&l, false) }

// LostLocally records a loss that this node has decided before the log.
func (t *Table) LostLocally(l fsm.Loss) {
	l.IsOwn = true
	t.add(&l, true)
}

func (t *Table) add(l *fsm.Loss, isLocal bool) {
	if l.Messages <= 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ledgers == nil {
		t.ledgers, t.ownTotals = map[ledgerKey]*ledger{}, map[fsm.LossCause]uint64{}
	}
	if l.IsOwn {
		t.ownTotals[l.Cause] += uint64(l.Messages)
	}
	if l.AtMillis-t.prunedMillis >= pruneInterval.Milliseconds() {
		t.prune(l.AtMillis)
	}
	key := ledgerKey{l.VHostSerial, l.Cause, isLocal}
	d := t.ledgers[key]
	if d == nil {
		d = &ledger{byTarget: map[string]*counter{}}
		t.ledgers[key] = d
	}
	c := d.counterOf(l, isLocal)
	c.add(l)
	// A reply has the correlation ID of its request, which did get in.
	if l.Cause != fsm.LossNoReplyQueue {
		d.recent.add(l.Properties, &c.Series)
	}
}

// counterOf returns the counter for a loss, which is new if the last series has ended.
func (d *ledger) counterOf(l *fsm.Loss, isLocal bool) *counter {
	target := l.Target
	if d.byTarget[target] == nil && len(d.byTarget) >= TargetsMax {
		target = ""
	}
	c := d.byTarget[target]
	if c != nil && !c.HasEnded(l.AtMillis) {
		return c
	}
	subject := Subject{VHost: l.VHost, VHostSerial: l.VHostSerial, Cause: l.Cause, Target: target}
	c = &counter{Series: Series{Subject: subject, IsLocal: isLocal, FirstMillis: l.AtMillis}, published: l.Published}
	d.byTarget[target] = c
	return c
}

func (c *counter) add(l *fsm.Loss) {
	// The counters of a replica start again when it is restored from a snapshot.
	if !l.HasPublished || l.Published < c.published || l.Target != c.Target {
		c.Passed = -1
	}
	if c.Passed >= 0 {
		passed := int64(l.Published - c.published)
		if l.Cause == fsm.LossNoBinding {
			passed = max(passed-int64(l.Messages), 0)
		}
		c.Passed += passed
	}
	c.published = l.Published
	exchange, key := cut(l.Exchange), cut(l.RoutingKey)
	if c.Exchange != string(exchange) || c.RoutingKey != string(key) {
		c.HasOthers = c.Messages > 0
		c.Exchange, c.RoutingKey = string(exchange), string(key)
	}
	if name, ok := c.MissingName(); ok {
		c.Commonest.keepLarger(c.names.add(name, int64(l.Messages)))
	}
	c.Reason, c.Limit = l.Reason, l.Limit
	c.Messages += int64(l.Messages)
	c.LastMillis = max(c.LastMillis, l.AtMillis)
	if l.IsBacklogged {
		c.backloggedMillis = c.LastMillis
	}
}

func cut(text []byte) []byte { return text[:min(len(text), textBytesMax)] }

// prune forgets old series. Where there is no room for a new one, it forgets all that have ended.
func (t *Table) prune(nowMillis int64) {
	t.prunedMillis = nowMillis
	for key, d := range t.ledgers {
		isFull := len(d.byTarget) >= TargetsMax
		maps.DeleteFunc(d.byTarget, func(_ string, c *counter) bool {
			return isForgotten(c.LastMillis, nowMillis) || isFull && c.HasEnded(nowMillis)
		})
		if len(d.byTarget) == 0 {
			delete(t.ledgers, key)
		}
	}
}

func isForgotten(atMillis, nowMillis int64) bool {
	return nowMillis-atMillis >= Retention.Milliseconds()
}

// Series returns the series whose last loss is within Retention, in no particular order.
func (t *Table) Series(nowMillis int64) (all []Series) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.prune(nowMillis)
	for _, d := range t.ledgers {
		for _, c := range d.byTarget {
			all = append(all, c.Series)
		}
	}
	return all
}

// LastRefusalMillis returns when a queue last refused a publish because of its backlog, or 0.
func (t *Table) LastRefusalMillis(vhostSerial uint64, queue string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.ledgers[ledgerKey{vhostSerial: vhostSerial, cause: fsm.LossQueueFull}]
	if d == nil || d.byTarget[queue] == nil {
		return 0
	}
	return d.byTarget[queue].backloggedMillis
}

// OwnTotals returns the number of messages that this node's clients have lost, by cause.
func (t *Table) OwnTotals() map[fsm.LossCause]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.ownTotals)
}
