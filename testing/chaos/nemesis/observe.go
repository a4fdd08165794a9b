package nemesis

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// Observe polls the nodes about once per second until ctx ends. It records leader changes, the
// newest digest (state hash) of each replica, and the resident memory of each process that this
// program started. It also records when the machine stalls this program, and the voters of a
// cluster with standbys.
func Observe(ctx context.Context, a *Arena, r *history.Recorder) {
	o := &observer{nodes: a.Cluster.Nodes, recorder: r, digests: map[string]digest{}}
	if a.hasStandbys() {
		o.votes = r.Process("", "")
	}
	var machine sync.WaitGroup
	machine.Go(func() { recordStalls(ctx, r) })
	defer machine.Wait()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx.Err() == nil {
		o.poll(ctx)
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// stallMin is the shortest stall that is recorded.
const stallMin = 100 * time.Millisecond

// recordStalls records when this program is scheduled late. On an overloaded machine, an outage
// says little about a cluster that runs on the same machine.
func recordStalls(ctx context.Context, r *history.Recorder) {
	const every = 20 * time.Millisecond
	tick := time.NewTicker(every)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		now := time.Now()
		if late := now.Sub(last) - every; late >= stallMin {
			r.Record(history.Event{Type: history.OK, F: "late", Value: history.Value{Count: late.Milliseconds()}})
		}
		last = now
	}
}

type observer struct {
	nodes      []*harness.Node
	recorder   *history.Recorder
	leadership leadership        // last recorded
	digests    map[string]digest // last recorded, by node
	votes      *history.Process  // nil without standbys
}

type leadership struct {
	leader string
	term   uint64
}

type digest struct {
	index uint64
	hash  string
}

func (o *observer) poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	statuses := make([]harness.Status, len(o.nodes))
	if o.votes != nil {
		o.votes.Invoke("votes", history.Value{})
		defer o.recordVotes(statuses)
	}
	var requests sync.WaitGroup
	for i, n := range o.nodes {
		// A node with an active fault may not respond, and its status then stays empty.
		requests.Go(func() { statuses[i], _ = n.Status(ctx) })
	}
	requests.Wait()
	o.recordLeader(statuses)
	for i, n := range o.nodes {
		o.recordDigest(n.Name, statuses[i])
		o.recordMemory(n)
	}
}

// recordLeader records the leader of the highest term, because a partitioned former leader may
// still claim to lead.
func (o *observer) recordLeader(statuses []harness.Status) {
	var now leadership
	for _, st := range statuses {
		if st.Leader != "" && st.Term > now.term {
			now = leadership{st.Leader, st.Term}
		}
	}
	if now != o.leadership {
		o.leadership = now
		o.recorder.Record(history.Event{Type: history.OK, F: "leader", Node: now.leader, Value: history.Value{Count: int64(now.term)}})
	}
}

// recordVotes records the voters that a leader reports. A follower that catches up may report those
// of an earlier switch.
func (o *observer) recordVotes(statuses []harness.Status) {
	for i, n := range o.nodes {
		if statuses[i].Leader == n.Name {
			o.votes.On(n.Name)
			o.votes.EndWith(history.OK, history.Value{Text: strings.Join(statuses[i].Voters(), ",")}, nil)
			return
		}
	}
	o.votes.On("")
	o.votes.End(history.Fail, errors.New("no leader responded"))
}

// recordDigest records the digest that a node reports for itself, if it has changed.
func (o *observer) recordDigest(name string, status harness.Status) {
	for _, s := range status.Nodes {
		now := digest{s.Digest.Index, s.Digest.Hash}
		if s.ID != name || s.State == "unreachable" || now.hash == "" || now == o.digests[name] {
			continue
		}
		o.digests[name] = now
		o.recorder.Record(history.Event{Type: history.OK, F: "digest", Node: name, Value: history.Value{Count: int64(now.index), Digest: now.hash}})
	}
}

func (o *observer) recordMemory(n *harness.Node) {
	// This fails if the node is not running or the system has no /proc.
	if bytes, err := n.ResidentBytes(); err == nil {
		o.recorder.Record(history.Event{Type: history.OK, F: "memory", Node: n.Name, Value: history.Value{Count: bytes}})
	}
}
