package store

// PageSpiller is an optional interface of Chunks. It provides memory outside the Go heap for the
// pages that hold records and their links, when the heap has no room for more.
//
// A replica cannot refuse a committed entry, however many records the entry creates. With a
// PageSpiller, such a replica becomes slower instead of running out of memory at every start.
type PageSpiller interface {
	// SpillPage is called for every new page, with a pointer to a nil pointer to a type that has no
	// pointers. It returns false if the page belongs on the heap. Otherwise it has made the nil
	// pointer point to a zero value.
	SpillPage(pointer any) bool
	// FreePage frees a page from SpillPage, given the pointer to it.
	FreePage(page any)
}

// pagePool allocates the pages of a Store's slabs and forests. A nil pool uses the heap.
type pagePool struct {
	spiller PageSpiller
	spilled map[any]struct{} // pages from spiller that have not been freed
	retired []any            // those of them that are no longer in use
}

func newPagePool(c Chunks) *pagePool {
	spiller, ok := c.(PageSpiller)
	if !ok {
		return nil
	}
	return &pagePool{spiller: spiller, spilled: map[any]struct{}{}}
}

// newPage returns a page that is all zeros.
func newPage[P any](pool *pagePool) *P {
	if pool == nil {
		return new(P)
	}
	var page *P
	if !pool.spiller.SpillPage(&page) {
		return new(P)
	}
	pool.spilled[page] = struct{}{}
	return page
}

// retire gives up a page. Like a page on the heap, it stays readable for a Frozen view and for the
// rest of the current entry.
func (pool *pagePool) retire(page any) {
	if pool == nil {
		return
	}
	if _, spilled := pool.spilled[page]; spilled {
		pool.retired = append(pool.retired, page)
	}
}

// freeRetired must be called between entries, while there is no Frozen view.
func (pool *pagePool) freeRetired() {
	if pool == nil {
		return
	}
	for _, page := range pool.retired {
		delete(pool.spilled, page)
		pool.spiller.FreePage(page)
	}
	pool.retired = nil
}

func (pool *pagePool) freeAll() {
	if pool == nil {
		return
	}
	//fsm:unordered the Store is not used again
	for page := range pool.spilled {
		pool.spiller.FreePage(page)
	}
	clear(pool.spilled)
	pool.retired = nil
}

// usePages makes all slabs and forests allocate their further pages from a pool.
func (s *Store) usePages(pool *pagePool) {
	s.pages = pool
	s.messages.pool, s.entries.pool, s.holds.pool, s.delays.pool = pool, pool, pool, pool
	s.keys.members.pool, s.keys.buckets.pool, s.keys.schedules.pool = pool, pool, pool
}
