package store

// OldestEntry returns the ready entry that has the lowest ID, whatever its priority.
func (q *Queue) OldestEntry() (oldest Entry, ok bool) {
	var oldestID ID
	for i := range q.levels.used {
		e := q.levels.used[i].front(q.store)
		if id := q.store.entries.at(uint32(e)).id(); oldest == 0 || id.Less(oldestID) {
			oldest, oldestID = e, id
		}
	}
	return oldest, oldest != 0
}
