package fsm

import (
	"cmp"
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// A FIFO queue or topic deduplicates with an idWindow, as if it had x-message-deduplication. It
// differs in three ways. An ID may be unique only within its message group. The window keeps the
// Receipt of each message, so that a sender who repeats a request gets the same answer. A purge
// makes the queue forget its IDs.

// inGroup returns the form of an ID that is unique to a message group.
func (id dedupID) inGroup(group []byte) dedupID { return hashID(append(id[:], group...)) }

// scopedID returns the ID under which the queue knows a message.
func (q *queue) scopedID(id dedupID, properties []byte) dedupID {
	if !q.attributes.FIFO || !q.attributes.GroupScope {
		return id
	}
	group := arguments.KeySource{Kind: arguments.KeyHeader, Header: HeaderGroup}
	return id.inGroup(keyText(group, nil, properties))
}

// receiptOf returns the receipt of the original of a duplicate. It returns the duplicate's own
// receipt if the window, which may be nil, keeps none.
func (s *State) receiptOf(w *idWindow, id dedupID, own Receipt) Receipt {
	if w == nil || !w.KeepsReceipts || s.diverged { // A diverged state finds no duplicate IDs.
		return own
	}
	original := w.receipts[w.indexOf(&s.env, id)]
	original.MessageID = cmp.Or(original.MessageID, own.MessageID)
	return original
}

// forgetIDs empties the window of a FIFO queue.
func (s *State) forgetIDs(q *queue) {
	if q.attributes.FIFO && len(q.ids.order) > 0 {
		s.closeWindow(q.ids)
		q.ids = s.openWindow(q.vhost, q.serial, q.args.Deduplication)
	}
}

func (r *Receipt) encode(dst []byte) []byte {
	return record.PutUint(record.PutUint(append(dst, r.MessageID[:]...), r.Sequence.Index), uint64(r.Sequence.Ordinal))
}

func (r *restorer) receipt() (receipt Receipt) {
	r.Fixed(receipt.MessageID[:])
	receipt.Sequence.Index, receipt.Sequence.Ordinal = r.Uint(math.MaxUint64), uint32(r.Uint(math.MaxUint32))
	return receipt
}
