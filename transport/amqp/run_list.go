package amqp

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// runList maps keys, which are added in ascending order and removed in any order, to values and
// their source. Up to 64 consecutive keys with consecutive values share one run, so a full prefetch
// of 65,535 messages usually takes 40 KiB.
type runList struct {
	runs  []run // ascending; the first and the last are not empty
	empty int   // runs without keys
}

// run holds the keys from first on. Key first+i maps to value+i, and is present if bit i is set.
type run struct {
	first, value uint64
	present      uint64
	length       uint64 // keys that were ever added
	source       *streamCursor
}

const runLengthMax = 64

func (r run) count() int        { return bits.OnesCount64(r.present) }
func (r run) lastValue() uint64 { return r.value + uint64(bits.Len64(r.present)) - 1 }

// values iterates over the values of the keys that are present.
func (r run) values() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for rest := r.present; rest != 0 && yield(r.value+uint64(bits.TrailingZeros64(rest))); rest &= rest - 1 {
		}
	}
}

// add adds a key that is higher than all earlier ones.
func (l *runList) add(key, value uint64, source *streamCursor) {
	if len(l.runs) > 0 {
		r := &l.runs[len(l.runs)-1]
		if r.length < runLengthMax && r.source == source && key == r.first+r.length && value == r.value+r.length {
			r.present |= 1 << r.length
			r.length++
			return
		}
	}
	l.runs = append(l.runs, run{first: key, value: value, present: 1, length: 1, source: source})
}

// lowest returns the lowest key, or otherwise if the list is empty.
func (l *runList) lowest(otherwise uint64) uint64 {
	if len(l.runs) == 0 {
		return otherwise
	}
	return l.runs[0].first + uint64(bits.TrailingZeros64(l.runs[0].present))
}

// find returns the run that holds a key, or nil.
func (l *runList) find(key uint64) *run {
	i := 0
	if len(l.runs) > 1 && l.runs[1].first <= key { // Most clients ack in order.
		i = sort.Search(len(l.runs), func(i int) bool { return l.runs[i].first > key }) - 1
	}
	if len(l.runs) == 0 || key < l.runs[i].first || l.runs[i].present>>(key-l.runs[i].first)&1 == 0 {
		return nil
	}
	return &l.runs[i]
}

// take removes a key, and returns a run that holds only that key. The run is empty if the key is
// not present.
func (l *runList) take(key uint64) run {
	r := l.find(key)
	if r == nil {
		return run{}
	}
	return l.takeFrom(r, 1<<(key-r.first))
}

// takeUpTo removes all keys up to last, and appends the runs that hold them to taken.
func (l *runList) takeUpTo(last uint64, taken []run) []run {
	for len(l.runs) > 0 && l.lowest(0) <= last {
		r := &l.runs[0]
		taken = append(taken, l.takeFrom(r, 2<<min(last-r.first, runLengthMax-1)-1))
	}
	return taken
}

func (l *runList) takeFrom(r *run, mask uint64) run {
	taken := *r
	taken.present &= mask
	if r.present &^= mask; r.present == 0 {
		r.source = nil
		l.empty++
		l.dropEmpty()
	}
	return taken
}

// dropEmpty removes the empty runs at both ends. It removes the others once they are the majority.
func (l *runList) dropEmpty() {
	if l.empty == len(l.runs) {
		*l = runList{}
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

func (l *runList) compact() {
	l.runs, l.empty = slices.DeleteFunc(l.runs, func(r run) bool { return r.present == 0 }), 0
}

// restore puts back runs that were taken from the list.
func (l *runList) restore(taken []run) {
	l.compact()
	all := append(l.runs, taken...)
	slices.SortFunc(all, func(a, b run) int { return cmp.Compare(a.first, b.first) })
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

func (l *runList) clone() *runList { return &runList{slices.Clone(l.runs), l.empty} }
