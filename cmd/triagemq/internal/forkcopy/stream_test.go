package forkcopy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// testPartition is a partition with its segment files. The body of each message is "m" and its
// offset. The offsets 0 and 1 are appended at the times 10 and 20, and fill the first segment. The
// second has 2 at 30, a batch of 3 and 4 at 40, and 5 at 50.
type testPartition struct {
	t     *testing.T
	dir   string
	log   stream.Log
	files map[stream.SegmentID][]byte
}

func newTestPartition(t *testing.T) *testPartition {
	p := &testPartition{t: t, dir: t.TempDir(), log: stream.NewLog(7), files: map[stream.SegmentID][]byte{}}
	w := &stream.Writer{Sink: p}
	// A segment has at least 4 KiB.
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: "padding", Value: make([]byte, 3000)}}}
	add := func(body string, millis int64, r stream.Retention) {
		p.log.Append(w, &stream.Message{Properties: properties.Append(nil), Body: []byte(body)}, millis, r)
	}
	add("m0", 10, stream.Retention{})
	add("m1", 20, stream.Retention{SegmentBytes: 4096})
	add("m2", 30, stream.Retention{SegmentBytes: 4096})
	var builder kafkabatch.Builder
	batch := builder.Add(nil, 0, &kafkabatch.Entry{Value: []byte("m3")})
	batch = builder.Add(batch, 1, &kafkabatch.Entry{Value: []byte("m4")})
	builder.Finish(batch)
	p.log.AppendBatch(w, &stream.Batch{Data: batch, Count: 2}, 40, stream.Retention{})
	add("m5", 50, stream.Retention{})
	if view := p.log.View(); view.Len() != 2 || view.Tail.First != 2 {
		t.Fatalf("the segments are %+v, want a second one that begins at 2", view)
	}
	for id, data := range p.files {
		p.store(id, data)
	}
	return p
}

func (p *testPartition) Write(id stream.SegmentID, _ uint32, data []byte) {
	p.files[id] = append(p.files[id], data...)
}

func (p *testPartition) Publish(stream.View) {}

func (p *testPartition) Remove(uint64) {}

func (p *testPartition) path(id stream.SegmentID) string {
	return filepath.Join(p.dir, fmt.Sprint(id.First))
}

