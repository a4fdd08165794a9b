package store

import "slices"

// keyColumn maps the slot of each entry to the slot of its key, or to 0. A page exists only while
// one of its entries has a key, so entries without keys cost nothing. Pages are copied on write
// while a Frozen view shares them.
type keyColumn struct {
	pages     columnPages
	meta      []columnMeta
	spare     *[pageRecords]uint32 // all zeros; saves an allocation when a queue refills
	allocated int                  // pages in use
}

type columnPages []*[pageRecords]uint32

type columnMeta struct {
	keyed  uint16
	shared bool
}

func (pages columnPages) at(e Entry) uint32 {
	if p := int(e >> pageShift); p < len(pages) && pages[p] != nil {
		return pages[p][e&(pageRecords-1)]
	}
	return 0
}

// set gives a key to an entry that has none.
func (c *keyColumn) set(e Entry, key uint32) {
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
	c.mut(p)[e&(pageRecords-1)] = key
	c.meta[p].keyed++
}

// clear removes the key of an entry that has one.
func (c *keyColumn) clear(e Entry) {
	p := int(e >> pageShift)
	c.mut(p)[e&(pageRecords-1)] = 0
	if c.meta[p].keyed--; c.meta[p].keyed == 0 {
		c.spare, c.pages[p] = c.pages[p], nil
		c.allocated--
	}
}

func (c *keyColumn) mut(p int) *[pageRecords]uint32 {
	if c.meta[p].shared {
		copied := *c.pages[p]
		c.pages[p], c.meta[p].shared = &copied, false
	}
	return c.pages[p]
}

func (c *keyColumn) freeze() columnPages {
	for p := range c.meta {
		c.meta[p].shared = c.pages[p] != nil
	}
	return slices.Clone(c.pages)
}

func (c *keyColumn) thaw() {
	for p := range c.meta {
		c.meta[p].shared = false
	}
}

func (c *keyColumn) memoryBytes() int64 {
	return int64(c.allocated)*pageRecords*4 + int64(len(c.pages))*(8+4)
}
