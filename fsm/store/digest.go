package store

import (
	"encoding/binary"
	"math/bits"
)

// Digest is a 128-bit hash of a set. It is the sum of the hashes of the elements, so their order
// does not matter. It detects accidental differences, and is not cryptographically secure.
type Digest struct{ Hi, Lo uint64 }

// Add adds an element's hash. Add and Sub commute.
func (d *Digest) Add(o Digest) {
	var carry uint64
	d.Lo, carry = bits.Add64(d.Lo, o.Lo, 0)
	d.Hi, _ = bits.Add64(d.Hi, o.Hi, carry)
}

// Sub removes an element's hash.
func (d *Digest) Sub(o Digest) {
	var borrow uint64
	d.Lo, borrow = bits.Sub64(d.Lo, o.Lo, 0)
	d.Hi, _ = bits.Sub64(d.Hi, o.Hi, borrow)
}

// The mixing constants are fractional digits of e, made odd. Replicas compare digests, so changing
// them requires a new feature level.
const (
	mix0 = 0xb7e151628aed2a6b
	mix1 = 0xbf7158809cf4f3c7
	mix2 = 0x62e7160f38b4da57
	mix3 = 0xa784d9045190cfef
	mix4 = 0x324e7738926cfbe5
	mix5 = 0xf4bf8d8d8c31d763
	mix6 = 0xda06c80abb1185eb
	mix7 = 0x4f7c7b5757f59585
)

// Each kind of element hashes a different constant, so that equal fields of two kinds have
// different hashes.
const (
	kindEntry = 1
	kindHold  = 2
	kindDelay = 3

	kindIndex    = 4
	kindKey      = 5
	kindEntryKey = 6

	kindReceipt = 7
	kindLink    = 8
	kindNote    = 9
)

// mixWords hashes eight words by multiplying them in pairs to 128 bits. The XOR with constants
// keeps small values from becoming a factor of zero.
func mixWords(a, b, c, d, e, f, g, h uint64) Digest {
	h0, l0 := bits.Mul64(a^mix0, b^mix1)
	h1, l1 := bits.Mul64(c^mix2, d^mix3)
	h2, l2 := bits.Mul64(e^mix4, f^mix5)
	h3, l3 := bits.Mul64(g^mix6, h^mix7)
	h4, l4 := bits.Mul64(l0^h1^mix2, l2^h3^mix4)
	h5, l5 := bits.Mul64(l1^h2^mix5, l3^h0^mix7)
	return Digest{Hi: h4 ^ l5, Lo: l4 ^ h5}
}

// entryDigest hashes an entry (a message in a queue), without its Hold or Delay. The hashed fields
// also determine the order of the queue.
func entryDigest(queue uint64, r *entryRecord, m *messageRecord) Digest {
	flags := uint64(kindEntry) << 32
	if r.redelivered {
		flags |= 1
	}
	return mixWords(queue, r.index,
		uint64(r.ordinal)<<32|uint64(r.deliveries),
		uint64(r.failures)<<32|uint64(r.priority),
		flags|uint64(r.lost)<<24|uint64(m.exchangeBytes)<<16|uint64(m.keyBytes)<<8,
		uint64(m.crc)<<32|uint64(m.bodyBytes),
		uint64(m.propertiesBytes),
		uint64(r.expires))
}

// holdDigest hashes the delivery of an unacked entry together with the entry's identity.
func holdDigest(queue uint64, r *entryRecord, h *Hold) Digest {
	return mixWords(queue, r.index,
		uint64(r.ordinal)<<32|kindHold,
		h.Channel, h.Consumer, h.Tag, h.Delivery, uint64(h.SinceMillis))
}

// delayDigest hashes a delay together with the identity of its entry.
func delayDigest(queue uint64, r *entryRecord, d *Delay) Digest {
	return mixWords(queue, r.index, uint64(r.ordinal)<<32|kindDelay, uint64(d.DueMillis), d.Delivery, uint64(d.AloneMillis), uint64(d.Postponed), 0)
}

// receiptDigest hashes a receipt together with the identity of its entry.
func receiptDigest(queue uint64, r *entryRecord, rc *Receipt) Digest {
	d := mixWords(queue, r.index, uint64(r.ordinal)<<32|uint64(rc.attemptByte())<<8|kindReceipt,
		rc.Delivery, uint64(rc.UntilMillis), uint64(rc.ReceivedMillis), uint64(rc.FirstMillis), uint64(rc.SentMillis))
	return mixWords(d.Hi, rc.Attempt, d.Lo, rc.Origin.Index, uint64(rc.Origin.Ordinal)<<32|uint64(rc.Earlier), 0, 0, 0)
}

// linkDigest hashes a link together with the identity of its entry.
func linkDigest(queue uint64, r *entryRecord, l Link) Digest {
	return mixWords(queue, r.index, uint64(r.ordinal)<<32|kindLink, uint64(l), 0, 0, 0, 0)
}

// noteDigest hashes a note together with the identity of its entry.
func noteDigest(queue uint64, r *entryRecord, note Note, value int64) Digest {
	return mixWords(queue, r.index, uint64(r.ordinal)<<32|kindNote, uint64(value), uint64(note), 0, 0, 0)
}

// headerDigest hashes a KeyIndex without its keys.
func (h *indexHeader) headerDigest() Digest {
	return mixWords(h.serial, h.clock, uint64(h.flags())<<32|kindIndex, 0, h.refiled.high(), h.refiled.low(), 0, 0)
}

// keyDigest hashes the replicated fields of a key of the index with the given serial.
func keyDigest(index uint64, key *keyRecord) Digest {
	return mixWords(index, key.turn,
		uint64(key.asked)<<48|uint64(key.weight)<<32|kindKey, uint64(key.deliverable),
		key.id.high(), key.id.low(), uint64(key.bucket), uint64(key.wakeMillis))
}

// entryKeyDigest hashes the name of an entry's key together with the entry's identity.
func entryKeyDigest(queue uint64, r *entryRecord, index uint64, id *KeyID) Digest {
	return mixWords(queue, r.index, uint64(r.ordinal)<<32|kindEntryKey, index, id.high(), id.low(), 0, 0)
}

// Sum hashes b. It uses no per-process seed, so the result is the same on every replica.
func Sum(b []byte) Digest {
	hi, lo := uint64(mix0)^uint64(len(b)), uint64(mix1)
	for ; len(b) >= 16; b = b[16:] {
		hi, lo = mixBlock(hi, lo, binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]))
	}
	if len(b) > 0 {
		var tail [16]byte
		copy(tail[:], b)
		hi, lo = mixBlock(hi, lo, binary.LittleEndian.Uint64(tail[:]), binary.LittleEndian.Uint64(tail[8:]))
	}
	hi, lo = mixBlock(hi, lo, mix4, mix5)
	hi, lo = mixBlock(hi, lo, mix6, mix7)
	return Digest{Hi: hi, Lo: lo}
}

// mixBlock mixes the words a and b into the state. It combines the product with the old state and
// the words, so that no input can erase the earlier state.
func mixBlock(hi, lo, a, b uint64) (uint64, uint64) {
	h, l := bits.Mul64(a^lo^mix2, b^bits.RotateLeft64(hi, 29)^mix3)
	return (lo ^ h) + a, (bits.RotateLeft64(hi, 32) ^ l) + b
}
