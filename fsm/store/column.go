package store

import "slices"

// column maps the slot of each entry to a value, or to 0 if the entry has none. The value is the
// slot of the entry's key, the slot of its receipt, its link or a note. A page exists only
// while one of its entries has a value, so the other entries cost nothing. Pages are copied on
// write while a Frozen view shares them.
type column[T uint32 | int64 | Link] struct {
	pages     columnPages[T]
	meta      []columnMeta
	spare     *[pageRecords]T // all zeros; saves an allocation when a queue refills
	allocated int             // pages in use
}

type columnPages[T uint32 | int64 | Link] []*[pageRecords]T

type columnMeta struct {
	filled uint16
	shared bool
}

func (pages columnPages[T]) at(e Entry) T {
	if p := int(e >> pageShift); p < len(pages) && pages[p] != nil {
		return pages[p][e&(pageRecords-1)]
	}
	return 0
}

// each calls f for every entry that has a value, in the order of their slots.
func (pages columnPages[T]) each(f func(e Entry, value T)) {
	for p, page := range pages {
		if page == nil {
			continue
		}
		for i, value := range page {
			if value != 0 {
				f(Entry(p<<pageShift|i), value)
			}
		}
	}
}

// set gives a value to an entry that has none.
func (c *column[T]) set(e Entry, value T) {
	p := int(e >> pageShift)
	for len(c.pages) <= p {
		c.pages, c.meta = append(c.pages, nil), append(c.meta, columnMeta{})
	}
	if c.pages[p] == nil {
		if c.pages[p], c.spare = c.spare, nil; c.pages[p] == nil {
			c.pages[p] = new([pageRecords]T)
		}
		c.allocated++
	}
	c.mut(p)[e&(pageRecords-1)] = value
	c.meta[p].filled++
}

// clear removes the value of an entry that has one.
func (c *column[T]) clear(e Entry) {
	p := int(e >> pageShift)
	c.mut(p)[e&(pageRecords-1)] = 0
	if c.meta[p].filled--; c.meta[p].filled == 0 {
		c.spare, c.pages[p] = c.pages[p], nil
		c.allocated--
	}
}

func (c *column[T]) mut(p int) *[pageRecords]T {
	if c.meta[p].shared {
		copied := *c.pages[p]
		c.pages[p], c.meta[p].shared = &copied, false
	}
	return c.pages[p]
}

func (c *column[T]) freeze() columnPages[T] {
	for p := range c.meta {
		c.meta[p].shared = c.pages[p] != nil
	}
	return slices.Clone(c.pages)
}

func (c *column[T]) thaw() {
	for p := range c.meta {
		c.meta[p].shared = false
	}
}

func (c *column[T]) memoryBytes(valueBytes int64) int64 {
	return int64(c.allocated)*pageRecords*valueBytes + int64(len(c.pages))*(8+4)
}