func (p *testPartition) store(id stream.SegmentID, data []byte) {
	if err := os.WriteFile(p.path(id), data, 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// read returns the bodies of up to limit messages that are copied, with a question mark after each
// possible duplicate.
func (p *testPartition) read(old Old, limit int) (string, error) {
	old.SegmentPath = p.path
	c := &copier{old: &old}
	c.fork.ClockMillis = old.sharedMillis
	src := &source{serial: 7, partition: p.log.View()}
	messages, _ := c.messagesOf(p.t.Context(), src)
	var bodies []string
	var failure error
	for m, err := range messages {
		if err != nil {
			failure = err
			break
		}
		body := string(m.body)
		if want := fmt.Sprint("m", m.position[0]-1); body != want {
			p.t.Errorf("%s has the position of %s", body, want)
		}
		if old.mayRepeat(src, m, nil) {
			body += "?"
		}
		bodies = append(bodies, body)
		if len(bodies) == limit {
			break
		}
	}
	return strings.Join(bodies, " "), failure
}

// forkedAt returns an old cluster whose replay has passed a fork at the given offset.
func forkedAt(offset uint64) Old {
	return Old{atFork: &logEnd{offsets: map[uint64]uint64{7: offset}}, sharedMillis: 45}
}

func TestAPartitionIsCopiedFromTheFork(t *testing.T) {
	p := newTestPartition(t)
	for _, c := range []struct {
		name  string
		old   Old
		limit int
		want  string
	}{
		{"a stream that was empty", forkedAt(0), 9, "m0 m1 m2 m3 m4 m5"},
		{"an offset within a segment", forkedAt(1), 9, "m1 m2 m3 m4 m5"},
		{"an offset within a batch", forkedAt(4), 9, "m4 m5"},
		{"no new record", forkedAt(6), 9, ""},
		{"only the time is known", Old{sharedMillis: 15}, 9, "m1 m2 m3 m4 m5"},
		{"a record of the fork's millisecond", Old{sharedMillis: 20}, 9, "m1? m2 m3 m4 m5"},
		{"a time after all records", Old{sharedMillis: 51}, 9, ""},
		{"the copy stops at a message", forkedAt(0), 1, "m0"},
		{"the copy stops within a batch", forkedAt(0), 4, "m0 m1 m2 m3"},
	} {
		if got, err := p.read(c.old, c.limit); got != c.want || err != nil {
			t.Errorf("%s: the copies are %q (error: %v), want %q", c.name, got, err, c.want)
		}
	}
}

func TestDamageToASegmentStopsOnlyACopyThatNeedsIt(t *testing.T) {
	p := newTestPartition(t)
	first := p.log.View().At(0)
	expect := func(name string, old Old, want string, wantErr error) {
		t.Helper()
		if got, err := p.read(old, 9); got != want || !errors.Is(err, wantErr) {
			t.Errorf("%s: the copies are %q (error: %v), want %q (error: %v)", name, got, err, want, wantErr)
		}
	}
	if err := os.Remove(p.path(first.SegmentID)); err != nil {
		t.Fatal(err)
	}
	expect("a missing file", forkedAt(1), "", fs.ErrNotExist)
	expect("a missing file before the fork's offset", forkedAt(2), "m2 m3 m4 m5", nil)
	expect("a missing file before the fork's time", Old{sharedMillis: 25}, "m2 m3 m4 m5", nil)

	damaged := bytes.Replace(p.files[first.SegmentID], []byte("m1"), []byte("xx"), 1)
	p.store(first.SegmentID, damaged)
	expect("a corrupt record", forkedAt(0), "m0", stream.ErrCorrupt)

	var repaired bytes.Buffer
	salvaged, err := stream.Salvage(first, nil, []io.ReaderAt{bytes.NewReader(damaged)}, &repaired)
	if err != nil {
		t.Fatal(err)
	}
	p.log.Replace(&salvaged)
	p.store(first.SegmentID, repaired.Bytes())
	expect("a record that a recovery has given up", forkedAt(0), "m0 m2 m3 m4 m5", nil)
}

// The new cluster has aborted the transactions that were open at the fork.
func TestOnlyCommittedRecordsAreCopied(t *testing.T) {
	p := newTestPartition(t)
	w := &stream.Writer{Sink: p}
	write := func(producerID byte, millis int64) {
		var builder kafkabatch.Builder
		batch := builder.Add(nil, 0, &kafkabatch.Entry{Value: fmt.Append(nil, "m", p.log.View().Next)})
		builder.Finish(batch)
		batch[22] |= 1 << 4 // The batch is transactional.
		copy(batch[43:], []byte{7: producerID})
		p.log.AppendBatch(w, &stream.Batch{Data: batch, Count: 1}, millis, stream.Retention{})
	}
	end := func(producerID int64, first uint64, aborted bool, millis int64) {
		p.log.AppendMarker(w, stream.Marker{ProducerID: producerID, First: first, Aborted: aborted}, millis, stream.Retention{})
	}
	write(2, 60) // 6 is open at the fork, and commits later.
	write(1, 60)
	end(1, 7, false, 60)
	write(1, 60) // 9 is like 6.
	write(3, 60)
	end(3, 10, true, 70) // The fork is before this marker, at offset 11.
	end(1, 9, false, 70)
	end(2, 6, false, 70)
	write(1, 70)
	end(1, 14, false, 70)
	write(2, 70)
	end(2, 16, true, 70)
	p.log.Seal(w)
	write(3, 70)
	p.log.SetOpenFrom(18, true)
	write(1, 70) // 19 is behind the open transaction.
	end(1, 19, false, 70)
	write(1, 70)
	for id, data := range p.files {
		p.store(id, data)
	}
	for want, old := range map[string]Old{"m6 m9 m14 m19": forkedAt(11), "m6? m9? m14 m19": {sharedMillis: 65}} {
		if got, err := p.read(old, 9); got != want || err != nil {
			t.Errorf("the copies are %q (error: %v), want %q", got, err, want)
		}
	}
}

func TestCompactedRecordsOfATransactionAtTheForkAreCopied(t *testing.T) {
	p := newTestPartition(t)
	source := p.log.View().At(0)
	rewritten := *p.log.View()
	rewritten.Sealed = []stream.Segment{source}
	rewritten.Sealed[0].Generation = 1 // The path of a file depends only on its first offset.
	rewritten.Compaction = &stream.Compaction{Swapped: 1}
	var err error
	if p.log, err = stream.RestoreLog(rewritten); err != nil {
		t.Fatal(err)
	}
	old := forkedAt(4)
	old.atFork.open = map[uint64]uint64{7: 1}
	if got, err := p.read(old, 9); got != "m1? m4 m5" || err != nil {
		t.Errorf("the copies are %q (error: %v), want m1? m4 m5", got, err)
	}
}

func TestARunWithAShorterLogMayHaveSkippedATransaction(t *testing.T) {
	end := &logEnd{index: 10, offsets: map[uint64]uint64{7: 9}, open: map[uint64]uint64{7: 2}}
	for _, c := range []struct {
		name                       string
		index, lastTerm            uint64
		isTransactional, isCovered bool
	}{
		{"the same log", 10, 1, true, true},
		{"a shorter log", 9, 1, true, false},
		{"a log that ended with an earlier term", 10, 2, true, false},
		{"a plain message", 9, 2, false, true},
	} {
		old := Old{terms: map[uint64]*logEnd{1: end}, lastTerm: c.lastTerm}
		m := &message{position: position{5}, mayBeTransactional: c.isTransactional}
		record := &journalRecord{Position: position{8}, Term: 1, Index: c.index}
		if got := old.isCovered(&source{serial: 7, partition: new(stream.View)}, m, record); got != c.isCovered {
			t.Errorf("%s: isCovered() = %t, want %t", c.name, got, c.isCovered)
		}
	}
}
