package store

import (
	"cmp"
	"maps"
	"slices"
)

// keyModel is the simplest possible implementation of a KeyIndex. It scans all entries for each
// query, and has no sleeping keys: a key is open whenever its rate allows a delivery.
type keyModel struct {
	model
	ordered   bool
	rules     modelRules
	nowMillis int64
	clock     uint64
	keyOf     map[*modelEntry]KeyID
	keys      map[KeyID]*modelKey
}

type modelKey struct {
	asked    uint16
	turn     uint64
	tatNanos int64
}

// modelRule holds the limits of a key. A count of 0 means no rate.
type modelRule struct {
	concurrency, count, periodMillis, burst int64
	weight                                  uint16
	paused                                  bool
}

// modelRules maps keys to their limits. The zero KeyID has the default.
type modelRules map[KeyID]modelRule

func (r modelRules) of(id KeyID) modelRule {
	if rule, ok := r[id]; ok {
		return rule
	}
	return r[KeyID{}]
}

func (r modelRules) LimitsFor(id KeyID) KeyLimits {
	rule := r.of(id)
	return KeyLimits{Concurrency: rule.concurrency, Rate: NewRate(rule.count, rule.periodMillis, rule.burst), Weight: rule.weight, Paused: rule.paused}
}

func (r modelRule) stepNanos() int64 { return (r.periodMillis*1e6 + r.count - 1) / r.count }

func (m *keyModel) reset(ordered bool) {
	m.ordered, m.clock, m.keyOf, m.keys = ordered, 0, map[*modelEntry]KeyID{}, map[KeyID]*modelKey{}
}

func (m *keyModel) weight(id KeyID) uint64 {
	return uint64(cmp.Or(m.rules.of(id).weight, m.keys[id].asked))
}

// entriesOf returns a key's ready entries in order of delivery, and its other entries.
func (m *keyModel) entriesOf(id KeyID) (ready, held, delayed []*modelEntry) {
	for _, e := range m.entries {
		switch {
		case m.keyOf[e] != id:
		case e.Held:
			held = append(held, e)
		case e.Delayed:
			delayed = append(delayed, e)
		default:
			ready = append(ready, e)
		}
	}
	if !m.ordered { // m.entries is in order of ID
		slices.SortStableFunc(ready, func(a, b *modelEntry) int { return cmp.Compare(b.Priority, a.Priority) })
	}
	return ready, held, delayed
}

func (m *keyModel) setKey(e *modelEntry, to Key) {
	delete(m.keyOf, e)
	m.forget()
	asked := min(max(to.Weight, 1), MaxWeight)
	if m.keys[to.ID] == nil {
		m.keys[to.ID] = &modelKey{asked: asked}
		m.keys[to.ID].turn = m.clock + 65536/m.weight(to.ID) - 1
	}
	if ready, _, _ := m.entriesOf(to.ID); len(ready) == 0 || ready[len(ready)-1].ID.Less(e.ID) {
		m.keys[to.ID].asked = asked
	}
	m.keyOf[e] = to.ID
}

func (m *keyModel) charge(e *modelEntry) {
	id, ok := m.keyOf[e]
	if !ok {
		return
	}
	key := m.keys[id]
	m.clock = max(m.clock, key.turn)
	key.turn = m.clock + 65536/m.weight(id)
	if rule := m.rules.of(id); rule.count > 0 {
		key.tatNanos = max(key.tatNanos, m.nowMillis*1e6) + rule.stepNanos()
	}
	m.clamp() // the tests also deliver entries that their rate forbids
}

func (m *keyModel) clamp() {
	for id, key := range m.keys {
		if rule := m.rules.of(id); rule.count == 0 {
			key.tatNanos = 0
		} else {
			key.tatNanos = min(key.tatNanos, (m.nowMillis+50)*1e6+rule.burst*rule.stepNanos())
		}
	}
}

func (m *keyModel) forget() {
	used := map[KeyID]bool{}
	for _, e := range m.entries {
		used[m.keyOf[e]] = true
	}
	maps.DeleteFunc(m.keys, func(id KeyID, key *modelKey) bool { return !used[id] && key.tatNanos <= m.nowMillis*1e6 })
}

// wait returns why a key does not admit a ready entry or poison candidate.
func (m *keyModel) wait(e *modelEntry) KeyWait {
	id := m.keyOf[e]
	rule := m.rules.of(id)
	ready, held, delayed := m.entriesOf(id)
	// The oldest of the other entries blocks an ordered key, unless it is newer and has never been
	// delivered.
	others := slices.DeleteFunc(slices.Concat(held, delayed), func(o *modelEntry) bool { return o == e })
	blocked := false
	if m.ordered && len(others) > 0 {
		first := slices.MinFunc(others, func(a, b *modelEntry) int { return compareIDs(a.ID, b.ID) })
		blocked = first.ID.Less(e.ID) || first.Held || first.Deliveries > 0
	}
	switch {
	case rule.paused:
		return KeyWaitPaused
	case blocked && len(held) > 0:
		return KeyWaitOrder
	case blocked:
		return KeyWaitRetry
	case m.ordered && len(ready) > 0 && ready[0].ID.Less(e.ID):
		return KeyWaitOrder
	case rule.concurrency > 0 && !m.ordered && int64(len(held)) >= rule.concurrency:
		return KeyWaitConcurrency
	case rule.count > 0 && m.nowMillis*1e6 < m.keys[id].tatNanos-(rule.burst-1)*rule.stepNanos()-50e6:
		return KeyWaitRate
	}
	return KeyOpen
}

// openHeads returns the heads of the open keys in order of delivery.
func (m *keyModel) openHeads() (heads []*modelEntry) {
	held := map[KeyID]uint64{}
	for id := range m.keys {
		ready, unacked, _ := m.entriesOf(id)
		if held[id] = uint64(len(unacked)); len(ready) > 0 && m.wait(ready[0]) == KeyOpen {
			heads = append(heads, ready[0])
		}
	}
	slices.SortFunc(heads, func(a, b *modelEntry) int {
		x, y := m.keyOf[a], m.keyOf[b]
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(held[x]*m.weight(y), held[y]*m.weight(x)),
			cmp.Compare(m.keys[x].turn, m.keys[y].turn), compareIDs(a.ID, b.ID))
	})
	return heads
}

// unkeyed returns the entries of a queue that have no key, in the order of NextUnkeyed.
func (m *keyModel) unkeyed(queue uint64) []*modelEntry {
	all := slices.Concat(m.heldOf(queue), m.delayedOf(queue), m.ready(queue))
	return slices.DeleteFunc(all, func(e *modelEntry) bool { return m.keyOf[e] != KeyID{} })
}
