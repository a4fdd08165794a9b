package store

import "slices"

// checkWalk walks a queue a few entries at a time, both from the start and from where an earlier
// walk of either store stopped.
func (m *modelTest) checkWalk(r *replica, want *model, queue uint64) {
	all := slices.Concat(want.ready(queue), want.delayedOf(queue), want.heldOf(queue))
	for _, from := range []Position{{}, m.stopped[queue]} {
		left := slices.DeleteFunc(slices.Clone(all), func(e *modelEntry) bool { return !from.isBefore(e) })
		steps := 0
		for at := from; at.Section != SectionNone; steps++ {
			if steps > 10*len(all)+1000 {
				m.t.Fatalf("a walk through queue %d exceeded the step limit at position %+v", queue, at)
			}
			visited, stop := 0, steps%2 == 1
			at = r.s.Queue(queue).Walk(at, 1+steps%3, func(e Entry, i Info) bool {
				if len(left) == 0 {
					m.t.Fatalf("a walk through queue %d from %+v visits %+v after the last entry", queue, from, i)
				}
				m.checkEntry(r, e, i, left[0])
				left = left[1:]
				visited++
				return !stop
			})
			if visited > 1+steps%3 || stop && visited > 1 {
				m.t.Fatalf("Walk() visited %d entries, want at most %d, and at most 1 if the callback stops it", visited, 1+steps%3)
			}
			if m.choose(8) == 0 {
				m.stopped[queue] = at
			}
			if steps == 3 {
				at.Near = Entry(m.choose(40)) // a wrong hint, as from another replica
			}
		}
		if len(left) > 0 {
			m.t.Fatalf("a walk through queue %d from %+v skipped %d entries, want 0", queue, from, len(left))
		}
	}
}

// checkWalkByID walks the ready and delayed entries of a queue by ID, a few at a time.
func (m *modelTest) checkWalkByID(r *replica, want *model, queue uint64) {
	left := slices.Concat(want.ready(queue), want.delayedOf(queue))
	slices.SortFunc(left, func(a, b *modelEntry) int { return compareIDs(a.ID, b.ID) })
	var at ID
	longest := max(5, len(left)/20) // Each call may scan the queue to find its start.
	for atEnd, steps := false, 0; !atEnd; steps++ {
		at, atEnd = r.s.WalkByID([]*Queue{r.s.Queue(queue)}, at, 1+steps%longest, func(e Entry, i Info) bool {
			if len(left) == 0 {
				m.t.Fatalf("WalkByID() of queue %d visits %+v after the last entry", queue, i)
			}
			m.checkEntry(r, e, i, left[0])
			left = left[1:]
			return steps%3 > 0
		})
	}
	if len(left) > 0 {
		m.t.Fatalf("WalkByID() of queue %d skipped %d entries, want 0", queue, len(left))
	}
}

// checkFind looks up all entries of a queue and some of other queues, with right, wrong and missing
// hints.
func (m *modelTest) checkFind(r *replica, want *model, queue uint64) {
	var sought []Sought
	var entries []Entry
	for i, e := range want.entries {
		s := Sought{ID: e.ID}
		have := r.entries[key{e.Queue, e.ID}]
		if i%2 == 0 {
			s.Near = Entry(m.choose(40))
		} else if i%3 == 0 {
			s.Near = have
		}
		if e.Queue != queue {
			have = 0
		}
		sought, entries = append(sought, s), append(entries, have)
	}
	// Each call may scan the queue, so a long list is looked up in larger groups.
	size := max(3, len(sought)/40)
	for from := 0; from < len(sought); from += size {
		to := min(from+size, len(sought))
		if found := r.s.Queue(queue).Find(sought[from:to]); !slices.Equal(found, entries[from:to]) {
			m.t.Fatalf("queue %d: Find(%v) = %v, want %v", queue, sought[from:to], found, entries[from:to])
		}
	}
}

// isBefore reports whether a walk from p must visit e.
func (p Position) isBefore(e *modelEntry) bool {
	section, level, id := SectionReady, 255-e.Priority, e.ID
	switch {
	case e.Held:
		section, level, id = SectionHeld, 0, ID{Index: e.Hold.Delivery}
	case e.Delayed:
		section, level, id = SectionDelayed, 0, ID{Index: e.Delay.Delivery}
		if e.Delay.AloneMillis > 0 {
			section = SectionSuspects
		}
	}
	if section != p.Section {
		return section > p.Section
	}
	if level != p.Level {
		return level > p.Level
	}
	return p.After.Less(id)
}
