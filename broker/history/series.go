package history

import "slices"

// series is the history of one queue, reader or virtual host.
type series struct {
	tracks  [tierCount]track
	serial  uint64
	sampled bool // the current tick has an entry for it
	active  bool // listed in table.active
	watched bool // listed in table.watched
}

// track is one tier of a series. A point holds for its own slot and for all slots up to the next
// point. Slots before the first point are zero, unless they are before knownFrom.
type track struct {
	points    []point
	knownFrom uint32
}

type point struct {
	slot uint32
	Sample
}

// last returns the value of the newest slot.
func (t *track) last() Sample {
	if len(t.points) == 0 {
		return Sample{}
	}
	return t.points[len(t.points)-1].Sample
}

// settled reports whether further empty samples would leave the series unchanged.
func (s *series) settled() bool {
	return !slices.ContainsFunc(s.tracks[:], func(t track) bool { return t.last() != Sample{} })
}

// empty reports whether the series holds nothing that a missing series would not also say.
func (s *series) empty(tick uint32) bool {
	for tier, t := range s.tracks {
		if len(t.points) > 0 || t.knownFrom > oldestSlot(tick/ticksPerSlot[tier]) {
			return false
		}
	}
	return true
}

// oldestSlot returns the first slot that a tier still shows.
func oldestSlot(newest uint32) uint32 { return max(newest+1, slotsPerTier) - slotsPerTier }

// expire removes the points that no longer describe a visible slot.
func (t *track) expire(newest uint32) {
	n := 0
	for n+1 < len(t.points) && t.points[n+1].slot <= oldestSlot(newest) {
		n++
	}
	if n < len(t.points) && t.points[n].Sample == (Sample{}) {
		n++
	}
	t.points = slices.Delete(t.points, 0, n)
}

// keepNewest removes all but n points, and marks their slots as unknown. n must be positive.
func (t *track) keepNewest(n int) {
	if len(t.points) > n {
		t.points = slices.Delete(t.points, 0, len(t.points)-n)
		t.knownFrom = max(t.knownFrom, t.points[0].slot)
	}
}

// cursor reads the slots of a track in ascending order.
type cursor struct {
	track
	value Sample
}

// at returns the value of a slot, and whether it is known.
func (c *cursor) at(slot uint32) (*Sample, bool) {
	for len(c.points) > 0 && c.points[0].slot <= slot {
		c.value, c.points = c.points[0].Sample, c.points[1:]
	}
	return &c.value, slot >= c.knownFrom
}
