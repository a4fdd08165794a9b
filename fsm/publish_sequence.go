package fsm

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// A producer that numbers its messages may send any of them again, on any connection and to any
// node, until it is confirmed. The message is enqueued only once. For each producer, the state
// records which sequence numbers of its newest epoch have been applied. A new number is recorded in
// the same step that enqueues the message.
//
// An epoch identifies one instance of a producer. The first accepted message of a newer epoch
// fences the older epochs. Messages from a predecessor that is still running are then refused, and
// the numbers start again.

// SequenceWindow is how far out of order a producer's sequence numbers may arrive. The state does
// not record whether a number that far below the highest one was applied.
const SequenceWindow = 4096

// Sequence identifies a producer's message by the headers x-producer-id, x-producer-epoch and
// x-producer-seq. The zero value means that the message has no sequence.
type Sequence struct {
	Producer []byte // 1 to 255 bytes; points into the headers
	Epoch    uint64 // 0 if the header is absent
	Number   uint64 // starts at 1
}

// SequenceOf parses the sequence of a message that has at least one of the sequence headers (see
// content.Summary.Sequence). headers is the validated, encoded table. If the headers are invalid,
// fault describes the problem.
func SequenceOf(headers []byte) (seq Sequence, fault string) {
	id, epoch, number := content.FindSequence(headers)
	text, _ := id.Text()
	if len(text) == 0 || len(text) > command.ShortStringBytesMax {
		return Sequence{}, fmt.Sprintf("%s must be a string of 1 to %d bytes", content.HeaderProducerID, command.ShortStringBytesMax)
	}
	n, ok := number.Integer()
	if !ok || n < 1 {
		return Sequence{}, content.HeaderProducerSeq + " must be a positive integer"
	}
	e, ok := epoch.Integer()
	if epoch.Exists() && (!ok || e < 0) {
		return Sequence{}, content.HeaderProducerEpoch + " must be a non-negative integer"
	}
	return Sequence{Producer: text, Epoch: uint64(e), Number: uint64(n)}, ""
}

// sequenceStatus is the result of looking up a sequence in a producer's window.
type sequenceStatus uint8

const (
	sequenceNew     sequenceStatus = iota // not applied yet
	sequenceApplied                       // a duplicate
	sequenceTooOld                        // below the window
	sequenceFenced                        // from an older epoch
)

// sequenceWindow records which sequence numbers of a producer's newest epoch have been applied. It
// is a sliding bitmap:
//
//	1 ... all applied, or below the window ... | words: one bit per number | last
//	                                             ^ 64*first + 1
type sequenceWindow struct {
	epoch uint64
	last  uint64   // highest applied number, or 0
	first uint64   // index of words[0] in the full bitmap; earlier words are not needed
	words []uint64 // up to the word of last; empty if that word is full
}

const wordBits = 64

// status looks up a sequence.
func (w *sequenceWindow) status(seq *Sequence) sequenceStatus {
	switch {
	case seq.Epoch < w.epoch:
		return sequenceFenced
	case seq.Epoch > w.epoch || seq.Number > w.last:
		return sequenceNew
	case w.last-seq.Number >= SequenceWindow:
		return sequenceTooOld
	}
	word, bit := (seq.Number-1)/wordBits, (seq.Number-1)%wordBits
	if word < w.first || w.words[word-w.first]>>bit&1 != 0 {
		return sequenceApplied
	}
	return sequenceNew
}

// record adds a sequence whose status is sequenceNew.
func (w *sequenceWindow) record(seq *Sequence) {
	if seq.Epoch > w.epoch {
		*w = sequenceWindow{epoch: seq.Epoch, words: w.words[:0]}
	}
	w.last = max(w.last, seq.Number)
	// Slide the window first, or a number far ahead would allocate all words up to it.
	w.dropBefore(w.oldestWord())
	word, bit := (seq.Number-1)/wordBits, (seq.Number-1)%wordBits
	for w.first+uint64(len(w.words)) <= word {
		w.words = append(w.words, 0)
	}
	w.words[word-w.first] |= 1 << bit
	complete := 0
	for complete < len(w.words) && w.words[complete] == 1<<wordBits-1 {
		complete++
	}
	w.dropBefore(w.first + uint64(complete))
}

// oldestWord returns the index of the first word that overlaps the window.
func (w *sequenceWindow) oldestWord() uint64 {
	if w.last <= SequenceWindow {
		return 0
	}
	return (w.last - SequenceWindow) / wordBits
}

func (w *sequenceWindow) dropBefore(word uint64) {
	if word <= w.first {
		return
	}
	gone := min(word-w.first, uint64(len(w.words)))
	w.words = slices.Delete(w.words, 0, int(gone))
	w.first = word
}

// valid reports whether record could have produced this state.
func (w *sequenceWindow) valid() bool {
	if w.last == 0 || w.first < w.oldestWord() {
		return false
	}
	end := (w.last-1)/wordBits + 1 // number of words up to and including that of last
	if len(w.words) == 0 {
		return w.first == end && w.last%wordBits == 0
	}
	top := w.words[len(w.words)-1]
	return w.first+uint64(len(w.words)) == end && w.words[0] != 1<<wordBits-1 && top>>((w.last-1)%wordBits) == 1
}

// withoutSequence returns the properties of a message without its sequence headers. A client that
// republishes a consumed message with all its headers is sending a new message, and must not be
// mistaken for the original producer. The result is valid until the next call.
func (r *router) withoutSequence(properties []byte) []byte {
	r.stripped = content.AppendWithoutSequence(r.stripped[:0], properties)
	return r.stripped
}
