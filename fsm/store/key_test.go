package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
)

func numberedKey(n int) Key { return Key{ID: KeyOf(fmt.Append(nil, n))} }

// keyedStore returns a store whose queue 1 has the given number of entries, which take turns among
// the given number of keys.
func keyedStore(entries, keys int, rules KeyRules) (*Store, *Queue, *KeyIndex) {
	s := New(HeapChunks{})
	q, k := s.Queue(1), s.NewKeyIndex(7, false)
	k.SetRules(rules)
	q.UseKeys(k)
	for i := range entries {
		m := s.Put(Content{Body: []byte{byte(i)}})
		q.Push(m, ID{Index: uint64(i + 1)}, Placement{Key: numberedKey(i % keys)})
		s.Release(m)
	}
	return s, q, k
}

// deliverAll delivers without acks until no key is open, and returns the number of deliveries.
func deliverAll(q *Queue) (n int) {
	for e, ok := q.Keys().Next(); ok; e, ok = q.Keys().Next() {
		q.Charge(e)
		q.Remove(e)
		n++
	}
	return n
}

func mustCheck(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
}

var oncePerSecond = modelRules{{}: {count: 1, periodMillis: 1000, burst: 1}}

// TestRateIsReachedAndNotExceeded wakes a bucket every 25 ms, as a queue's timer does.
func TestRateIsReachedAndNotExceeded(t *testing.T) {
	for _, c := range []struct{ perSecond, burst int64 }{{1, 1}, {3, 5}, {10, 1}, {5000, 1}} {
		rate, bucket, delivered := NewRate(c.perSecond, 1000, c.burst), Bucket(0), int64(0)
		const start, spanMillis = 1_800_000_000_000, 10_000
		for now := int64(start); now <= start+spanMillis; now += 25 {
			for n := rate.Available(bucket, now); n > 0; n-- {
				bucket = rate.Charge(bucket, now)
				delivered++
			}
			if at := rate.AllowedMillis(bucket); at <= now || rate.Allows(bucket, at-1) || !rate.Allows(bucket, at) {
				t.Fatalf("%+v: AllowedMillis() = %d at %d, want the first later time that allows a delivery", c, at, now)
			}
			if rate.Clamp(bucket, now) != bucket {
				t.Fatalf("%+v: Clamp changed a bucket of the same rate", c)
			}
		}
		least, most := c.perSecond*spanMillis/1000, c.burst+c.perSecond*(spanMillis+50)/1000
		if delivered < least || delivered > most {
			t.Errorf("%+v: %d deliveries, want %d to %d", c, delivered, least, most)
		}
	}
}

func TestRateDoesNotOverflow(t *testing.T) {
	for _, rate := range []Rate{NewRate(1, math.MaxInt64, math.MaxInt64), NewRate(math.MaxInt64, 1, math.MaxInt64), NewRate(1, 1000, 1)} {
		for _, now := range []int64{math.MinInt64, 0, math.MaxInt64} {
			b := rate.Charge(rate.Charge(0, now), now)
			if b <= 0 || rate.Clamp(b, now) <= 0 || rate.Available(b, now) < 0 || !rate.Allows(b, rate.AllowedMillis(b)) {
				t.Errorf("%+v at %d: the bucket %d has overflowed", rate, now, b)
			}
		}
	}
}

// TestNewKeyGetsTheNextFreeWorker has one worker, and a key with a backlog. A new key goes before
// it, unless another new key has just done so.
func TestNewKeyGetsTheNextFreeWorker(t *testing.T) {
	s, q, k := keyedStore(10, 1, nil)
	m := s.Put(Content{})
	deliver := func(want Key) {
		t.Helper()
		e, _ := k.Next()
		if id, _ := s.EntryKey(e); id != want.ID {
			t.Fatalf("the next entry is %v, want one of key %x", s.Info(e).ID, want.ID)
		}
		q.Charge(e)
		q.Remove(e)
	}
	deliver(numberedKey(0))
	q.Push(m, ID{Index: 100}, Placement{Key: numberedKey(1)})
	deliver(numberedKey(1))
	q.Push(m, ID{Index: 101}, Placement{Key: numberedKey(2)})
	deliver(numberedKey(0))
	deliver(numberedKey(2))
}

