package store

// tree is an AVL tree of slots. Its links are in a forest, and its order is up to the caller. The
// zero value is an empty tree.
type tree struct{ root, first, last uint32 }

// forest holds the links of any number of trees over the slots of one slab. A slot is in at most
// one of these trees.
//
// The links are kept apart from the records, in pages that exist only while one of their slots is
// in a tree. They are derived, so a Frozen view does not need them, and changing them neither
// copies a page of records nor makes the next snapshot write it again. Parent links make a removal
// free of comparisons, which would each read a record that is probably not in the CPU's cache.
type forest struct {
	pages     []*linkPage
	linked    []uint16    // number of slots in trees, by page
	spare     []*linkPage // at most maxEmptyPages
	allocated int         // pages, including spare ones
	pool      *pagePool
}

type linkPage struct {
	links   [pageRecords]links
	balance [pageRecords]int8 // height of the right subtree minus that of the left
}

type links struct {
	child  [2]uint32 // indexed by left and right
	parent uint32
}

const (
	left  = 0
	right = 1

	linkPageBytes = 13568 // as rounded up by Go's allocator
)

func (f *forest) at(slot uint32) *links {
	return &f.pages[slot>>pageShift].links[slot&(pageRecords-1)]
}

func (f *forest) balance(slot uint32) *int8 {
	return &f.pages[slot>>pageShift].balance[slot&(pageRecords-1)]
}

// insert adds a slot to t. before reports whether the new slot precedes another one. Appending,
// which is the usual case, takes one comparison.
func (f *forest) insert(t *tree, slot uint32, before func(other uint32) bool) {
	if t.root == 0 || !before(t.last) {
		f.append(t, slot)
	} else {
		f.insertFromRoot(t, slot, before)
	}
}

// insertFromRoot is like insert, but does not rely on t.last.
func (f *forest) insertFromRoot(t *tree, slot uint32, before func(other uint32) bool) {
	parent, side := uint32(0), right
	for next := t.root; next != 0; next = f.at(next).child[side] {
		if parent, side = next, right; before(next) {
			side = left
		}
	}
	f.attach(t, slot, parent, side)
}

// append adds a slot at the end of t.
func (f *forest) append(t *tree, slot uint32) { f.attach(t, slot, t.last, right) }

// attach adds a slot as a leaf on the given side of parent, which is 0 if t is empty.
func (f *forest) attach(t *tree, slot, parent uint32, side int) {
	f.claim(slot)
	*f.at(slot), *f.balance(slot) = links{parent: parent}, 0
	switch {
	case parent == 0:
		*t = tree{slot, slot, slot}
		return
	case parent == t.first && side == left:
		t.first = slot
	case parent == t.last && side == right:
		t.last = slot
	}
	f.at(parent).child[side] = slot
	for { // the subtree on this side of parent has grown
		balance := f.balance(parent)
		switch *balance += lean(side); *balance {
		case 0:
			return
		case -2, 2:
			f.rebalance(t, parent, side)
			return
		}
		if parent, side = f.parent(parent); parent == 0 {
			return
		}
	}
}

// remove removes a slot from t.
func (f *forest) remove(t *tree, slot uint32) {
	if t.first == slot {
		t.first = f.step(slot, right)
	}
	if t.last == slot {
		t.last = f.step(slot, left)
	}
	parent, side := f.splice(t, slot)
	f.release(slot)
	for parent != 0 { // the subtree on this side of parent has shrunk
		balance := f.balance(parent)
		switch *balance -= lean(side); *balance {
		case -1, 1:
			return
		case -2, 2:
			if parent = f.rebalance(t, parent, 1-side); *f.balance(parent) != 0 {
				return
			}
		}
		parent, side = f.parent(parent)
	}
}

// splice unlinks a slot without rebalancing, and returns the position of the subtree that has
// become shorter.
func (f *forest) splice(t *tree, slot uint32) (parent uint32, side int) {
	n := f.at(slot)
	if n.child[left] == 0 || n.child[right] == 0 {
		parent, side = f.parent(slot)
		f.replace(t, slot, n.child[left]|n.child[right])
		return parent, side
	}
	successor := f.step(slot, right)
	if parent, side = f.splice(t, successor); parent == slot {
		parent = successor
	}
	f.replace(t, slot, successor)
	f.setChild(successor, left, n.child[left])
	f.setChild(successor, right, n.child[right])
	*f.balance(successor) = *f.balance(slot)
	return parent, side
}

