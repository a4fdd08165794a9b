package jobs

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// The Bloom filters make a search read about 1% of all events, which is too much for a progress
// bar. A virtual host whose records Status uses therefore also gets an exact table of its newest
// events. Status uses the filters for whatever that table does not cover.

const (
	// tableEventsMax limits the events in all tables together. Virtual hosts get equal shares.
	tableEventsMax = 2_000_000
	// tableOffsetsMax limits the offsets that one lookup takes from a table.
	tableOffsetsMax = 128
	// nearbyEventsMax is the distance up to which reading on is cheaper than seeking.
	nearbyEventsMax = 256

	cellOffsetMask = 1<<cellHashShift - 1
)

// eventTable maps a queue and a job ID to the offsets of events. The low bits of its cells are
// those of an offset, instead of a place and a slot.
type eventTable struct {
	sizeBytes atomic.Int64
	usedAt    time.Time // guarded by eventTables.mu

	turn    chan struct{} // a semaphore for the following fields, whose holder may read files
	serial  uint64        // of the stream
	covered span
	cells   slotTable
}

// eventTables holds the tables of the virtual hosts that have had a recent lookup.
type eventTables struct {
	eventsMax uint64

	mu      sync.Mutex // a leaf
	byVHost map[string]*eventTable
}

func newEventTables() *eventTables {
	return &eventTables{eventsMax: tableEventsMax, byVHost: map[string]*eventTable{}}
}

func (all *eventTables) use(vhost string) *eventTable {
	all.mu.Lock()
	defer all.mu.Unlock()
	t := all.byVHost[vhost]
	if t == nil {
		t = &eventTable{turn: make(chan struct{}, 1)}
		all.byVHost[vhost] = t
	}
	t.usedAt = time.Now()
	return t
}

// inUse drops the idle tables, and returns the others.
func (all *eventTables) inUse(now time.Time) map[string]*eventTable {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byVHost, func(_ string, t *eventTable) bool { return now.Sub(t.usedAt) > indexIdleMax })
	return maps.Clone(all.byVHost)
}

// withTurn calls f while no other goroutine uses the table, unless ctx ends first.
func (t *eventTable) withTurn(ctx context.Context, f func()) {
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
		f()
	case <-ctx.Done():
	}
}

func (h hasher) ofJob(queue, id []byte) key { return 31*h.ofID(queue) + h.ofID(id) }

// spansOfJob returns the spans that may have events of a job in the search's queue, newest first.
func (s *search) spansOfJob(id string) iter.Seq[span] {
	v := s.records.Stream
	var offsets []uint64
	if v.Next > v.First() {
		t := s.tables.use(s.VHost)
		t.withTurn(s.ctx, func() {
			if s.extendTable(s.ctx, t, &v) {
				offsets, v.Next = t.find(s.index.ofJob([]byte(s.queue), []byte(id)), v.Next)
			}
		})
	}
	return func(yield func(span) bool) {
		for len(offsets) > 0 {
			one := span{offsets[0], offsets[0] + 1}
			for len(offsets) > 0 && one.first-offsets[0] <= nearbyEventsMax {
				one.first, offsets = offsets[0], offsets[1:]
			}
			if !yield(one) {
				return
			}
		}
		hash := s.index.ofID([]byte(id))
		for _, one := range s.index.spans(&v, 0, func(b *block) bool { return b.first < v.Next && b.filter.mayHave(hash) }) {
			if !yield(one) {
				return
			}
		}
	}
}

// find returns offsets before next that may have a key, newest first. There are no others from the
// offset first on.
func (t *eventTable) find(hash key, next uint64) (offsets []uint64, first uint64) {
	first = min(t.covered.first, next)
	for c := range t.cells.find(hash) {
		offset := t.offsetOf(c)
		if offset < first || offset >= next {
			continue
		}
		i, known := slices.BinarySearchFunc(offsets, offset, func(a, b uint64) int { return cmp.Compare(b, a) })
		if !known {
			offsets = slices.Insert(offsets, i, offset)
		}
		if len(offsets) > tableOffsetsMax {
			offsets = offsets[:tableOffsetsMax]
			first = offsets[tableOffsetsMax-1]
		}
	}
	return offsets, first
}

// offsetOf returns the offset of a cell. It is beyond the covered span if the cell is outdated.
func (t *eventTable) offsetOf(c cell) uint64 {
	return t.covered.first + (uint64(c)-t.covered.first)&cellOffsetMask
}

// extendTable adds the events up to the end of v, and reports whether the table then covers that
// end. The caller must have the table's turn.
func (f *Finder) extendTable(ctx context.Context, t *eventTable, v *stream.View) bool {
	if t.serial != v.Serial {
		t.serial, t.covered, t.cells = v.Serial, span{v.Next, v.Next}, newSlotTable(0)
	}
	for t.covered.next < v.Next {
		one := span{t.covered.next, min(t.covered.next+blockEventsMax, v.Next)}
		if !f.addEvents(ctx, t, one) {
			if ctx.Err() == nil { // The events are gone or corrupt, so it starts again after them.
				t.serial = 0
			}
			return false
		}
		t.covered.next = one.next
	}
	return true
}

func (f *Finder) addEvents(ctx context.Context, t *eventTable, one span) (ok bool) {
	var added []cell
	err := f.scan(ctx, t.serial, one, func(r *stream.Record, e *job.Event) bool {
		for _, id := range statusIDs(&e.Identity) {
			if len(id) > 0 {
				added = append(added, cell(f.index.ofJob(e.Queue, id))&^cellOffsetMask|cell(r.Offset&cellOffsetMask))
			}
		}
		return true
	})
	if err != nil {
		return false
	}
	for _, c := range added {
		t.cells.add(c)
	}
	if t.cells.isCrowded() {
		t.cells.resize()
	}
	return true
}

// maintainTables makes each table cover the newest events of its virtual host, up to its share.
func (f *Finder) maintainTables(ctx context.Context, now time.Time) {
	tables := f.tables.inUse(now)
	for vhost, t := range tables {
		for more := true; more; {
			more = false
			t.withTurn(ctx, func() { more = f.maintainTable(ctx, t, vhost, f.tables.eventsMax/uint64(len(tables))) })
		}
	}
}

// maintainTable takes one step, and reports whether another is needed.
func (f *Finder) maintainTable(ctx context.Context, t *eventTable, vhost string, share uint64) (more bool) {
	defer func() { t.sizeBytes.Store(int64(t.cells.sizeBytes())) }()
	var records fsm.JobRecordsView
	f.node.View(func(s *fsm.State) { records, _ = s.JobRecords(vhost) })
	v := &records.Stream
	if !f.extendTable(ctx, t, v) || v.Serial == 0 {
		return false
	}
	first := min(max(v.First(), v.Next-min(v.Next, share)), t.covered.next)
	switch {
	case first < t.covered.first:
		older := span{t.covered.first - min(t.covered.first-first, blockEventsMax), t.covered.first}
		more = f.addEvents(ctx, t, older)
		if more {
			t.covered.first = older.first
		}
	case first-t.covered.first > (t.covered.next-first)/8:
		t.covered.first = first
		const noLimit = 1 << 30
		t.cells.sweep(&sweepPosition{}, noLimit, func(c cell) bool { return t.offsetOf(c) < t.covered.next })
		t.cells.resize()
	}
	return more
}
