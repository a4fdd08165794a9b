package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

const (
	sampleEvery     = time.Second
	sampleEveryNear = 100 * time.Millisecond // while memory is above half of the watermark, or an alarm stands

	// Between two samples the state may grow by that part of the limit before it asks for another one: what a flood adds to memory it adds to the state.
	sampleGrowthPart = 128
)

// measurement is what a look at memory and disk found.
type measurement struct {
	memory         memory.Usage
	watermarkBytes int64
	freeBytes      int64 // of the data folder's file system; -1 unknown
}

// meter measures. The sampler reads; others see what it read last.
type meter struct {
	read func() measurement // a test has its own
	heap *memory.Heap
	trim func() // gives back what the store keeps for later
	last atomic.Pointer[measurement]

	setHeadroom func(sizeBytes int64) // tells the store's allocator when to spill to disk

	applied     uint64 // at the last look
	restedBytes int64  // the least that the process had at rest since the last collection

	stateBytes  atomic.Int64  // of the state, after the last entry
	sampledWith atomic.Int64  // stateBytes when the sampler last looked
	grown       chan struct{} // capacity 1: look again
}

func (m *meter) open(c *Config) {
	read, watermark, folder := c.ReadMemory, c.MemoryWatermark, c.DataDir
	if read == nil {
		read = openMemory("/", c.Chunks).Read
	}
	m.heap, m.grown, m.trim = c.Heap, make(chan struct{}, 1), func() {}
	if keeps, ok := c.Chunks.(interface{ Trim() }); ok {
		m.trim = keeps.Trim
	}
	m.setHeadroom = func(int64) {}
	if spills, ok := c.Chunks.(interface{ SetHeadroom(int64) }); ok {
		m.setHeadroom = spills.SetHeadroom
	}
	m.read = func() measurement {
		u := read()
		return measurement{memory: u, watermarkBytes: watermark.Of(u.LimitBytes), freeBytes: diskFreeBytes(folder)}
	}
	m.sample()
}

// openMemory returns a source that, if it has to estimate, counts the message bodies in chunks.
func openMemory(root string, chunks store.Chunks) *memory.Source {
	source := memory.Open(root)
	if a, outside := chunks.(interface{ Stats() arena.Stats }); outside {
		source.OutsideHeap = func() int64 {
			stats := a.Stats()
			return stats.LentBytes + stats.WarmBytes
		}
	}
	return source
}

// sample measures, and steers the heap.
func (m *meter) sample() *measurement {
	m.sampledWith.Store(m.stateBytes.Load())
	now := m.read()
	m.heap.Steer(now.memory, now.watermarkBytes)
	if now.memory.OwnBytes >= 0 {
		m.setHeadroom(now.spillBytes() - now.memory.OwnBytes)
	}
	m.last.Store(&now)
	return &now
}

// spillBytes is the memory use above which new message contents go to temporary files. It is above
// the watermark, so that publishers are blocked first, and below the threshold of a shortage.
func (m *measurement) spillBytes() int64 {
	return m.watermarkBytes + (m.memory.LimitBytes-m.watermarkBytes)/8
}

// reclaim gives back what nobody uses.
func (m *meter) reclaim() {
	m.trim()
	m.heap.Collect()
}

// garbageBytes are worth a collection.
const garbageBytes = 16 << 20

// rest gives memory back where nothing was applied since the last look: the chunks that a snapshot has freed, and the heap's garbage, once it has grown.
func (m *meter) rest(applied uint64) {
	if applied != m.applied {
		m.applied = applied
		return
	}
	m.trim()
	own := m.last.Load().memory.OwnBytes
	if m.restedBytes = min(m.restedBytes, own); own-m.restedBytes >= garbageBytes {
		m.restedBytes = own
		m.heap.Collect()
	}
}

// stateHas is told how large the state is, after each entry.
func (m *meter) stateHas(sizeBytes int64) {
	m.stateBytes.Store(sizeBytes)
	if sizeBytes-m.sampledWith.Load() > m.last.Load().memory.LimitBytes/sampleGrowthPart {
		notify(m.grown)
	}
}

// near says that memory may be short soon.
func (m *measurement) near() bool {
	return m.memory.OwnBytes > m.watermarkBytes/2 || m.memory.GroupUsedBytes > m.memory.GroupLimitBytes/2
}

// sample looks at memory and disk, more often the less there is left, and raises this node's alarms.
func (n *Node) sample(ctx context.Context) {
	var short shortage
	log := alarmLog{logger: n.logger}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-n.meter.grown:
		}
		n.meter.rest(n.applied.get())
		a, now := n.look(n.flow.ownAlarms())
		n.flow.sampled(a)
		log.follow(a, time.Now(), func() []any { return n.figures(now) })
		n.judgeShortage(&short, now)
		if a != 0 || now.near() {
			timer.Reset(sampleEveryNear)
		} else {
			timer.Reset(sampleEvery)
		}
	}
}

// look measures and judges. Memory that nobody uses raises no alarm and keeps none up.
func (n *Node) look(before alarms) (alarms, *measurement) {
	if before&alarmMemory != 0 {
		n.meter.reclaim()
	}
	now := n.meter.sample()
	var held store.Stats
	n.replica.view(func(s *fsm.State) { held = s.Stats() })
	n.meter.heap.Discount(held.SlabBytes + held.TimerBytes)
	a := n.judge(before, now, n.LiveBytes())
	if a&^before&alarmMemory != 0 {
		n.meter.reclaim()
		now = n.meter.sample()
		a = n.judge(before, now, n.LiveBytes())
	}
	return a, now
}
