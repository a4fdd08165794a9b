package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/fsm"
)

// askTallies asks a node for its tallies (Tallies.encode).
const askTallies = "tallies"

// Tally counts what the clients of a node did with a queue or a virtual host that is not in the log,
// and that only this node can know.
type Tally struct {
	GetsEmpty     Rated // those answered without a log entry; meters count the others
	ReceivedBytes Rated // of a virtual host, closed connections included
	SentBytes     Rated
}

// Rated is a total and its rate over the last sample.
type Rated struct {
	Total     int64
	PerSecond float64
}

func (t *Tally) fields() [3]*Rated { return [...]*Rated{&t.GetsEmpty, &t.ReceivedBytes, &t.SentBytes} }

// Tallies has a Tally for each serial of a queue or virtual host for which something was counted.
type Tallies map[uint64]Tally

func (all Tallies) add(serial uint64, more Tally) {
	sum := all[serial]
	for i, f := range sum.fields() {
		f.Total += more.fields()[i].Total
		f.PerSecond += more.fields()[i].PerSecond
	}
	all[serial] = sum
}

// encode writes each serial, followed by its three totals and their rates in thousandths, as
// varints. A queue takes about 12 bytes, so some 80,000 polled queues fit into the 1 MiB that an
// answer between nodes may have. JSON would not fit 50,000.
func (all Tallies) encode() (b []byte) {
	for serial, t := range all {
		b = binary.AppendUvarint(b, serial)
		for _, f := range t.fields() {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(f.Total)), uint64(f.PerSecond*1000+0.5))
		}
	}
	return b
}

func decodeTallies(b []byte) (Tallies, error) {
	all := Tallies{}
	for len(b) > 0 {
		var numbers [7]uint64
		for i := range numbers {
			number, size := binary.Uvarint(b)
			if size <= 0 {
				return nil, errors.New("broker: malformed tallies")
			}
			numbers[i], b = number, b[size:]
		}
		var t Tally
		for i, f := range t.fields() {
			*f = Rated{int64(numbers[1+2*i]), float64(numbers[2+2*i]) / 1000}
		}
		all[numbers[0]] = t
	}
	return all, nil
}

// tallies are this node's own. Each sample forgets deleted queues and virtual hosts.
type tallies struct {
	mu      sync.Mutex
	totals  Tallies // without open connections, and without rates
	sampled Tallies // at the last sample; it is replaced, never changed
}

func (t *tallies) add(serial uint64, more Tally) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.totals == nil {
		t.totals = Tallies{}
	}
	t.totals.add(serial, more)
}

func (t *Traffic) tally() Tally {
	return Tally{ReceivedBytes: Rated{Total: t.ReceivedBytes.Load()}, SentBytes: Rated{Total: t.SentBytes.Load()}}
}

// ownTallies returns the present totals with the rates of the last sample, and that sample.
func (n *Node) ownTallies() (now, sampled Tallies) {
	open := Tallies{}
	n.applyMu.Lock()
	for _, s := range n.sessions {
		if s.traffic != nil {
			open.add(s.vhostSerial, s.traffic.tally())
		}
	}
	n.tallies.mu.Lock() // before applyMu is released, or a session that ends now would count twice
	n.applyMu.Unlock()
	now, sampled = Tallies{}, n.tallies.sampled
	maps.Copy(now, n.tallies.totals)
	n.tallies.mu.Unlock()
	for serial, t := range open {
		now.add(serial, t)
	}
	for serial, t := range now {
		last := sampled[serial]
		for i, f := range t.fields() {
			f.PerSecond = last.fields()[i].PerSecond
		}
		now[serial] = t
	}
	return now, sampled
}

// sampleTallies computes the rates over the seconds since the last call.
func (n *Node) sampleTallies(seconds float64) {
	now, before := n.ownTallies()
	for serial, t := range now {
		last := before[serial]
		for i, f := range t.fields() {
			f.PerSecond = float64(max(0, f.Total-last.fields()[i].Total)) / seconds
		}
		now[serial] = t
	}
	var deleted []uint64
	inChunks(n, slices.Collect(maps.Keys(now)), func(s *fsm.State, serial uint64) {
		if !s.HasQueueOrVHost(serial) {
			deleted = append(deleted, serial)
		}
	})
	n.tallies.mu.Lock()
	defer n.tallies.mu.Unlock()
	n.tallies.sampled = now
	for _, serial := range deleted {
		delete(n.tallies.totals, serial)
	}
}

// Tallies asks the given nodes, by their ids in the log, and adds up their answers. Nodes that do
// not answer within 500 ms, or run an earlier version, are left out. Any goroutine.
func (n *Node) Tallies(ctx context.Context, nodes []string) Tallies {
	sum := Tallies{}
	own := func() Tallies { now, _ := n.ownTallies(); return now }
	for _, answer := range askEach(ctx, n, nodes, askTallies, own, decodeTallies) {
		for serial, t := range answer {
			sum.add(serial, t)
		}
	}
	return sum
}
