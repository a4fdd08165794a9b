package store

import "slices"

// checkKeys checks the key indexes. It must run after all entries have been visited.
//
// It does not compare the keys with the rules or the time, which a restored Store does not know
// yet.
func (c *checker) checkKeys() {
	keys := &c.s.keys
	var digest Digest
	live, records, tableBytes := 0, 0, int64(0)
	for slot, k := range keys.indexSlots {
		if k == nil {
			continue
		}
		if k.slot != uint32(slot) || k.dropped == (keys.indexes[k.serial] == k) || k.dropped && k.table.count == 0 {
			c.fault("key index %d is not where it should be", k.serial)
		}
		if sum := c.checkIndex(k); !k.dropped {
			if live++; sum != k.digest {
				c.fault("key index %d has the digest %x, its parts add up to %x", k.serial, k.digest, sum)
			}
			digest.Add(sum)
		} else if !slices.Contains(keys.unswept, k) {
			c.fault("the keys of dropped index %d would never be freed", k.serial)
		}
		records += k.table.count
		tableBytes += k.table.memoryBytes()
	}
	if live != len(keys.indexes) || records != keys.records.live || tableBytes != keys.tableBytes || digest != keys.digest {
		c.fault("the key indexes do not add up to the store's counts or digest")
	}
	c.checkKeyColumn()
	c.checkForest(&keys.members, "the entries of keys")
	c.checkForest(&keys.buckets, "keys by ID")
	c.checkForest(&keys.schedules, "open and sleeping keys")
	if keys.indexes != nil {
		checkSlab(c, &keys.records)
	}
}

// checkIndex checks an index and its keys, and returns their digest.
func (c *checker) checkIndex(k *KeyIndex) Digest {
	keys := &c.s.keys
	digest := k.headerDigest()
	keyed := map[*Queue]int{}
	count, occupied, deliverable, open, sleeping := 0, 0, 0, 0, 0
	for _, root := range slices.Concat(k.table.roots, k.table.old) {
		for _, slot := range c.checkTree(&keys.buckets, keys.buckets.treeAt(root), "keys by ID") {
			key := keys.records.at(slot)
			if !keys.records.has(slot) || key.index != k.slot || k.table.find(keys, &key.id) != slot {
				c.fault("key %d is in the wrong place in index %d", slot, k.serial)
			}
			digest.Add(c.checkKey(k, slot, keyed))
			count++
			deliverable += int(key.deliverable)
			open += min(int(key.deliverable), 1)
			sleeping += int(min(key.wakeMillis, 1))
			occupied += min(int(key.ready+key.held+key.delayed), 1)
		}
	}
	if count != k.table.count || occupied != k.occupied || deliverable != k.deliverable {
		c.fault("key index %d has %d keys, %d with entries and %d deliverable entries, and counts %d, %d, %d",
			k.serial, count, occupied, deliverable, k.table.count, k.occupied, k.deliverable)
	}
	c.checkSchedule(k, k.open, open, (*keyRecord).servedBefore, func(key *keyRecord) bool { return key.deliverable > 0 })
	c.checkSchedule(k, k.sleeping, sleeping, (*keyRecord).wakesBefore, func(key *keyRecord) bool { return key.wakeMillis != 0 })
	for _, q := range k.queues {
		if q.index != k || q.store == nil || q.keyed != keyed[q] {
			c.fault("queue %d has %d entries with keys of index %d, and counts %d", q.serial, keyed[q], k.serial, q.keyed)
		}
		delete(keyed, q)
	}
	if len(keyed) > 0 && !k.dropped {
		c.fault("key index %d has entries of a queue that does not use it", k.serial)
	}
	return digest
}

// checkKey checks a key and its entries, and returns their digest. It counts the entries in keyed.
func (c *checker) checkKey(k *KeyIndex, slot uint32, keyed map[*Queue]int) Digest {
	s := c.s
	key := s.keys.records.at(slot)
	digest := keyDigest(k.serial, key)
	recount := *key
	recount.ready, recount.held, recount.delayed = 0, 0, 0
	for _, members := range []*tree{&recount.readyTree, &recount.otherTree} {
		var prev *entryRecord
		for _, e := range c.checkTree(&s.keys.members, *members, "the entries of keys") {
			if c.visited[Entry(e)] == 0 || s.keys.ofEntry.pages.at(Entry(e)) != slot {
				c.fault("key %d lists entry %d, which is free or has another key", slot, e)
				continue
			}
			r := s.entries.at(e)
			want, count := recount.placeFor(r.state)
			if *count++; want != members || (k.ordered || members == &recount.readyTree) && prev != nil && !k.deliveredBefore(prev, r) {
				c.fault("entry %d is in the wrong place in key %d", e, slot)
			}
			if e == key.readyTree.first && key.deliverable > 0 && (r.id() != key.head() || r.priority != key.headPriority) {
				c.fault("key %d is open with an outdated head", slot)
			}
			keyed[s.queueSlots[r.queue]]++
			digest.Add(entryKeyDigest(s.queueSerials[r.queue], r, k.serial, &key.id))
			prev = r
		}
	}
	if recount != *key || !key.isConsistent() {
		c.fault("key %d has %d ready, %d held and %d delayed entries, and says %+v", slot, recount.ready, recount.held, recount.delayed, *key)
	}
	return digest
}

// checkSchedule checks the tree of open or of sleeping keys, which must have want keys.
func (c *checker) checkSchedule(k *KeyIndex, t tree, want int, before func(a, b *keyRecord) bool, belongs func(*keyRecord) bool) {
	keys := &c.s.keys
	slots := c.checkTree(&keys.schedules, t, "open and sleeping keys")
	if len(slots) != want {
		c.fault("key index %d lists %d of %d open or sleeping keys", k.serial, len(slots), want)
	}
	for i, slot := range slots {
		if key := keys.records.at(slot); key.index != k.slot || !belongs(key) || i > 0 && !before(keys.records.at(slots[i-1]), key) {
			c.fault("key %d is out of order among the open or sleeping keys of index %d", slot, k.serial)
		}
	}
}

// checkKeyColumn checks that the only entries with keys are those that the keys list.
func (c *checker) checkKeyColumn() {
	column := &c.s.keys.ofEntry
	total := 0
	for p, page := range column.pages {
		keyed := 0
		for i := 0; page != nil && i < pageRecords; i++ {
			keyed += int(min(page[i], 1))
		}
		if total += keyed; keyed != int(column.meta[p].filled) || keyed == 0 && page != nil {
			c.fault("page %d has %d entries with keys, and counts %d", p, keyed, column.meta[p].filled)
		}
	}
	if listed := c.linked[&c.s.keys.members]; total != listed {
		c.fault("%d entries have keys, the keys list %d", total, listed)
	}
}

// treeAt returns the tree with the given root.
func (f *forest) treeAt(root uint32) tree {
	t := tree{root, root, root}
	for t.first != 0 && f.at(t.first).child[left] != 0 {
		t.first = f.at(t.first).child[left]
	}
	for t.last != 0 && f.at(t.last).child[right] != 0 {
		t.last = f.at(t.last).child[right]
	}
	return t
}
