package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/triagemq/triagemq/fsm"
)

// requestTallies asks a node for its local counters (see Tally), in the format of Tallies.encode.
const requestTallies = "tallies"

// Tally counts activity on a queue or virtual host that does not go through the log, and that only
// the client's node can see.
type Tally struct {
	GetsEmpty     Rated // empty gets without a log entry; the state counts the others
	ReceivedBytes Rated // only for virtual hosts; includes closed connections
	SentBytes     Rated

	StreamDelivered, StreamAcked Rated // see Session.CountStreamReads
}

// Rated is a total together with its rate over the last sampling interval.
type Rated struct {
	Total     int64
	PerSecond float64
}

func (t *Tally) fields() [5]*Rated {
	return [...]*Rated{&t.GetsEmpty, &t.ReceivedBytes, &t.SentBytes, &t.StreamDelivered, &t.StreamAcked}
}

// Tallies maps the serial (unique ID) of a queue or virtual host to its Tally. Objects without
// activity are absent.
type Tallies map[uint64]Tally

func (all Tallies) add(serial uint64, more Tally) {
	sum := all[serial]
	for i, f := range sum.fields() {
		f.Total += more.fields()[i].Total
		f.PerSecond += more.fields()[i].PerSecond
	}
	all[serial] = sum
}

// streamEntry marks the serial of a second entry, which has the counts of stream reads. Earlier
// versions take it for an object that they do not have.
const streamEntry = 1 << 63

// encode writes each serial, followed by three totals and their rates in thousandths, as varints. A
// queue takes about 12 bytes, so some 80,000 polled queues fit into the 1 MiB that an answer
// between nodes may have. JSON would not fit 50,000.
func (all Tallies) encode() (b []byte) {
	for serial, t := range all {
		b = appendTallyEntry(b, serial, t.GetsEmpty, t.ReceivedBytes, t.SentBytes)
		if t.StreamDelivered.Total+t.StreamAcked.Total > 0 {
			b = appendTallyEntry(b, serial|streamEntry, t.StreamDelivered, t.StreamAcked, Rated{})
		}
	}
	return b
}

func appendTallyEntry(b []byte, serial uint64, values ...Rated) []byte {
	b = binary.AppendUvarint(b, serial)
	for _, v := range values {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(v.Total)), uint64(v.PerSecond*1000+0.5))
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
				return nil, errors.New("malformed statistics from another node")
			}
			numbers[i], b = number, b[size:]
		}
		value := func(i int) Rated { return Rated{int64(numbers[1+2*i]), float64(numbers[2+2*i]) / 1000} }
		if serial := numbers[0]; serial&streamEntry == 0 {
			all.add(serial, Tally{GetsEmpty: value(0), ReceivedBytes: value(1), SentBytes: value(2)})
		} else {
			all.add(serial&^streamEntry, Tally{StreamDelivered: value(0), StreamAcked: value(1)})
		}
	}
	return all, nil
}

// localTallies holds this node's tallies. Each sample removes deleted queues and virtual hosts.
type localTallies struct {
	replica  *replica
	sessions openSessions

	mu      sync.Mutex // taken after sessions.mu
	totals  Tallies    // excludes open connections, and has no rates
	sampled Tallies    // the last sample; replaced but never modified

	streamDelivered, streamAcked atomic.Uint64 // include deleted streams
}

func (l *localTallies) add(serial uint64, more Tally) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.totals == nil {
		l.totals = Tallies{}
	}
	l.totals.add(serial, more)
}

func (t *Traffic) tally() Tally {
	return Tally{ReceivedBytes: Rated{Total: t.ReceivedBytes.Load()}, SentBytes: Rated{Total: t.SentBytes.Load()}}
}

// openSessions gives access to the traffic of the open sessions. A session that ends adds its
// traffic to the localTallies while it holds mu.
type openSessions struct {
	mu      sync.Locker
	tallies func() Tallies // called with mu held
}

// sessionTallies returns the traffic of the open sessions. It is called with applyMu held.
func (n *Node) sessionTallies() Tallies {
	open := Tallies{}
	for _, s := range n.sessions {
		if s.traffic != nil {
			open.add(s.vhostSerial, s.traffic.tally())
		}
	}
	return open
}

// read returns this node's current totals with the rates of the last sample. It also returns that
// sample.
func (l *localTallies) read() (now, sampled Tallies) {
	l.sessions.mu.Lock()
	open := l.sessions.tallies()
	l.mu.Lock() // before sessions.mu is released, or a session that ends now would count twice
	l.sessions.mu.Unlock()
	now, sampled = Tallies{}, l.sampled
	maps.Copy(now, l.totals)
	l.mu.Unlock()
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

// sample computes the rates over the seconds since the last call.
func (l *localTallies) sample(seconds float64) {
	now, before := l.read()
	for serial, t := range now {
		last := before[serial]
		for i, f := range t.fields() {
			f.PerSecond = float64(max(0, f.Total-last.fields()[i].Total)) / seconds
		}
		now[serial] = t
	}
	var deleted []uint64
	inChunks(l.replica, slices.Collect(maps.Keys(now)), func(s *fsm.State, serial uint64) {
		if !s.HasQueueOrVHost(serial) {
			deleted = append(deleted, serial)
		}
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sampled = now
	for _, serial := range deleted {
		delete(l.totals, serial)
	}
}

// Tallies fetches the tallies of the given nodes, by server ID, and adds them up. It leaves out
// standbys, and nodes that run an earlier version or do not answer within 500 ms.
func (n *Node) Tallies(ctx context.Context, nodes []string) Tallies {
	sum := Tallies{}
	own := func() Tallies { now, _ := n.stats.tallies.read(); return now }
	for _, answer := range callEach(ctx, &n.attachment, n.withoutStandbys(nodes), requestTallies, own, decodeTallies) {
		for serial, t := range answer {
			sum.add(serial, t)
		}
	}
	return sum
}
