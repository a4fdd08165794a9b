package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm"
)

const (
	ratesInterval = history.Interval
	ratesChunk    = 1000 // counter sets read per acquisition of the state's lock
)

// Rates holds changes per second over the last full sampling interval of 5 s. Ready and Held are
// the changes in the numbers of ready and unacked messages. An object that did not change has the
// zero value.
type Rates struct {
	Counts      [fsm.CounterCount]float64
	Ready, Held float64
}

// RateTable holds the rates of one sampling interval. It identifies objects by their serial, a
// unique ID that the state machine assigns. It is immutable.
type RateTable struct {
	objects map[uint64]Rates // by serial of queue, exchange or virtual host
	churn   map[string]ChurnRates
	Total   Rates // sum over all virtual hosts and queues
}

// ChurnRates holds the counters of fsm.Churn as rates per second.
type ChurnRates struct {
	ConnectionsCreated, ConnectionsClosed        float64
	ChannelsCreated, ChannelsClosed              float64
	QueuesDeclared, QueuesCreated, QueuesDeleted float64
}

// Of returns the rates of the queue or exchange with the given serial. The serial of a default
// exchange selects its virtual host.
func (t *RateTable) Of(serial uint64) Rates { return t.objects[serial] }

// Churn returns the rates at which the clients of a node, given by its server ID, create and close
// connections, channels and queues.
func (t *RateTable) Churn(node string) ChurnRates { return t.churn[node] }

// rateSampler computes rates on one goroutine. Each sample reads only the counters that have
// changed, so 50,000 idle queues cost nothing.
type rateSampler struct {
	replica *replica
	history *historySampler
	tallies *localTallies
	log     *logSampler

	table atomic.Pointer[RateTable]

	// These fields are used only by the goroutine of run.
	moved []fsm.Moved
	churn map[string]fsm.Churn
	at    time.Time

	changedMu sync.Mutex // guards the following fields
	changed   []uint64   // serials of changed objects, for TakeMoved
	taken     bool       // TakeMoved has been called
}

// changedMax limits rateSampler.changed in case TakeMoved is no longer called.
const changedMax = 1 << 20

// Rates returns the rates of the latest sample.
func (n *Node) Rates() *RateTable { return n.stats.rates.latest() }

func (r *rateSampler) latest() *RateTable {
	if t := r.table.Load(); t != nil {
		return t
	}
	return &RateTable{}
}

// run takes a sample of the rates, the tallies and the history every ratesInterval, until ctx ends.
func (r *rateSampler) run(ctx context.Context) {
	r.compute() // discard what was counted before, for example during log replay
	r.history.sample(r.at)
	ticks := time.NewTicker(ratesInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
			r.sample()
		}
	}
}

func (r *rateSampler) sample() {
	before := r.at
	rates := r.compute()
	r.table.Store(rates)
	load := r.log.sample(r.at.Sub(before), r.history.progress().isLeader, rates)
	r.history.sample(r.at)
	r.history.store.RecordLog(load)
}

// compute computes the rates of everything that has changed since the last call.
func (r *rateSampler) compute() *RateTable {
	now := time.Now()
	seconds := max(now.Sub(r.at).Seconds(), 0.001)
	r.at = now
	t := &RateTable{objects: map[uint64]Rates{}, churn: map[string]ChurnRates{}}
	for more := true; more; {
		r.moved, more = r.replica.takeMoved(r.moved[:0], ratesChunk)
		for i := range r.moved {
			t.objects[r.moved[i].Serial] = perSecond(&r.moved[i], seconds)
		}
		r.history.count(r.moved)
		r.recordChanged()
	}
	r.replica.view(func(s *fsm.State) { t.sum(s); r.sampleChurn(s, t, seconds) })
	r.tallies.sample(seconds)
	return t
}

func (r *rateSampler) recordChanged() {
	r.changedMu.Lock()
	defer r.changedMu.Unlock()
	for i := range r.moved {
		if r.taken && len(r.changed) < changedMax {
			r.changed = append(r.changed, r.moved[i].Serial)
		}
	}
}

// TakeMoved returns the serials of the queues, exchanges and virtual hosts whose counters have
// changed since the last call. The list may contain duplicates. It supports only one caller.
// The first call goes back only to the latest sample of the rates.
func (n *Node) TakeMoved() []uint64 { return n.stats.rates.takeChanged() }

func (r *rateSampler) takeChanged() (serials []uint64) {
	r.changedMu.Lock()
	serials, r.changed, r.taken = r.changed, nil, true
	r.changedMu.Unlock()
	r.replica.view(func(s *fsm.State) { serials = s.MovedSerials(serials) })
	return serials
}

// perSecond computes rates from two readings. Counters restart at zero when a snapshot is restored,
// so a counter that has decreased gets no rate.
func perSecond(m *fsm.Moved, seconds float64) (r Rates) {
	for i := range r.Counts {
		if m.Now.Counts[i] > m.Before.Counts[i] {
			r.Counts[i] = float64(m.Now.Counts[i]-m.Before.Counts[i]) / seconds
		}
	}
	r.Ready = float64(m.Now.Ready-m.Before.Ready) / seconds
	r.Held = float64(m.Now.Held-m.Before.Held) / seconds
	return r
}

// sum computes Total. It takes Counts from the virtual hosts, which count each message once, and
// the message rates from the queues.
func (t *RateTable) sum(s *fsm.State) {
	for _, name := range s.VHostNames() {
		v, _ := s.Exchange(name, "")
		for i, rate := range t.objects[v.Serial].Counts {
			t.Total.Counts[i] += rate
		}
	}
	for _, r := range t.objects {
		t.Total.Ready += r.Ready
		t.Total.Held += r.Held
	}
}

func (r *rateSampler) sampleChurn(s *fsm.State, t *RateTable, seconds float64) {
	before := r.churn
	r.churn = map[string]fsm.Churn{}
	for _, o := range s.Churn() {
		b, known := before[o.Node]
		r.churn[o.Node] = o.Churn
		if !known {
			continue
		}
		rate := func(was, is uint64) float64 { return float64(max(is, was)-was) / seconds }
		t.churn[o.Node] = ChurnRates{
			ConnectionsCreated: rate(b.ConnectionsCreated, o.ConnectionsCreated), ConnectionsClosed: rate(b.ConnectionsClosed, o.ConnectionsClosed),
			ChannelsCreated: rate(b.ChannelsCreated, o.ChannelsCreated), ChannelsClosed: rate(b.ChannelsClosed, o.ChannelsClosed),
			QueuesDeclared: rate(b.QueuesDeclared, o.QueuesDeclared), QueuesCreated: rate(b.QueuesCreated, o.QueuesCreated),
			QueuesDeleted: rate(b.QueuesDeleted, o.QueuesDeleted),
		}
	}
}
