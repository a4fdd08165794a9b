package cursor

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// RunList maps keys, which are added in ascending order and removed in any order, to values and
// their source. Up to 64 consecutive keys with consecutive values share one run, so a full prefetch
// of 65,535 messages usually takes 40 KiB.
type RunList[S comparable] struct {
	runs  []Run[S] // ascending; the first and the last are not empty
	empty int      // runs without keys
}

// Run holds the keys from first on. Key first+i maps to value+i, and is present if bit i is set.
type Run[S comparable] struct {
	first, value uint64
	present      uint64
	length       uint64 // keys that were ever added
	Source       S
}

const runLengthMax = 64

// Count returns the number of keys that are present.
func (r Run[S]) Count() int { return bits.OnesCount64(r.present) }

// Value returns the value of one of the run's keys.
func (r Run[S]) Value(key uint64) uint64 { return r.value + key - r.first }

// LastValue returns the value of the highest key that is present.
func (r Run[S]) LastValue() uint64 { return r.value + uint64(bits.Len64(r.present)) - 1 }

// Values iterates over the values of the keys that are present.
func (r Run[S]) Values() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for rest := r.present; rest != 0 && yield(r.value+uint64(bits.TrailingZeros64(rest))); rest &= rest - 1 {
		}
	}
}

// Add adds a key that is higher than all earlier ones.
func (l *RunList[S]) Add(key, value uint64, source S) {
	if len(l.runs) > 0 {
		r := &l.runs[len(l.runs)-1]
		if r.length < runLengthMax && r.Source == source && key == r.first+r.length && value == r.value+r.length {
			r.present |= 1 << r.length
			r.length++
			return
		}
	}
	l.runs = append(l.runs, Run[S]{first: key, value: value, present: 1, length: 1, Source: source})
}

// Lowest returns the lowest key, or otherwise if the list is empty.
func (l *RunList[S]) Lowest(otherwise uint64) uint64 {
	if len(l.runs) == 0 {
		return otherwise
	}
	return l.runs[0].first + uint64(bits.TrailingZeros64(l.runs[0].present))
}

// Find returns the run that holds a key, or nil.
func (l *RunList[S]) Find(key uint64) *Run[S] {
	i := 0
	if len(l.runs) > 1 && l.runs[1].first <= key { // Most clients ack in order.
		i = sort.Search(len(l.runs), func(i int) bool { return l.runs[i].first > key }) - 1
	}
	if len(l.runs) == 0 || key < l.runs[i].first || l.runs[i].present>>(key-l.runs[i].first)&1 == 0 {
		return nil
	}
	return &l.runs[i]
}

// Take removes a key, and returns a run that holds only that key. The run is empty if the key is
// not present.
func (l *RunList[S]) Take(key uint64) Run[S] {
	r := l.Find(key)
	if r == nil {
		return Run[S]{}
	}
	return l.takeFrom(r, 1<<(key-r.first))
}

// TakeUpTo removes all keys up to last, and appends the runs that hold them to taken.
func (l *RunList[S]) TakeUpTo(last uint64, taken []Run[S]) []Run[S] {
	for len(l.runs) > 0 && l.Lowest(0) <= last {
		r := &l.runs[0]
		taken = append(taken, l.takeFrom(r, 2<<min(last-r.first, runLengthMax-1)-1))
	}
	return taken
}

func (l *RunList[S]) takeFrom(r *Run[S], mask uint64) Run[S] {
	taken := *r
	taken.present &= mask
	if r.present &^= mask; r.present == 0 {
		r.Source = *new(S)
		l.empty++
		l.dropEmpty()
	}
	return taken
}

// dropEmpty removes the empty runs at both ends. It removes the others once they are the majority.
func (l *RunList[S]) dropEmpty() {
	if l.empty == len(l.runs) {
		*l = RunList[S]{}
		return
	}
	for ; l.runs[0].present == 0; l.empty-- {
		l.runs = l.runs[1:]
	}
	for ; l.runs[len(l.runs)-1].present == 0; l.empty-- {
		l.runs = l.runs[:len(l.runs)-1]
	}
	if 2*l.empty > len(l.runs) {
		l.compact()
	}
}

func (l *RunList[S]) compact() {
	l.runs, l.empty = slices.DeleteFunc(l.runs, func(r Run[S]) bool { return r.present == 0 }), 0
}

// Restore puts back runs that were taken from the list.
func (l *RunList[S]) Restore(taken []Run[S]) {
	l.compact()
	all := append(l.runs, taken...)
	slices.SortFunc(all, func(a, b Run[S]) int { return cmp.Compare(a.first, b.first) })
	l.runs = all[:0]
	for _, r := range all {
		if last := len(l.runs) - 1; last >= 0 && l.runs[last].first == r.first {
			l.runs[last].present |= r.present
			l.runs[last].length = max(l.runs[last].length, r.length)
		} else {
			l.runs = append(l.runs, r)
		}
	}
}

func (l *RunList[S]) clone() *RunList[S] { return &RunList[S]{slices.Clone(l.runs), l.empty} }
