package segment

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestBytesAheadCountsOnlyUnreadRecords(t *testing.T) {
	const messages = 12
	n := newNode(t, stream.Retention{SegmentBytes: 4 << 10})
	n.apply(1, 1000, 1)
	recordBytes := int64(n.logs[1].View().Tail.RecordsEnd - headBytes)
	n.apply(messages-1, 1000, 1)
	r := n.reader(1, stream.Position{})
	for offset := range uint64(messages) {
		expect(t, r, 1, offset, offset+1)
		if got, want := r.BytesAhead(n.logs[1].View()), int64(messages-1-offset)*recordBytes; got != want {
			t.Errorf("%d bytes follow offset %d, want %d", got, offset, want)
		}
	}
}

func TestNobodyWaitsForWhatHasAlreadyHappened(t *testing.T) {
	for name, event := range map[string]func(*node){
		"an append":           func(n *node) { n.apply(1, 10, 1) },
		"a deletion":          func(n *node) { n.remove(1) },
		"the node's shutdown": func(n *node) { n.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				n := newNode(t, stream.Retention{})
				n.apply(1, 10, 1)
				r := n.reader(1, stream.Position{Offset: 1})
				expectEnd(t, r)
				event(n)
				_ = n.flush() // The writer wakes readers that are already waiting.
				if n.Grown(1, 1) != nil {
					t.Error("Grown() returns a channel to wait for")
				}
				check(t, r.Wait(t.Context()))
			})
		})
	}
}
