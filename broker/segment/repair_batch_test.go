package segment

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

func TestBatchesAreRepairedFromDifferentNodes(t *testing.T) {
	a, b := newNode(t, stream.Retention{}), newNode(t, stream.Retention{})
	a.peers = []*node{b}
	for _, n := range []*node{a, b} {
		for range 3 {
			n.applyBatch(5, 50)
		}
	}
	flipBit(t, a.path(1, 0), headBytes+50)
	flipBit(t, b.path(1, 0), b.logs[1].View().Tail.RecordsEnd-1)
	record, _, err := a.reader(1, stream.Position{Offset: 3}).TryNext(t.Context())
	check(t, err)
	if record.Offset != 3 {
		t.Errorf("got offset %d, want 3", record.Offset)
	}
	a.expectFiles()
}

func TestDeletedMessagesAreSkippedButTheirSegmentStays(t *testing.T) {
	n := newNode(t, stream.Retention{SegmentBytes: 4 << 10})
	n.apply(12, 1000, 1)
	n.logs[1].DeleteBefore(5)
	n.Publish(*n.logs[1].View())
	n.expectAll(1)
	n.expectFiles()
	n.restore(n.snapshot())
	n.expectAll(1)
}
