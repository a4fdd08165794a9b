package route

import "strconv"

// HashBindingsMax is the maximum number of bindings of a hash exchange, which the state machine
// enforces. Routing through a consistent hash exchange visits every destination, and so does
// removing a binding from a modulus hash exchange.
const HashBindingsMax = 4096

// Hashes reports whether exchanges of this kind route each message to one destination, which they
// choose by hashing the key that is passed to Match.
func (k Kind) Hashes() bool { return k == ConsistentHash || k == ModulusHash }

// NewHash returns an empty Matcher for a kind that hashes. Bind calls name, which must return a
// different text for each destination. Names decide the mapping because, unlike serial numbers,
// they are the same in another cluster that has imported the definitions.
func NewHash(kind Kind, name func(Dest) string) Matcher {
	if kind == ConsistentHash {
		return &consistentHash{name: name}
	}
	return &modulusHash{name: name}
}

// Weight returns the weight in the key of a binding to a consistent hash exchange. ok is false
// unless the key is a positive decimal integer.
func Weight(key string) (weight uint64, ok bool) {
	n, err := strconv.ParseInt(key, 10, 64)
	if err != nil || n < 1 {
		return 0, false
	}
	return uint64(n), true
}

// hashBytesPerStep is the number of bytes that hashText reads in one step of work.
const hashBytesPerStep = 8

// hashText is 64-bit FNV-1a, followed by mix because the low bits of FNV are poorly distributed.
// Changing it would change how the log is applied.
func hashText(text string) uint64 {
	h := uint64(0xcbf29ce484222325)
	for i := range len(text) {
		h = (h ^ uint64(text[i])) * 0x100000001b3
	}
	return mix(h)
}

// mix is the finalizer of SplitMix64. Every bit of its result depends on every bit of x.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
