package store

import "slices"

// slotColumn maps the slot of each entry to the slot of its key or its receipt, or to 0. A page
// exists only while one of its entries has a value, so the other entries cost nothing. Pages are
// copied on write while a Frozen view shares them.
type slotColumn struct {
	pages     columnPages
	meta      []columnMeta
	spare     *[pageRecords]uint32 // all zeros; saves an allocation when a queue refills
	allocated int                  // pages in use
}

type columnPages []*[pageRecords]uint32

type columnMeta struct {
	filled uint16
	shared bool
}

func (pages columnPages) at(e Entry) uint32 {
	if p := int(e >> pageShift); p < len(pages) && pages[p] != nil {
		return pages[p][e&(pageRecords-1)]
	}
	return 0
}

// set gives a value to an entry that has none.
func (c *slotColumn) set(e Entry, slot uint32) {
	p := int(e >> pageShift)
	for len(c.pages) <= p {
		c.pages, c.meta = append(c.pages, nil), append(c.meta, columnMeta{})
	}
	if c.pages[p] == nil {
		if c.pages[p], c.spare = c.spare, nil; c.pages[p] == nil {
			c.pages[p] = new([pageRecords]uint32)
		}
		c.allocated++
	}
	c.mut(p)[e&(pageRecords-1)] = slot
	c.meta[p].filled++
}

// clear removes the value of an entry that has one.
func (c *slotColumn) clear(e Entry) {
	p := int(e >> pageShift)
	c.mut(p)[e&(pageRecords-1)] = 0
	if c.meta[p].filled--; c.meta[p].filled == 0 {
		c.spare, c.pages[p] = c.pages[p], nil
		c.allocated--
	}
}

func (c *slotColumn) mut(p int) *[pageRecords]uint32 {
	if c.meta[p].shared {
		copied := *c.pages[p]
		c.pages[p], c.meta[p].shared = &copied, false
	}
	return c.pages[p]
}

func (c *slotColumn) freeze() columnPages {
	for p := range c.meta {
		c.meta[p].shared = c.pages[p] != nil
	}
	return slices.Clone(c.pages)
}

func (c *slotColumn) thaw() {
	for p := range c.meta {
		c.meta[p].shared = false
	}
}

func (c *slotColumn) memoryBytes() int64 {
	return int64(c.allocated)*pageRecords*4 + int64(len(c.pages))*(8+4)
}
