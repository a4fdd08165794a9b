package store

// This file connects entries to their keys. Every change of an entry's state is enclosed in
// beginChange and endChange, or starts with beginChange and ends with clearKey.

// keyEdit is a key that is being edited because one of its entries changes. The zero value stands
// for an entry without a key.
type keyEdit struct {
	index *KeyIndex
	slot  uint32
	key   *keyRecord
}

// keyOf returns the index and the slot of an entry's key, or nil and 0. The index may be dropped.
func (s *Store) keyOf(e Entry) (*KeyIndex, uint32) {
	slot := s.keys.ofEntry.pages.at(e)
	if slot == 0 {
		return nil, 0
	}
	return s.keys.indexSlots[s.keys.records.at(slot).index], slot
}

// EntryKey returns the key of an entry, if it has one.
func (s *Store) EntryKey(e Entry) (id KeyID, ok bool) {
	if k, slot := s.keyOf(e); k != nil && !k.dropped {
		return s.keys.records.at(slot).id, true
	}
	return id, false
}

// SetKey gives an entry in any state a key, or another key. The queue must use an index. The key's
// weight becomes that of the entry, unless the last of the key's ready entries is newer.
func (q *Queue) SetKey(e Entry, key Key) {
	if q.index == nil || key.ID == (KeyID{}) {
		panic("store: SetKey without an index or without a key")
	}
	r := q.mutEntry(e) // so that the next snapshot writes the entry's page again
	if old := q.store.leaveKey(e, r); old.key != nil {
		q.clearKey(old, e, r)
	}
	q.assignKey(e, r, &key)
}

// Charge accounts for the delivery of an entry that is removed instead of becoming unacked. Call it
// before Remove. It does nothing if the entry has no key.
func (q *Queue) Charge(e Entry) {
	if k, slot := q.store.keyOf(e); k != nil {
		key := k.edit(slot)
		k.charge(slot, key)
		k.file(slot, key)
	}
}

// assignKey gives a key to an entry that has none.
func (q *Queue) assignKey(e Entry, r *entryRecord, to *Key) {
	s, asked := q.store, min(max(to.Weight, 1), MaxWeight)
	edit := keyEdit{index: q.index, slot: q.index.table.find(&s.keys, &to.ID)}
	if edit.slot == 0 {
		edit.slot, edit.key = q.index.create(to.ID, asked)
	} else {
		edit.key = q.index.edit(edit.slot)
	}
	if key := edit.key; key.asked != asked && (key.ready == 0 || s.entries.at(key.readyTree.last).id().Less(r.id())) {
		key.asked = asked
	}
	q.recordKey(edit, e, r)
	edit.join(e, r)
	q.index.file(edit.slot, edit.key)
}

// recordKey records that an entry belongs to a key of the queue's index.
func (q *Queue) recordKey(edit keyEdit, e Entry, r *entryRecord) {
	q.store.keys.ofEntry.set(e, edit.slot)
	q.keyed++
	edit.index.addDigest(entryKeyDigest(q.serial, r, edit.index.serial, &edit.key.id))
}

// clearKey takes the key away from an entry that has left it, and files the key.
func (q *Queue) clearKey(edit keyEdit, e Entry, r *entryRecord) {
	q.store.keys.ofEntry.clear(e)
	if edit.index == q.index {
		q.keyed--
		edit.index.subDigest(entryKeyDigest(q.serial, r, edit.index.serial, &edit.key.id))
	}
	edit.index.file(edit.slot, edit.key)
}

// beginChange must be called before an entry leaves its list or tree.
func (q *Queue) beginChange(e Entry, r *entryRecord) keyEdit {
	if !q.store.keys.inUse() {
		return keyEdit{}
	}
	q.keying.skip(q.store, e, r)
	return q.store.leaveKey(e, r)
}

// endChange must be called once the entry is in its new state.
func (edit keyEdit) endChange(e Entry, r *entryRecord) {
	if edit.key != nil {
		edit.join(e, r)
		edit.index.file(edit.slot, edit.key)
	}
}

// leaveKey removes an entry from the trees and counts of its key, and starts an edit of the key.
func (s *Store) leaveKey(e Entry, r *entryRecord) keyEdit {
	k, slot := s.keyOf(e)
	if k == nil {
		return keyEdit{}
	}
	key := k.edit(slot)
	if key.deliverable > 0 && (r.state == stateUnacked || key.readyTree.first == uint32(e)) {
		k.unschedule(slot, key)
	}
	members, count := key.placeFor(r.state)
	s.keys.members.remove(members, uint32(e))
	*count--
	if key.empty() {
		k.occupied--
	}
	return keyEdit{k, slot, key}
}

// join adds an entry to the trees and counts of the key.
func (edit keyEdit) join(e Entry, r *entryRecord) {
	k, key := edit.index, edit.key
	k.addMember(key, e, r)
	if key.deliverable > 0 && (r.state == stateUnacked || key.readyTree.first == uint32(e)) {
		k.unschedule(edit.slot, key)
	}
}

func (k *KeyIndex) addMember(key *keyRecord, e Entry, r *entryRecord) {
	s := k.store
	if key.empty() {
		k.occupied++
	}
	members, count := key.placeFor(r.state)
	*count++
	if members == &key.otherTree && !k.ordered {
		s.keys.members.append(members, uint32(e))
		return
	}
	s.keys.members.insert(members, uint32(e), func(other uint32) bool { return k.deliveredBefore(r, s.entries.at(other)) })
}

// placeFor returns the tree and the count for the key's entries in the given state.
func (key *keyRecord) placeFor(state entryState) (*tree, *uint32) {
	switch state {
	case stateUnacked:
		return &key.otherTree, &key.held
	case stateDelayed:
		return &key.otherTree, &key.delayed
	}
	return &key.readyTree, &key.ready
}

// deliveredBefore is the order of the ready entries of one key.
func (k *KeyIndex) deliveredBefore(a, b *entryRecord) bool {
	if !k.ordered && a.priority != b.priority {
		return a.priority > b.priority
	}
	return a.id().Less(b.id())
}