func TestDeliverableCountsWhatTheLimitsAdmit(t *testing.T) {
	_, q, k := keyedStore(40, 4, modelRules{
		numberedKey(0).ID: {concurrency: 3},
		numberedKey(1).ID: {count: 1, periodMillis: 1000, burst: 2},
		numberedKey(2).ID: {paused: true},
	})
	for want := 3 + 2 + 0 + 10; want >= 0; want-- {
		e, ok := k.Next()
		if k.Deliverable() != want || ok != (want > 0) {
			t.Fatalf("Deliverable() = %d and Next() returns %t, want %d", k.Deliverable(), ok, want)
		}
		if ok {
			q.TakeEntry(e, Hold{Tag: uint64(want), Delivery: uint64(100 - want)})
		}
	}
}

func TestFollowerObeysTheLimitsOfItsKey(t *testing.T) {
	for name, c := range map[string]struct {
		rule    modelRule
		follows bool
	}{
		"no limit":         {modelRule{}, true},
		"a free slot":      {modelRule{concurrency: 2}, true},
		"no free slot":     {modelRule{concurrency: 1}, false},
		"an exceeded rate": {oncePerSecond[KeyID{}], false},
		"paused":           {modelRule{paused: true}, false},
	} {
		s := New(HeapChunks{})
		s.LimitOrderedKeys()
		q, k, m := s.Queue(1), s.NewKeyIndex(7, true), s.Put(Content{})
		k.SetRules(modelRules{{}: c.rule})
		q.UseKeys(k)
		first := q.Push(m, ID{Index: 1}, Placement{Key: numberedKey(0)})
		q.Push(m, ID{Index: 2}, Placement{Key: numberedKey(0)})
		q.Lease(first, Receipt{Delivery: 1, UntilMillis: 5})
		if _, follows := k.Follower(first); follows != c.follows {
			t.Errorf("%s: Follower() finds an entry: %t, want %t", name, follows, c.follows)
		}
	}
}

// TestDroppedKeysAreFreed drops an index that has both sleeping keys and keys with entries.
func TestDroppedKeysAreFreed(t *testing.T) {
	const keys = 3 * sweepSteps
	s, q, k := keyedStore(keys+10, keys, oncePerSecond)
	deliverAll(q)
	k.Drop()
	mustCheck(t, s)
	if got := stream(encode(s))[len(streamMagic)]; got != streamVersion {
		t.Errorf("the stream has version %d after Drop, want %d", got, streamVersion)
	}
	if !s.Compact(0) || s.keys.records.live < keys-sweepSteps {
		t.Fatalf("one call of Compact left %d of %d keys, want it to free at most %d", s.keys.records.live, keys, sweepSteps)
	}
	for s.Compact(0) {
	}
	for e, ok := q.Front(); ok; e, ok = q.Front() {
		q.Remove(e)
	}
	mustCheck(t, s)
	if s.keys.inUse() || s.keys.records.live != 0 || s.keys.tableBytes != 0 || s.Digest() != (Digest{}) {
		t.Errorf("%d keys and %d bytes of buckets are left, want nothing", s.keys.records.live, s.keys.tableBytes)
	}
}

// TestCompactFreesDroppedKeysOfABacklog drops the index of a backlog that stays in its queue.
func TestCompactFreesDroppedKeysOfABacklog(t *testing.T) {
	const entries = 40 * pageRecords
	for _, keys := range []int{1, entries} {
		s, q, k := keyedStore(entries, keys, nil)
		for delivery := uint64(1); delivery < 20; delivery += 2 {
			e, _ := q.Take(Hold{Tag: delivery, Delivery: delivery})
			if delivery > 10 {
				q.Delay(e, ReturnFailed, Delay{DueMillis: 1, Delivery: delivery + 1})
			}
		}
		k.Drop()
		digest, snapshot := s.Digest(), encode(s)
		calls := 1
		for ; s.Compact(0); calls++ {
			mustCheck(t, s)
		}
		mustCheck(t, s)
		if least := entries / sweepSteps; calls < least {
			t.Errorf("%d keys: Compact finished in %d calls, want at least %d", keys, calls, least)
		}
		if s.keys.inUse() {
			t.Errorf("%d keys: %d are left, want none", keys, s.keys.records.live)
		}
		const sparePagesBytes = (maxEmptyPages + 2) * (pageRecords*keyRecordBytes + 3*linkPageBytes)
		if got := s.keys.memoryBytes(); got > sparePagesBytes {
			t.Errorf("%d keys: they still use %d bytes, want at most %d", keys, got, sparePagesBytes)
		}
		if s.Digest() != digest {
			t.Errorf("%d keys: Compact changed the digest", keys)
		}
		if !bytes.Equal(encode(s), snapshot) {
			t.Errorf("%d keys: Compact changed the snapshot", keys)
		}
	}
}

