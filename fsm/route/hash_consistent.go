package route

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
)

// consistentHash implements x-consistent-hash with weighted rendezvous hashing. For each key, every
// destination draws a number u between 0 and 1 from the hashes of the key and of its own name. The
// destination with the lowest -log(u)/weight wins, which it does with a probability proportional to
// its weight. A draw does not depend on the other destinations, so adding a destination only moves
// keys to it, and removing one only moves its own keys.
//
// As in RabbitMQ, only the oldest binding to a destination sets its weight. Match takes time
// proportional to the number of destinations, whatever their weights.
type consistentHash struct {
	bindings
	name    func(Dest) string
	members []member // in no particular order
	byDest  shrinkingMap[Dest, *memberBindings]
}

// member holds what Match needs to know about a destination.
type member struct {
	seed, weight uint64
	dest         Dest
}

type memberBindings struct {
	index    int       // in members
	bindings []binding // oldest first
}

// logSteps is the work of one negativeLog2. The number of calls in Match grows with the logarithm
// of the number of destinations.
const logSteps = 15

func (m *consistentHash) Bind(key string, args content.Table, dest Dest) bool {
	b := newBinding(key, args, dest)
	if !m.add(b) {
		return false
	}
	if known := m.byDest.m[dest]; known != nil {
		known.bindings = append(known.bindings, b)
		return true
	}
	m.byDest.put(dest, &memberBindings{index: len(m.members), bindings: []binding{b}})
	m.members = append(m.members, member{seed: hashText(m.name(dest)), weight: b.weight(), dest: dest})
	return true
}

// weight returns the weight of a binding. Only a corrupt snapshot can hold an invalid one.
func (b binding) weight() uint64 {
	weight, _ := Weight(b.key)
	return max(weight, 1)
}

func (m *consistentHash) Unbind(key string, args content.Table, dest Dest) bool {
	b := newBinding(key, args, dest)
	if !m.remove(b) {
		return false
	}
	known := m.byDest.m[dest]
	if end := len(known.bindings) - 1; end > 0 {
		for known.bindings[end] != b { // deleting an exchange removes the newest binding first
			end--
		}
		known.bindings = shrunk(slices.Delete(known.bindings, end, end+1))
		m.members[known.index].weight = known.bindings[0].weight()
		return true
	}
	last := m.members[len(m.members)-1]
	m.members[known.index], m.byDest.m[last.dest].index = last, known.index
	m.members = shrunk(m.members[:len(m.members)-1])
	m.byDest.delete(dest)
	return true
}

func (m *consistentHash) Match(key string, _ func() content.Table, out []Dest) ([]Dest, int) {
	if len(m.members) == 0 {
		return out[:0], 0
	}
	hash := mix(hashText(key)) // mixed again, so that a key never cancels the seed of an equal name
	best := m.members[0].draw(hash)
	for i := 1; i < len(m.members); i++ {
		d := m.members[i].draw(hash)
		if d.u < best.u && d.weight <= best.weight {
			continue // the common case, in which beats would also return false
		}
		if d.beats(&best) {
			best = d
		}
	}
	return append(out[:0], best.dest), 1 + len(key)/hashBytesPerStep + len(m.members) + logSteps*bits.Len(uint(len(m.members)))
}

// draw is the result of one destination for one key.
type draw struct {
	*member
	u   uint64 // a fraction of 2⁶⁴
	log uint64 // negativeLog2(u), or 0 if it has not been needed yet
}

func (m *member) draw(keyHash uint64) draw { return draw{member: m, u: mix(keyHash ^ m.seed)} }

// beats reports whether d wins against other. Draws are totally ordered by log/weight, then by
// descending u, then by destination, so the order of the members does not matter. The shortcuts
// avoid most logarithms and give the same result.
func (d *draw) beats(other *draw) bool {
	if d.weight != other.weight {
		if other.log == 0 {
			other.log = negativeLog2(other.u)
		}
		if compareRatios(negativeLog2Min(d.u), d.weight, other.log, other.weight) > 0 {
			return false
		}
		d.log = negativeLog2(d.u)
		if order := compareRatios(d.log, d.weight, other.log, other.weight); order != 0 {
			return order < 0
		}
	}
	return d.u > other.u || d.u == other.u && d.dest < other.dest
}

// compareRatios compares a/b with c/d exactly.
func compareRatios(a, b, c, d uint64) int {
	leftHigh, leftLow := bits.Mul64(a, d)
	rightHigh, rightLow := bits.Mul64(c, b)
	if leftHigh != rightHigh {
		return cmp.Compare(leftHigh, rightHigh)
	}
	return cmp.Compare(leftLow, rightLow)
}

// logFractionBits is the number of binary places in the results of negativeLog2.
const logFractionBits = 32

// negativeLog2 returns -log₂(u/2⁶⁴) in fixed point, rounded up. The result is positive and does not
// increase with u. Each squaring of the mantissa yields one binary place of its logarithm.
func negativeLog2(u uint64) uint64 {
	u |= 1
	zeros := bits.LeadingZeros64(u)
	mantissa, fraction := u<<zeros, uint64(0) // the mantissa is in [1, 2), with 63 binary places
	for range logFractionBits {
		square, _ := bits.Mul64(mantissa, mantissa)
		bit := square >> 63 // set if the square is at least 2
		mantissa, fraction = square<<(1-bit), fraction<<1|bit
	}
	return uint64(zeros+1)<<logFractionBits - fraction
}

// negativeLog2Min is a cheap lower bound of negativeLog2, from -log₂(x) ≥ (1-x)/ln 2 > 1.4375(1-x).
func negativeLog2Min(u uint64) uint64 { return (^u >> (64 - logFractionBits)) * 23 / 16 }
