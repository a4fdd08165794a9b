package segment

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/stream"
)

// model applies random entries to a node, and compares what readers get with the streams' logs.
type model struct {
	n          *node
	lastSerial uint64
	entries    []func()       // the whole log
	indexOf    map[string]int // the number of entries in each snapshot, by path
	frozen     *Frozen
	frozenAt   int
	cursors    []*cursor
}

type cursor struct {
	*Reader
	serial, next uint64
}

func TestStoreAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		retention := stream.Retention{SegmentBytes: rapid.SampledFrom([]int64{4 << 10, 200 << 10}).Draw(t, "segment"), Bytes: rapid.SampledFrom([]int64{0, 40 << 10, 2 << 20}).Draw(t, "limit")}
		m := &model{n: newNode(t, retention), indexOf: map[string]int{}}
		m.create(t)
		t.Repeat(map[string]func(*rapid.T){
			"create": m.create, "append": m.append, "append more": m.append, "remove": m.remove,
			"snapshot": m.snapshot, "restart": m.restart, "open": m.open, "read": m.read, "read more": m.read,
		})
		if m.frozen != nil {
			m.frozen.Release(nil)
		}
		for serial := range m.n.logs {
			m.n.expectAll(serial)
		}
		m.n.expectFiles()
		m.n.expectIntactSnapshots()
	})
}

func (m *model) commit(entry func()) {
	m.entries = append(m.entries, entry)
	entry()
}

func (m *model) serial(t *rapid.T) uint64 {
	if len(m.n.logs) == 0 {
		t.Skip("there is no stream")
	}
	return rapid.SampledFrom(slices.Sorted(maps.Keys(m.n.logs))).Draw(t, "serial")
}

func (m *model) create(t *rapid.T) {
	if len(m.n.logs) == 3 {
		t.Skip("there are enough streams")
	}
	m.lastSerial++
	serial := m.lastSerial
	m.commit(func() { m.n.apply(0, 0, serial) })
}

func (m *model) append(t *rapid.T) {
	serials := slices.Compact([]uint64{m.serial(t), m.serial(t)})
	sizeBytes := rapid.SampledFrom([]int{0, 100, 100, 1000, smallBytes, 70_000, readAheadBytes}).Draw(t, "size")
	count := rapid.IntRange(1, 1+30_000/(sizeBytes+100)).Draw(t, "count")
	m.commit(func() { m.n.apply(count, sizeBytes, serials...) })
}

func (m *model) remove(t *rapid.T) {
	serial := m.serial(t)
	m.commit(func() { m.n.remove(serial) })
}

// snapshot starts a snapshot, or ends the one in progress.
func (m *model) snapshot(t *rapid.T) {
	switch {
	case m.frozen == nil:
		m.frozen, m.frozenAt = m.n.Freeze(m.n.views()), len(m.entries)
		return
	case rapid.IntRange(0, 3).Draw(t, "outcome") == 3:
		m.frozen.Release(nil)
	default:
		m.indexOf[m.n.save(m.frozen).folder.Path] = m.frozenAt
	}
	m.frozen = nil
}

// restart starts from either snapshot or from none, and replays the log.
func (m *model) restart(t *rapid.T) {
	n := m.n
	n.Close()
	n.open()
	m.frozen, m.cursors = nil, nil
	applied := 0
	if i := rapid.IntRange(0, len(n.snapshots)).Draw(t, "snapshot"); i < len(n.snapshots) {
		n.restore(n.snapshots[i])
		applied = m.indexOf[n.snapshots[i].folder.Path]
	}
	for _, entry := range m.entries[applied:] {
		entry()
	}
}

func (m *model) open(t *rapid.T) {
	serial := m.serial(t)
	next := rapid.Uint64Range(0, m.n.logs[serial].View().Next+2).Draw(t, "offset")
	from := stream.Position{Offset: next}
	if rapid.Bool().Draw(t, "by time") {
		from = stream.Position{TimeMillis: int64(10*next) - rapid.Int64Range(0, 9).Draw(t, "earlier")}
	}
	m.cursors = append(m.cursors, &cursor{m.n.reader(serial, from), serial, next})
}

func (m *model) read(t *rapid.T) {
	if len(m.cursors) == 0 {
		t.Skip("there is no reader")
	}
	c := m.cursors[rapid.IntRange(0, len(m.cursors)-1).Draw(t, "reader")]
	log := m.n.logs[c.serial]
	if log == nil {
		if _, _, err := c.TryNext(context.Background()); !errors.Is(err, ErrGone) {
			t.Fatalf("reading a deleted stream: %v", err)
		}
		return
	}
	v := log.View()
	first := max(c.next, v.First())
	c.next = max(first, min(first+rapid.Uint64Range(1, 300).Draw(t, "count"), v.Next))
	if expect(t, c.Reader, c.serial, first, c.next); c.next >= v.Next {
		expectEnd(t, c.Reader)
	}
}
