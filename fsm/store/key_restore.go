package store

import "math"

// This file reads the indexes and keys of a snapshot. key_encode.go describes the format.

// keyName identifies a key in a snapshot.
type keyName struct {
	index uint64 // serial
	id    KeyID
}

func readKeyName(in *sectionReader) keyName { return keyName{in.uvarint(), readKeyID(in)} }

func readKeyID(in *sectionReader) (id KeyID) {
	in.appendTo(id[:0], len(id))
	return id
}

func (d *decoder) readIndexes() {
	in := d.in
	count := in.uvarint()
	if count == 0 {
		in.fail(corruptf("a stream with keys has no key index"))
	}
	for i, prev := uint64(0), uint64(0); i < count && in.err == nil; i++ {
		serial, flags := in.uvarint(), in.byte()
		h := indexHeader{serial: serial, ordered: flags&indexOrdered != 0, refiling: flags&indexRefiling != 0, clock: in.uvarint()}
		if h.refiling {
			h.refiled = readKeyID(in)
		}
		if flags != h.flags() || i > 0 && serial <= prev {
			in.fail(corruptf("key index %d is out of order or has invalid flags %#x", serial, flags))
			return
		}
		prev = serial
		d.s.addKeyIndex(h)
	}
}

// readKeys reads the keys of a version 4 stream.
func (d *decoder) readKeys() {
	var prev keyName
	for n := d.in.uvarint(); n > 0 && d.in.err == nil; n-- {
		name, ok := d.readKey(d.in, d.s.keys.records.alloc())
		if !ok || name.index < prev.index || name.index == prev.index && !prev.id.less(&name.id) {
			d.in.fail(corruptf("a key is out of order or has no index"))
		}
		prev = name
	}
}

// loadKeys reads the pages of keys of a version 5 stream, after its indexes.
func (l *loader) loadKeys() {
	if l.version != streamVersionSavedKeyed {
		return
	}
	if l.readIndexes(); l.in.err != nil {
		return
	}
	records := &l.s.keys.records
	var unused []uint32
	loadPages(l, records, func(in *sectionReader, slots []uint32) {
		for _, slot := range slots {
			if _, ok := l.readKey(in, slot); !ok {
				unused = append(unused, slot)
			}
		}
	})
	records.epoch++ // so that the next change marks a page as unsaved
	for _, slot := range unused {
		records.free(slot)
	}
}

// readKey reads a key into an allocated slot. ok is false if the key is invalid or its index was
// dropped. The key is not scheduled until scheduleKeys.
func (d *decoder) readKey(in *sectionReader, slot uint32) (name keyName, ok bool) {
	asked := in.uvarint()
	if asked == 0 {
		return name, false
	}
	weight, name := in.uvarint(), readKeyName(in)
	turn, bucket, wakeMillis, deliverable := in.uvarint(), in.uvarint(), in.uvarint(), in.uvarint32()
	if max(asked, weight) > MaxWeight || weight == 0 || max(bucket, wakeMillis) > math.MaxInt64 || name.id == (KeyID{}) {
		in.fail(corruptf("a key of index %d has an invalid ID, weight or time", name.index))
	}
	keys := &d.s.keys
	k := keys.indexes[name.index]
	if k != nil && k.table.find(keys, &name.id) != 0 {
		in.fail(corruptf("key index %d has a duplicate key", name.index))
	}
	if k == nil || in.err != nil {
		return name, false
	}
	key := keys.records.mut(slot)
	*key = keyRecord{
		id: name.id, index: k.slot, asked: uint16(asked), weight: uint16(weight),
		turn: turn, bucket: Bucket(bucket), wakeMillis: int64(wakeMillis), deliverable: deliverable,
	}
	k.table.insert(keys, slot)
	k.addDigest(keyDigest(k.serial, key))
	return name, true
}

// restoreKey records the key of a restored entry, and reports whether that key exists and the queue
// can use its index. The entry does not count toward the key until linkRestored.
func (q *Queue) restoreKey(e Entry, r *entryRecord, name *keyName) bool {
	keys := &q.store.keys
	if q.index == nil {
		if q.index = keys.indexes[name.index]; q.index == nil {
			return false
		}
		q.index.queues = append(q.index.queues, q)
	}
	slot := q.index.table.find(keys, &name.id)
	if slot == 0 || q.index.serial != name.index {
		return false
	}
	q.recordKey(keyEdit{q.index, slot, keys.records.at(slot)}, e, r)
	return true
}

// scheduleKeys builds the trees of open and sleeping keys, once all entries are restored.
func (s *Store) scheduleKeys() (err error) {
	s.keys.each(func(k *KeyIndex, slot uint32, key *keyRecord) {
		if !key.isConsistent() {
			err = corruptf("a key of index %d does not match its entries", k.serial)
			return
		}
		k.schedule(slot, key)
	})
	return err
}

// isConsistent reports whether the outcome of a key's last filing is possible for its entries.
func (key *keyRecord) isConsistent() bool {
	if key.wakeMillis != 0 {
		return key.deliverable == 0
	}
	return key.deliverable <= key.ready && !key.empty()
}

// resetKeys replaces every index with an empty one, because some of the keys or entries that were
// saved are lost. It is called instead of scheduleKeys.
func (s *Store) resetKeys() {
	var live []*KeyIndex
	for _, k := range s.keys.indexSlots {
		live = append(live, k)
		k.Drop()
	}
	s.keys.each(func(k *KeyIndex, slot uint32, key *keyRecord) {
		key.deliverable, key.wakeMillis = 0, 0 // the key is in no tree
		k.refile(slot)
	})
	for _, k := range live {
		s.NewKeyIndex(k.serial, k.ordered)
	}
}

// each calls f for the keys of all indexes, in slot order. f may free the key.
func (keys *keyStore) each(f func(k *KeyIndex, slot uint32, key *keyRecord)) {
	var slots []uint32
	for p := range keys.records.meta {
		slots = keys.records.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			key := keys.records.at(slot)
			f(keys.indexSlots[key.index], slot, key)
		}
	}
}
