package store

// KeyInfo describes a key.
type KeyInfo struct {
	ID                   KeyID
	Ready, Held, Delayed int // Delayed includes poison candidates
	// Deliverable is how many of the ready entries the key's limits admitted when it last changed.
	// Its rate may admit more by now.
	Deliverable int
	Weight      int
	Limits      KeyLimits
	Wait        KeyWait
	WakeMillis  int64 // when the rate allows a delivery; valid if Wait is KeyWaitRate
	Head        Entry // the next ready entry, or 0
	// Sample is any entry of the key, or 0. The index does not store the text of a key, so it has
	// to be read from a message. Replicas may choose different entries.
	Sample Entry
}

// KeyWait is the reason that a key is not open.
type KeyWait uint8

// If several reasons apply, the first of these is reported.
const (
	KeyOpen            KeyWait = iota // the key waits only for a consumer
	KeyWaitMessage                    // no entry is ready
	KeyWaitPaused                     // a rule has paused the key
	KeyWaitOrder                      // the key is ordered and has an unacked entry
	KeyWaitRetry                      // the key is ordered and has a delayed entry
	KeyWaitConcurrency                // the key has as many unacked entries as it may
	KeyWaitRate                       // the key's rate allows no delivery yet
)

// Serial returns the number that identifies the index in the Store.
func (k *KeyIndex) Serial() uint64 { return k.serial }

// Ordered reports whether each key delivers its entries one at a time, in order of ID.
func (k *KeyIndex) Ordered() bool { return k.ordered }

// Len returns the number of keys, including those that are kept only for their rate.
func (k *KeyIndex) Len() int { return k.table.count }

// Occupied returns the number of keys that have entries.
func (k *KeyIndex) Occupied() int { return k.occupied }

// Deliverable returns the sum of KeyInfo.Deliverable over all keys, in O(1) time.
func (k *KeyIndex) Deliverable() int { return k.deliverable }

// Lookup describes the key with the given ID, if it exists.
func (k *KeyIndex) Lookup(id KeyID) (KeyInfo, bool) {
	if slot := k.table.find(&k.store.keys, &id); slot != 0 {
		return k.describe(slot), true
	}
	return KeyInfo{}, false
}

// delayedSearchMax is how many of a key's unacked entries FirstDelayed passes at most.
const delayedSearchMax = 1024

// FirstDelayed returns a delayed entry of a key: the oldest if the index is ordered, and otherwise
// the one that has been delayed the longest. It finds none behind very many unacked entries.
func (k *KeyIndex) FirstDelayed(id KeyID) (Entry, bool) {
	s := k.store
	slot := k.table.find(&s.keys, &id)
	if slot == 0 {
		return 0, false
	}
	e := s.keys.records.at(slot).otherTree.first
	for passed := 0; e != 0 && passed < delayedSearchMax; passed++ {
		if s.entries.at(e).state == stateDelayed {
			return Entry(e), true
		}
		e = s.keys.members.next(e)
	}
	return 0, false
}

// Each calls f for the keys whose IDs are greater than after, in order of ID, until f returns
// false. f must not change the Store.
func (k *KeyIndex) Each(after KeyID, f func(KeyInfo) bool) {
	keys := &k.store.keys
	for slot := k.table.after(keys, &after); slot != 0 && f(k.describe(slot)); {
		slot = k.table.after(keys, &keys.records.at(slot).id)
	}
}

// EachOpen calls f for the open keys in order of delivery, until f returns false. f must not change
// the Store.
func (k *KeyIndex) EachOpen(f func(KeyInfo) bool) {
	for slot := k.open.first; slot != 0 && f(k.describe(slot)); {
		slot = k.store.keys.schedules.next(slot)
	}
}

func (k *KeyIndex) describe(slot uint32) KeyInfo {
	key := k.store.keys.records.at(slot)
	i := KeyInfo{
		ID: key.id, Ready: int(key.ready), Held: int(key.held), Delayed: int(key.delayed),
		Deliverable: int(key.deliverable), Weight: int(key.weight), Limits: k.limitsFor(key.id),
		Head: Entry(key.readyTree.first), Sample: Entry(key.readyTree.first),
	}
	if i.Sample == 0 {
		i.Sample = Entry(key.otherTree.first)
	}
	switch {
	case key.deliverable > 0:
	case key.ready == 0:
		i.Wait = KeyWaitMessage
	case i.Limits.Paused:
		i.Wait = KeyWaitPaused
	case k.waitsForOrder(key) && key.held > 0:
		i.Wait = KeyWaitOrder
	case k.waitsForOrder(key):
		i.Wait = KeyWaitRetry
	case key.wakeMillis == 0 || k.room(key, &i.Limits) == 0:
		i.Wait = KeyWaitConcurrency
	default:
		i.Wait, i.WakeMillis = KeyWaitRate, key.wakeMillis
	}
	return i
}
