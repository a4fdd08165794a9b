package store

// checkTree checks the links and the balance of a tree, and returns its slots in order. It returns
// nil if the tree is too inconsistent to inspect further. The slots count toward checkForest.
func (c *checker) checkTree(f *forest, t tree, name string) (slots []uint32) {
	sound := true
	var height func(slot, parent uint32) int
	height = func(slot, parent uint32) int {
		if slot == 0 {
			return 0
		}
		if p := int(slot >> pageShift); p >= len(f.pages) || f.pages[p] == nil || f.at(slot).parent != parent {
			sound = false
			return 0
		}
		l := height(f.at(slot).child[left], slot)
		slots = append(slots, slot)
		r := height(f.at(slot).child[right], slot)
		sound = sound && int(*f.balance(slot)) == r-l && max(r-l, l-r) <= 1
		return 1 + max(l, r)
	}
	height(t.root, 0)
	if !sound || t != (tree{}) && (len(slots) == 0 || t.first != slots[0] || t.last != slots[len(slots)-1]) {
		c.fault("a tree of %s has wrong links or is not balanced", name)
		return nil
	}
	c.linked[f] += len(slots)
	return slots
}

// checkForest compares the counters of a forest with the trees that checkTree has visited.
func (c *checker) checkForest(f *forest, name string) {
	linked, pages := 0, len(f.spare)
	for p, n := range f.linked {
		if linked += int(n); f.pages[p] != nil {
			pages++
		}
	}
	if linked != c.linked[f] || pages != f.allocated {
		c.fault("the trees of %s have %d nodes in %d pages, the counts are %d and %d", name, c.linked[f], pages, linked, f.allocated)
	}
}