// TestKeyTableListsKeysWhileItGrows also covers IDs that all fall into the first or the last
// bucket.
func TestKeyTableListsKeysWhileItGrows(t *testing.T) {
	for _, prefix := range []string{"", "\x00\x00\x00\x00\x00\x00\x00\x00", "\xff\xff\xff\xff\xff\xff\xff\xff"} {
		s, q, k := keyedStore(0, 0, nil)
		m := s.Put(Content{})
		var want []KeyID
		for i := range 300 {
			key := numberedKey(i)
			copy(key.ID[:], prefix)
			q.Push(m, ID{Index: uint64(i)}, Placement{Key: key})
			want = append(want, key.ID)
			slices.SortFunc(want, func(a, b KeyID) int { return bytes.Compare(a[:], b[:]) })
			var got []KeyID
			k.Each(KeyID{}, func(i KeyInfo) bool {
				got = append(got, i.ID)
				return true
			})
			if mustCheck(t, s); !slices.Equal(got, want) {
				t.Fatalf("with the prefix %x, Each lists %d of %d keys, or lists them out of order", prefix, len(got), len(want))
			}
		}
	}
}

func TestKeyMemory(t *testing.T) {
	const entries, keys = 200_000, 100_000
	plain := New(HeapChunks{})
	for i := range uint64(entries) {
		push(plain, plain.Queue(1), i+1, 0)
	}
	one, _, _ := keyedStore(entries, 1, nil)
	many, _, _ := keyedStore(entries, keys, nil)
	perEntry := (one.Stats().SlabBytes - plain.Stats().SlabBytes) / entries
	perKey := (many.Stats().SlabBytes - one.Stats().SlabBytes) / keys
	if perEntry < 16 || perEntry > 20 || perKey < keyRecordBytes || perKey > 150 {
		t.Errorf("keys take %d bytes per entry and %d per key, want 16 to 20 and %d to 150", perEntry, perKey, keyRecordBytes)
	}
}

func TestCheckFindsFaultsInKeys(t *testing.T) {
	for desc, corrupt := range map[string]func(k *KeyIndex, key *keyRecord){
		"turn":            func(_ *KeyIndex, key *keyRecord) { key.turn-- },
		"bucket":          func(_ *KeyIndex, key *keyRecord) { key.bucket++ },
		"weight":          func(_ *KeyIndex, key *keyRecord) { key.asked++ },
		"ID":              func(_ *KeyIndex, key *keyRecord) { key.id[15]++ },
		"ready count":     func(_ *KeyIndex, key *keyRecord) { key.ready++ },
		"head":            func(_ *KeyIndex, key *keyRecord) { key.headIndex-- },
		"lost entries":    func(_ *KeyIndex, key *keyRecord) { key.readyTree = tree{} },
		"clock":           func(k *KeyIndex, _ *keyRecord) { k.clock++ },
		"refiling":        func(k *KeyIndex, _ *keyRecord) { k.refiling = true },
		"lost open keys":  func(k *KeyIndex, _ *keyRecord) { k.open = tree{} },
		"deliverable sum": func(k *KeyIndex, _ *keyRecord) { k.deliverable++ },
		"keyed count":     func(k *KeyIndex, _ *keyRecord) { k.queues[0].keyed++ },
		"an entry's key":  func(k *KeyIndex, key *keyRecord) { k.store.keys.ofEntry.clear(Entry(key.readyTree.last)) },
	} {
		s, _, k := keyedStore(9, 3, nil)
		corrupt(k, s.keys.records.mut(k.open.first))
		if s.Check() == nil {
			t.Errorf("Check did not report the fault in: %s", desc)
		}
	}
}

// sampleKeyedStore returns a small store with an open key, a sleeping key and an unfinished refile.
func sampleKeyedStore() *Store {
	s, q, k := keyedStore(3, 2, oncePerSecond)
	e, _ := k.Next()
	q.TakeEntry(e, Hold{Channel: 1, Tag: 1, Delivery: 1})
	k.StartRefile()
	k.Refile(1)
	return s
}

