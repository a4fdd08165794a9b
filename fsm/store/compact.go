package store

import "encoding/binary"

// scanCostBytes is what Compact charges its budget for looking at a header: many small dead contents must not make a call long.
const scanCostBytes = 16

// Compact leaves that much dead memory in sparse chunks alone, or a quarter of the live bytes where that is more. Every chunk of a queue
// that drains in order is sparse for a while before it is gone by itself; to move its contents just before they die would be for nothing.
const sparseDeadMin = 32 * ChunkBytes

// Compact moves contents out of chunks that are less than half live, copying at most budgetBytes, while there is more dead memory in such
// chunks than there may be. Call it between entries; it changes nothing observable. While a Frozen view exists it does nothing: the view
// pins what would be freed. A budget below a quarter of ChunkBytes may be too small for the next content. It reports whether another call has
// something to do.
func (s *Store) Compact(budgetBytes int) (more bool) {
	c := &s.contents
	if c.barrier != 0 {
		return false
	}
	for budgetBytes > 0 && c.tooSparse() {
		budgetBytes = s.evacuate(c.sparseFirst, budgetBytes)
	}
	return c.tooSparse()
}

func (c *contents) tooSparse() bool {
	return c.sparseDead > max(c.deadMin, c.contentBytes/4)
}

// evacuate moves the contents of a sparse chunk until it is gone or the budget is too small, and returns the rest of the budget.
func (s *Store) evacuate(number uint32, budgetBytes int) int {
	c := &s.contents
	if k := &c.chunks[number]; k.scanned == 0 && k.inFile() && !k.block.Matches(k.data) {
		c.quarantine(number)
		return 0
	}
	for {
		k := &c.chunks[number]
		if k.scanned == k.used {
			panic("store: a chunk counts contents that it does not have")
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
			s.move(m, stored)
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
