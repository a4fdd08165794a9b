package stream

import "testing"

// A busy topic has many more passes within the retention than it can have marks.
func TestTombstonesExpireNeitherEarlyNorMuchLater(t *testing.T) {
	const retentionMillis = 1000
	var c Compaction
	var expired uint64
	for now := int64(1); now < 10*retentionMillis; now++ { // The pass at each time cleans one offset.
		expired = max(expired, c.ExpiredBefore(now-retentionMillis))
		if due := max(now-retentionMillis, 0); int64(expired) > due || int64(expired) < due-retentionMillis/4 {
			t.Fatalf("at %d, the tombstones before %d have expired, want about %d", now, expired, due)
		}
		c.Cleaned = uint64(now)
		c.Tombstones = withMark(marksAfter(c.Tombstones, expired), TombstoneMark{Before: c.Cleaned, CleanedMillis: now})
		if err := c.checkMarks(); err != nil || len(c.Tombstones) > TombstoneMarksMax {
			t.Fatalf("at %d, the marks are %v (%v)", now, c.Tombstones, err)
		}
	}
}
