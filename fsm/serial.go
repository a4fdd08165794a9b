package fsm

import (
	"cmp"
	"slices"
)

// hasSerial is an object with a serial number. Serials come from one replicated counter and are
// never reused, so they identify objects and give their order of creation.
type hasSerial interface{ serialNumber() uint64 }

func (ses *session) serialNumber() uint64 { return ses.serial }

func (v *vhost) serialNumber() uint64 { return v.serial }

func (u *user) serialNumber() uint64 { return u.serial }

func (p *permission) serialNumber() uint64 { return p.serial }

func (t *topicPermission) serialNumber() uint64 { return t.serial }

func (x *exchange) serialNumber() uint64 { return x.serial }

func (q *queue) serialNumber() uint64 { return q.serial }

func (b *binding) serialNumber() uint64 { return b.serial }

func (c *consumer) serialNumber() uint64 { return c.serial }

func (gen *generation) serialNumber() uint64 { return gen.serial }

func (ch *channel) serialNumber() uint64 { return ch.serial }

func (p *producer) serialNumber() uint64 { return p.serial }

func (w *idWindow) serialNumber() uint64  { return w.serial }
func (k *accessKey) serialNumber() uint64 { return k.serial }

func compareSerial[T hasSerial](object T, serial uint64) int {
	switch n := object.serialNumber(); {
	case n < serial:
		return -1
	case n > serial:
		return 1
	}
	return 0
}

// withoutSerial removes an object, if it is present, from a list that is sorted by serial.
func withoutSerial[T hasSerial](list []T, object T) []T {
	i, ok := slices.BinarySearchFunc(list, object.serialNumber(), compareSerial)
	if !ok {
		return list
	}
	return deleteAt(list, i)
}

// deleteAt removes the element at i by shifting the shorter side of the list. Mass removals go from
// the oldest or from the newest object, so they shift nothing.
func deleteAt[T any](list []T, i int) []T {
	const long = 64 // a shorter list keeps its full capacity
	if len(list) < long || i >= len(list)/2 {
		return slices.Delete(list, i, i+1)
	}
	copy(list[1:], list[:i])
	clear(list[:1])
	return list[1:]
}

// bySerial returns the values of a map in order of creation.
func bySerial[K comparable, T hasSerial](objects map[K]T) []T {
	list := make([]T, 0, len(objects))
	//fsm:unordered sorted below
	for _, o := range objects {
		list = append(list, o)
	}
	return sortBySerial(list)
}

// sortBySerial sorts a list in place. It reads each serial only once. With 50,000 objects, reading
// it for every comparison would cause most of a snapshot's pause.
func sortBySerial[T hasSerial](list []T) []T {
	if len(list) < 2 {
		return list
	}
	type keyed struct {
		serial uint64
		object T
	}
	keys := make([]keyed, len(list))
	for i, o := range list {
		keys[i] = keyed{o.serialNumber(), o}
	}
	slices.SortFunc(keys, func(a, b keyed) int { return cmp.Compare(a.serial, b.serial) })
	for i, k := range keys {
		list[i] = k.object
	}
	return list
}
