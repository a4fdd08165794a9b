package outbox

import "crypto/rand"

// windowNumbers is how far below a producer's highest number the broker still recognizes one.
const windowNumbers = 4096

// numbering hands out the sequence numbers of a relay. The zero value is ready for use.
type numbering struct {
	producer string
	last     int64
	// unsettled is the lowest number of the producer that may still be in the table, or 0. It never
	// rises, because this relay does not learn when another one deletes the row.
	unsettled int64
}

// take reserves count numbers, which follow last. They are unsettled until settle is called.
func (n *numbering) take(count int) (producer string, last int64) {
	wouldLeaveBehind := n.unsettled != 0 && n.last+int64(count)-n.unsettled >= windowNumbers
	if n.producer == "" || wouldLeaveBehind {
		*n = numbering{producer: rand.Text()}
	}
	last = n.last
	n.last += int64(count)
	if n.unsettled == 0 {
		n.unsettled = last + 1
	}
	return n.producer, last
}

// settle records that none of the numbers of the latest call of take, which returned last, is still
// in the table.
func (n *numbering) settle(last int64) {
	if n.unsettled == last+1 {
		n.unsettled = 0
	}
}
