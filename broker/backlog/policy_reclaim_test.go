package backlog

import (
	"testing"
	"time"
)

func TestWhenSegmentsAreReclaimed(t *testing.T) {
	for name, c := range map[string]struct {
		Reclaim
		dueAfter time.Duration
	}{
		"much space":                       {Reclaim{HeldBytes: 64 << 20}, cleanupInterval},
		"one byte":                         {Reclaim{HeldBytes: 1}, reclaimInterval},
		"one byte under a disk alarm":      {Reclaim{HeldBytes: 1, SnapshotBytes: 1 << 30, Urgent: true}, cleanupInterval},
		"less than the snapshot writes":    {Reclaim{HeldBytes: 64 << 20, SnapshotBytes: 80 << 20}, 11 * reclaimInterval},
		"less than linking the rest costs": {Reclaim{HeldBytes: 16 << 20, Links: 10_000}, 5 * reclaimInterval},
	} {
		if before, at := c.Due(c.dueAfter-1), c.Due(c.dueAfter); before || !at {
			t.Errorf("%s: Due is %v just before %v and %v then, want false and true", name, before, c.dueAfter, at)
		}
	}
	if (Reclaim{}).Due(time.Hour) {
		t.Error("a snapshot is due although it would free nothing")
	}
}
