package store

import "encoding/binary"

// scanCostBytes is the number of bytes that Compact charges to its copy limit for skipping a dead
// (already freed) message content, so that many small ones cannot make a call slow.
const scanCostBytes = 16

// defaultMinDeadBytes is the dead memory that Compact tolerates in sparse chunks, which are blocks
// of contents that are less than half live. If a quarter of all live bytes is more, Compact
// tolerates that instead. Each chunk of a queue that drains in order is sparse for a while before
// it empties, and moving its contents just before then would be wasted work.
const defaultMinDeadBytes = 32 * ChunkBytes

// sweepSteps limits the work of one call of Compact on dropped indexes. A step takes the key away
// from one entry, or frees a key that has no entries.
const sweepSteps = 4096

// Compact moves contents out of sparse chunks, as long as those chunks hold too much dead memory.
// It copies at most budgetBytes, and reports whether there is more to do. A budget below a quarter
// of ChunkBytes may be too small for the next content.
//
// Compact also frees some of the keys that dropped indexes have left behind, even if their entries
// are still queued. With a budget of 0, it does only that.
//
// Call it between log entries. It does not change the replicated state. It does nothing while a
// Frozen view exists, because the view pins the chunks that would be freed.
func (s *Store) Compact(budgetBytes int) (more bool) {
	c := &s.contents
	if c.barrier != 0 {
		return false
	}
	s.pages.freeRetired()
	for left := budgetBytes; left > 0 && c.tooSparse(); {
		left = s.evacuate(c.sparseFirst, left)
	}
	return s.keys.sweep(sweepSteps) || budgetBytes > 0 && c.tooSparse()
}

func (c *chunkHeap) tooSparse() bool {
	return c.sparseDeadBytes > max(c.minDeadBytes, c.contentBytes/4)
}

// evacuate moves contents out of a sparse chunk until the chunk is empty or the budget runs out. It
// returns the remaining budget.
func (s *Store) evacuate(number uint32, budgetBytes int) int {
	c := &s.contents
	if k := &c.chunks[number]; k.scanned == 0 && k.inFile() && !k.block.Matches(k.data) {
		c.quarantine(number)
		return 0
	}
	for {
		k := &c.chunks[number]
		if k.scanned == k.used {
			panic("store: a chunk has fewer live contents than its counter says")
		}
		header := k.data[k.scanned:k.used]
		m := Message(binary.LittleEndian.Uint32(header))
		need := binary.LittleEndian.Uint32(header[4:]) + contentHeaderBytes
		if s.residesAt(m, number, k.scanned) {
			if budgetBytes < int(need) {
				return 0
			}
			budgetBytes -= int(need)
			last := k.contents == 1
			k.scanned += need
			_, stored := s.stored(m)
			s.relocate(m, stored)
			if last {
				return budgetBytes
			}
		} else {
			k.scanned += need
			budgetBytes -= scanCostBytes
			if budgetBytes <= 0 {
				return 0
			}
		}
	}
}
