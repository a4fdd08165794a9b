package stream

import (
	"hash/crc32"
	"slices"
	"strings"
	"testing"
)

// stagedLog returns a log with three sealed segments of two messages each, and a tail with one. A
// staging segment is ready to replace the first two segments, and keeps only offset 2.
func stagedLog(t *testing.T) (*transactionLog, Rewritten) {
	t.Helper()
	l := newTransactionLog()
	for offset := range int64(7) {
		l.Append(&l.writer, &Message{Body: []byte("value")}, 10+offset, Retention{})
		if offset%2 == 1 {
			l.Seal(&l.writer)
		}
	}
	l.BeginPass(6, 20, 0)
	l.BeginStaging(&l.writer, 0, 9)
	w := NewRewriter(l.view.At(0))
	if err := w.Add(&Record{Offset: 2, TimeMillis: 12, Message: Message{Body: []byte("value")}}, 1); err != nil {
		t.Fatal(err)
	}
	done := w.Finish(l.view.Sealed[:2])
	l.Stage(&l.writer, w.Take())
	return l, done
}

// wantError checks that err has a text, or is nil if the text is empty.
func wantError(t *testing.T, name string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got the error %v, want %q", name, err, text)
	}
}

func TestSwapReplacesItsSources(t *testing.T) {
	l, done := stagedLog(t)
	before, staging := l.view, l.view.Compaction.Staging.SegmentID
	if files := slices.Collect(before.Files()); len(files) != 5 || files[4].SegmentID != staging || !before.HasFile(staging) {
		t.Errorf("before the swap, the files are %v, want four segments and the staging segment", files)
	}
	wantError(t, "CheckSwap", before.CheckSwap(done), "")
	l.Swap(done)
	wantError(t, "Check", l.Check(), "")

	v := l.View()
	if v.Messages() != 4 || v.Len() != 3 || v.SwappedGeneration() != 9 {
		t.Errorf("got %d messages in %d segments at generation %d, want 4, 3 and 9", v.Messages(), v.Len(), v.SwappedGeneration())
	}
	for id, want := range map[SegmentID]bool{staging: true, {7, 0, 0}: false, {7, 2, 0}: false, {7, 4, 0}: true, {7, 0, 8}: false, {}: false} {
		if v.HasFile(id) != want {
			t.Errorf("HasFile(%v) = %t", id, !want)
		}
	}
	if before.Len() != 4 || before.At(0).Generation != 0 {
		t.Error("the swap has changed an earlier view")
	}
	file := l.files[staging]
	if crc32.Checksum(file, castagnoli) != v.At(0).CRC {
		t.Error("the new segment does not match its checksum")
	}
	records := recordsOf(t, file, v.At(0))
	if len(records) != 3 || records[0].Compacted != 2 || records[1].Offset != 2 || records[2].Compacted != 1 {
		t.Errorf("the new segment has %+v, want offset 2 between two gaps", records)
	}
}

func TestCheckSwapRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Rewritten)
		want   string
	}{
		"another size":        {func(r *Rewritten) { r.Bytes++ }, "staging segment has other content"},
		"another checksum":    {func(r *Rewritten) { r.CRC++ }, "staging segment has other content"},
		"no source":           {func(r *Rewritten) { r.Next = 0 }, "cannot replace"},
		"half a segment":      {func(r *Rewritten) { r.Next = 3 }, "cannot replace"},
		"the tail":            {func(r *Rewritten) { r.Next = 7 }, "cannot replace"},
		"other sources":       {func(r *Rewritten) { r.Next = 6 }, "sources have other content"},
		"additional messages": {func(r *Rewritten) { r.Messages = 5 }, "more messages"},
		"half an index entry": {func(r *Rewritten) { r.RecordsEnd-- }, "invalid length"},
		"no index":            {func(r *Rewritten) { r.RecordsEnd = r.Bytes - crcBytes }, "invalid length"},
	} {
		l, done := stagedLog(t)
		c.change(&done)
		wantError(t, name, l.view.CheckSwap(done), c.want)
	}
}

func TestRetentionDropsStagingWithItsSource(t *testing.T) {
	l, _ := stagedLog(t)
	l.DeleteBefore(1)
	if !l.view.Compaction.HasStaging() {
		t.Error("the staging segment is gone although its first source is not")
	}
	l.DeleteBefore(2)
	if l.view.Compaction.HasStaging() {
		t.Error("the staging segment has outlived its first source")
	}
}

func TestCheckRefusesInvalidCompaction(t *testing.T) {
	marks := func(list ...TombstoneMark) func(*View, *Compaction) {
		return func(_ *View, c *Compaction) { c.Cleaned, c.Tombstones = 4, list }
	}
	for name, c := range map[string]struct {
		change func(*View, *Compaction)
		want   string
	}{
		"a later generation":   {func(v *View, _ *Compaction) { v.Sealed[2].Generation = 1 }, "invalid generation"},
		"a rewritten tail":     {func(v *View, c *Compaction) { v.Tail.Generation, c.Swapped = 1, 1 }, "invalid generation"},
		"cleaned too far":      {func(_ *View, c *Compaction) { c.Cleaned = 8 }, "beyond the end"},
		"ends too far":         {func(_ *View, c *Compaction) { c.Pass.End = 8 }, "beyond the end"},
		"has come too far":     {func(_ *View, c *Compaction) { c.Pass.At = 8 }, "beyond the end"},
		"ends too early":       {func(_ *View, c *Compaction) { c.Cleaned = 7 }, "does not follow"},
		"uncleaned tombstones": {func(_ *View, c *Compaction) { c.Pass.TombstonesBefore = 1 }, "does not follow"},
		"staging without pass": {func(_ *View, c *Compaction) { c.Pass = Pass{} }, "does not fit"},
		"staging in a segment": {func(_ *View, c *Compaction) { c.Staging.First = 1 }, "does not fit"},
		"staging at the tail":  {func(_ *View, c *Compaction) { c.Staging.First = 6 }, "does not fit"},
		"a used generation":    {func(_ *View, c *Compaction) { c.Swapped = 9 }, "does not fit"},
		"valid marks":          {marks(TombstoneMark{2, 5}, TombstoneMark{4, 5}), ""},
		"a repeated mark":      {marks(TombstoneMark{2, 5}, TombstoneMark{2, 6}), "out of order"},
		"an uncleaned mark":    {marks(TombstoneMark{5, 5}), "out of order"},
		"an earlier mark":      {marks(TombstoneMark{2, 5}, TombstoneMark{4, 4}), "out of order"},
	} {
		l, _ := stagedLog(t)
		c.change(&l.view, l.view.Compaction)
		wantError(t, name, l.Check(), c.want)
	}
}

func TestRewriterRefusesDisorder(t *testing.T) {
	w := NewRewriter(Segment{SegmentID: SegmentID{First: 5}, FirstMillis: 10})
	wantError(t, "an earlier offset", w.Add(&Record{Offset: 4, TimeMillis: 10}, 1), "out of order")
	wantError(t, "an earlier time", w.Add(&Record{Offset: 5, TimeMillis: 9}, 1), "out of order")
	w.sizeBytes = RewrittenBytesMax
	wantError(t, "a full file", w.Add(&Record{Offset: 5, TimeMillis: 10}, 1), "too large")
}