// rebalance repairs a subtree that is two levels taller on one side, and returns its new root.
func (f *forest) rebalance(t *tree, top uint32, side int) uint32 {
	child, heavy := f.at(top).child[side], lean(side)
	if balance := *f.balance(child); balance != -heavy {
		f.rotate(t, top, side)
		*f.balance(top), *f.balance(child) = heavy-balance, balance-heavy
		return child
	}
	inner := f.at(child).child[1-side]
	f.rotate(t, child, 1-side)
	f.rotate(t, top, side)
	*f.balance(top), *f.balance(child) = 0, 0
	switch *f.balance(inner) {
	case heavy:
		*f.balance(top) = -heavy
	case -heavy:
		*f.balance(child) = heavy
	}
	*f.balance(inner) = 0
	return inner
}

// rotate makes the child on the given side of top the root of that subtree.
func (f *forest) rotate(t *tree, top uint32, side int) {
	child := f.at(top).child[side]
	f.replace(t, top, child)
	f.setChild(top, side, f.at(child).child[1-side])
	f.setChild(child, 1-side, top)
}

// replace links the subtree with, which may be empty, to the parent of old in place of old.
func (f *forest) replace(t *tree, old, with uint32) {
	if parent, side := f.parent(old); parent != 0 {
		f.setChild(parent, side, with)
	} else if t.root = with; with != 0 {
		f.at(with).parent = 0
	}
}

func (f *forest) setChild(parent uint32, side int, child uint32) {
	if f.at(parent).child[side] = child; child != 0 {
		f.at(child).parent = parent
	}
}

// parent returns a slot's parent, or 0 for the root, and the side on which the slot is.
func (f *forest) parent(slot uint32) (parent uint32, side int) {
	if parent = f.at(slot).parent; parent != 0 && f.at(parent).child[right] == slot {
		return parent, right
	}
	return parent, left
}

// lean returns the change in balance when the given side grows.
func lean(side int) int8 { return int8(2*side - 1) }

// next returns the slot that follows another in its tree, or 0.
func (f *forest) next(slot uint32) uint32 { return f.step(slot, right) }

// step returns the neighbor of a slot on the given side in the tree's order, or 0.
func (f *forest) step(slot uint32, side int) uint32 {
	n := f.at(slot)
	if next := n.child[side]; next != 0 {
		for f.at(next).child[1-side] != 0 {
			next = f.at(next).child[1-side]
		}
		return next
	}
	for n.parent != 0 && f.at(n.parent).child[side] == slot {
		slot, n = n.parent, f.at(n.parent)
	}
	return n.parent
}

// search returns the first slot of the tree at root for which matches is true, or 0. matches must
// also be true for all later slots.
func (f *forest) search(root uint32, matches func(slot uint32) bool) (found uint32) {
	for slot := root; slot != 0; {
		if matches(slot) {
			found, slot = slot, f.at(slot).child[left]
		} else {
			slot = f.at(slot).child[right]
		}
	}
	return found
}

// claim makes sure that a slot's page exists. The slot's links are not cleared.
func (f *forest) claim(slot uint32) {
	p := int(slot >> pageShift)
	for len(f.pages) <= p {
		f.pages, f.linked = append(f.pages, nil), append(f.linked, 0)
	}
	if f.linked[p]++; f.linked[p] > 1 {
		return
	}
	if n := len(f.spare) - 1; n >= 0 {
		f.pages[p], f.spare[n] = f.spare[n], nil
		f.spare = f.spare[:n]
	} else {
		f.pages[p] = newPage[linkPage](f.pool)
		f.allocated++
	}
}

func (f *forest) release(slot uint32) {
	p := slot >> pageShift
	if f.linked[p]--; f.linked[p] > 0 {
		return
	}
	if len(f.spare) < maxEmptyPages {
		f.spare = append(f.spare, f.pages[p])
	} else {
		f.pool.retire(f.pages[p])
		f.allocated--
	}
	f.pages[p] = nil
}

func (f *forest) memoryBytes() int64 {
	return int64(f.allocated)*linkPageBytes + int64(len(f.pages))*(8+2)
}