// TestKeyedBytes pins the formats, which include the digest.
func TestKeyedBytes(t *testing.T) {
	s := sampleKeyedStore()
	var disk memoryFiles
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		{"version 4", stream(encode(s)), "" +
			"544d514d04010702ffff035feceb66ffc86f38d952786c6d696c79020101075feceb66ffc86f38d952786c6d696c79ffff078094ebdc03" +
			"b607000101076b86b273ff34fce19d6b804eff5a3f57ffff030000010101030100860000000100010100075feceb66ffc86f38d952786c" +
			"6d696c7900000001527d535100010084000000076b86b273ff34fce19d6b804eff5a3f5700000001a016d05201010084000000075feceb" +
			"66ffc86f38d952786c6d696c7900000001b34623a6020003032b976110618ed7c2d9270f69891ab7d6"},
		{"version 5", stream(disk.offload(t, s)), "" +
			"544d514d05010702ffff035feceb66ffc86f38d952786c6d696c79010100b701b71f9e460101b7011b8c4f85280101d2019e012f1d96de" +
			"0101f002d0011fa6ace42b976110618ed7c2d9270f69891ab7d6"},
	} {
		if got := hex.EncodeToString(c.got); got != c.want {
			t.Errorf("%s is\n%s, want\n%s", c.name, got, c.want)
		}
	}
}

// TestForgedKeyedStreams changes each byte of a stream, behind the checksums of its sections.
func TestForgedKeyedStreams(t *testing.T) {
	sound := stream(encode(sampleKeyedStore()))
	for i := range sound {
		for _, flip := range []byte{1, 2, 0x80} {
			forged := slices.Clone(sound)
			forged[i] ^= flip
			if _, err := Restore(HeapChunks{}, bytes.NewReader(sections(forged))); !errors.Is(err, ErrDamaged) {
				t.Errorf("Restore with byte %d changed by %#x = %v, want ErrDamaged", i, flip, err)
			}
		}
	}
}

// TestSaveWritesOnlyChangedKeys also checks that Load needs no contents.
func TestSaveWritesOnlyChangedKeys(t *testing.T) {
	s, _, _ := keyedStore(30*pageRecords, 15*pageRecords, nil)
	var disk memoryFiles
	disk.offload(t, s)
	whole := len(disk.files[disk.number])
	for round := range 2 {
		e, _ := s.Queue(1).Front()
		s.Queue(1).SetKey(e, numberedKey(5000+round))
		saved := disk.offload(t, s)
		if written := len(disk.files[disk.number]); written == 0 || written > whole/3 {
			t.Errorf("round %d wrote %d bytes for one changed key, want a small part of %d", round, written, whole)
		}
		files := Files{}
		for number, data := range disk.files {
			files[number] = slices.Clone(data)
			for _, b := range s.BlocksIn(number) {
				clear(files.at(b))
			}
		}
		if blind, err := Load(HeapChunks{}, files, bytes.NewReader(saved)); err != nil || blind.Digest() != s.Digest() {
			t.Fatalf("Load without the contents = %v, want the same store", err)
		}
		s, _ = Load(HeapChunks{}, disk.files, bytes.NewReader(saved))
		mustCheck(t, s)
	}
}

// TestSalvageLeavesEntriesToBeKeyedAgain loses each page of records in turn.
func TestSalvageLeavesEntriesToBeKeyedAgain(t *testing.T) {
	s, q, _ := keyedStore(3*pageRecords, 3*pageRecords/2, oncePerSecond)
	deliverAll(q)
	var disk memoryFiles
	saved := disk.offload(t, s)
	blocks, err := RecordBlocks(bytes.NewReader(saved))
	if view := s.Freeze(); err != nil || !slices.Equal(blocks, view.RecordBlocks()) || blocks[0] != view.keys.records.saved[0] {
		t.Fatalf("RecordBlocks() = %v, %v, want those of the view, starting with the keys", blocks, err)
	}
	intact, loss, err := Salvage(HeapChunks{}, disk.files, bytes.NewReader(saved), nil)
	if err != nil || !loss.Exact || intact.Digest() != s.Digest() {
		t.Fatalf("Salvage of intact files = %+v, %v, want the same store", loss, err)
	}
	mustCheck(t, intact)
	for _, b := range blocks {
		disk.files.at(b)[0] ^= 1
		got, loss, err := Salvage(HeapChunks{}, disk.files, bytes.NewReader(saved), nil)
		if err != nil || loss.Exact {
			t.Fatalf("Salvage without %+v: exact %t, error %v, want an inexact store", b, loss.Exact, err)
		}
		k, q := got.KeyIndex(7), got.Queue(1)
		if q.UseKeys(k); k.Len() != 0 || q.Unkeyed() != q.Ready() {
			t.Fatalf("Salvage without %+v left %d keys, want none", b, k.Len())
		}
		for e, ok := q.NextUnkeyed(); ok; e, ok = q.NextUnkeyed() {
			q.SetKey(e, numberedKey(0))
		}
		mustCheck(t, got)
		disk.files.at(b)[0] ^= 1
	}
}
