package sim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/storage"
)

// disk has raft's log and vote in memory, and knows what of them a crash would leave. A write is on its way until it is durable: a crash in between leaves any beginning of
// it. What a process keeps in its data folder is real files, see process.go.
type disk struct {
	latency time.Duration // of a write that is made durable

	mu       sync.Mutex // guards what follows; never held while a write takes its time
	rng      *rand.Rand
	first    uint64 // index of entries[0]
	entries  []raft.Log
	writing  []raft.Log // entries on their way
	values   map[string][]byte
	setting  map[string][]byte              // a value on its way
	slow     time.Duration                  // how much longer a write takes, at most
	logAlone bool                           // … to the log, but not to the vote
	judge    func(key string, value []byte) // sees what has become durable; nil: nobody does
	hangs    chan struct{}                  // closed when writes go on; nil: they do
	deleting [2]uint64                      // a range on its way out
}

var (
	_ raft.MonotonicLogStore = (*disk)(nil)
	_ raft.LogStore          = (*disk)(nil)
	_ raft.StableStore       = (*disk)(nil)
)

func newDisk(rng *rand.Rand, latency time.Duration) *disk {
	return &disk{latency: latency, rng: rng, values: map[string][]byte{}}
}

func (d *disk) stores() *storage.Elsewhere { return &storage.Elsewhere{Log: d, Vote: d} }

// image is what a machine finds that starts after a crash in this moment. The disk itself goes on for the process that has crashed and does not know it yet: nobody
// reads what it writes.
func (d *disk) image() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	found := newDisk(d.rng, d.latency)
	found.first, found.entries = d.first, slices.Clone(d.entries)
	if d.rng.IntN(2) == 0 {
		found.delete(d.deleting)
	}
	if torn := d.writing[:d.rng.IntN(len(d.writing)+1)]; len(torn) > 0 {
		found.append(torn)
	}
	for key, value := range d.values {
		found.values[key] = value
	}
	for key, value := range d.setting {
		if d.rng.IntN(2) == 0 {
			found.values[key] = value
		}
	}
	return found
}

// judged has somebody see what is durable, and what comes to be.
func (d *disk) judged(by func(key string, value []byte)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.judge = by; by != nil {
		for key, value := range d.values {
			by(key, value)
		}
	}
}

// slowDown makes writes take up to so much longer; 0 ends that.
func (d *disk) slowDown(by time.Duration) { d.slowDownLog(by, false) }

// slowDownLog may leave the vote as fast as it is.
func (d *disk) slowDownLog(by time.Duration, alone bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow, d.logAlone = by, alone
}

// hang stops writes, or lets them go on.
func (d *disk) hang(yes bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if yes == (d.hangs != nil) {
		return
	}
	if yes {
		d.hangs = make(chan struct{})
		return
	}
	close(d.hangs)
	d.hangs = nil
}

// sync takes the time that a write takes: to the log, or else to the vote.
func (d *disk) sync(log bool) {
	d.mu.Lock()
	wait, hangs := d.latency, d.hangs
	if slow := d.slow; slow > 0 && (log || !d.logAlone) {
		wait += time.Duration(d.rng.Int64N(int64(slow)))
	}
	d.mu.Unlock()
	if wait > 0 {
		time.Sleep(wait)
	}
	switch {
	case hangs == nil:
	case log:
		<-hangs
	default:
		awaitUntil(hangs, time.Now().Add(voteBound))
	}
}

// voteBound is how long the vote hangs at most. Raft panics where a term cannot be stored, and all nodes are in one process: such a write must never take longer than the product
// waits for it.
const voteBound = 2 * time.Second

// IsMonotonic implements raft.MonotonicLogStore, as raft-wal does.
func (d *disk) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.first, nil
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last(), nil
}

func (d *disk) last() uint64 {
	if len(d.entries) == 0 {
		return 0
	}
	return d.first + uint64(len(d.entries)) - 1
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, out *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if index < d.first || index > d.last() || len(d.entries) == 0 {
		return raft.ErrLogNotFound
	}
	*out = d.entries[index-d.first]
	return nil
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

var errGap = errors.New("sim: a gap in the log")

// StoreLogs implements raft.LogStore.
func (d *disk) StoreLogs(logs []*raft.Log) error {
	d.mu.Lock()
	for _, l := range logs {
		written := *l
		written.Data = bytes.Clone(l.Data)
		d.writing = append(d.writing, written)
	}
	gap := len(d.entries) > 0 && logs[0].Index != d.last()+1
	d.mu.Unlock()
	if gap {
		return errGap
	}
	d.sync(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.append(d.writing)
	d.writing = nil
	return nil
}

func (d *disk) append(logs []raft.Log) {
	if len(d.entries) == 0 {
		d.first = logs[0].Index
	}
	d.entries = append(d.entries, logs...)
}

// DeleteRange implements raft.LogStore. The range is a beginning or an end of the log.
func (d *disk) DeleteRange(from, to uint64) error {
	d.mu.Lock()
	d.deleting = [2]uint64{from, to}
	d.mu.Unlock()
	d.sync(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delete(d.deleting)
	d.deleting = [2]uint64{}
	return nil
}

func (d *disk) delete(bounds [2]uint64) {
	from, to := max(bounds[0], d.first), min(bounds[1], d.last())
	if bounds[1] == 0 || from > to {
		return
	}
	if from > d.first {
		d.entries = slices.Clone(d.entries[:from-d.first])
		return
	}
	d.entries = slices.Clone(d.entries[to+1-d.first:])
	if d.first = to + 1; len(d.entries) == 0 {
		d.first = 0
	}
}

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	d.mu.Lock()
	d.setting = map[string][]byte{string(key): slices.Clone(value)}
	d.mu.Unlock()
	d.sync(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, value := range d.setting {
		d.values[key] = value
		if d.judge != nil {
			d.judge(key, value)
		}
	}
	d.setting = nil
	return nil
}

var errNotFound = errors.New("not found") // raft knows the text

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	value, ok := d.values[string(key)]
	if !ok {
		return nil, errNotFound
	}
	return value, nil
}

// SetUint64 and GetUint64 implement raft.StableStore. The guard in front of this one stores numbers as other values.
func (d *disk) SetUint64([]byte, uint64) error   { return errors.New("sim: not used") }
func (d *disk) GetUint64([]byte) (uint64, error) { return 0, errNotFound }
