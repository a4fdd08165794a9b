package cursor

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/stream"
)

const testSerial = 1

// reporter is what a partition needs of a test or a property.
type reporter interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// partition is a stream with real files, and a naive model of what each of its offsets holds.
type partition struct {
	t      reporter
	dir    string
	store  *segment.Store
	log    stream.Log
	writer stream.Writer
	peer   *partition // may be nil

	slots      []slot           // by offset
	open       map[int64]uint64 // the first offset of each producer's open transaction
	generation uint64
}

// slot is the model of one offset.
type slot struct {
	gap        Gap
	was        Gap   // before compaction
	producerID int64 // 0 outside a transaction
}

func newPartition(t reporter) *partition {
	p := &partition{t: t, log: stream.NewLog(testSerial), open: map[int64]uint64{}}
	dir, err := os.MkdirTemp("", "cursor-test-")
	p.must(err)
	p.dir = dir
	p.store = segment.New(segment.Config{
		Dir: dir, ReadBytes: 64 << 20, Peers: p, Logger: hclog.NewNullLogger(), Fatal: func(err error) { panic(err) },
		NameOf: func(uint64) (string, string) { return "/", "s" },
	})
	p.writer.Sink = p.store
	t.Cleanup(func() {
		p.store.Close()
		os.RemoveAll(dir)
	})
	p.publish()
	return p
}

func (p *partition) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%v", err)
	}
}

func (p *partition) Nodes() []string {
	if p.peer == nil {
		return nil
	}
	return []string{"peer"}
}

func (p *partition) ReadPart(ctx context.Context, _ string, part segment.Part) ([]byte, error) {
	return p.peer.store.ReadPart(ctx, part)
}

func (p *partition) view() *stream.View { return p.log.View() }

func (p *partition) publish() {
	p.log.SetOpenFrom(0, false)
	for _, first := range p.open {
		if v := p.view(); !v.HasOpen || first < v.OpenFrom {
			p.log.SetOpenFrom(first, true)
		}
	}
	p.store.Publish(*p.view())
}

// now is the time of the next record, which is its offset plus one.
func (p *partition) now() int64 { return int64(len(p.slots)) + 1 }

func bodyAt(offset uint64) string { return fmt.Sprint("m", offset) }

func (p *partition) appendMessage() {
	p.log.Append(&p.writer, &stream.Message{Body: []byte(bodyAt(p.view().Next))}, p.now(), stream.Retention{})
	p.slots = append(p.slots, slot{})
	p.publish()
}

// appendBatch appends a batch, which is part of a transaction unless producerID is 0.
func (p *partition) appendBatch(producerID int64, count int) {
	first := p.view().Next
	var offsets []uint64
	for i := range uint64(count) {
		offsets = append(offsets, first+i)
	}
	data := encodeBatch(first, offsets)
	if producerID != 0 {
		data[22] |= 1 << 4
		binary.BigEndian.PutUint64(data[43:], uint64(producerID))
		if _, isOpen := p.open[producerID]; !isOpen {
			p.open[producerID] = first
		}
	}
	p.log.AppendBatch(&p.writer, &stream.Batch{Data: data, Count: uint32(count)}, p.now(), stream.Retention{})
	p.slots = append(p.slots, slices.Repeat([]slot{{producerID: producerID}}, count)...)
	p.publish()
}

// encodeBatch encodes just enough of a batch for a reader that verifies only its stored record.
func encodeBatch(base uint64, offsets []uint64) []byte {
	data := make([]byte, kafkabatch.HeaderBytes)
	for _, offset := range offsets {
		record := binary.AppendVarint([]byte{0, 0}, int64(offset-base))
		record = binary.AppendVarint(binary.AppendVarint(record, -1), int64(len(bodyAt(offset))))
		record = append(append(record, bodyAt(offset)...), 0)
		data = append(binary.AppendVarint(data, int64(len(record))), record...)
	}
	return data
}

// end ends a producer's transaction, if it has one.
func (p *partition) end(producerID int64, aborted bool) {
	first, isOpen := p.open[producerID]
	if !isOpen {
		return
	}
	delete(p.open, producerID)
	marker := stream.Marker{ProducerID: producerID, First: first, Aborted: aborted}
	p.log.AppendMarker(&p.writer, marker, p.now(), stream.Retention{})
	for offset := first; aborted && offset < uint64(len(p.slots)); offset++ {
		if s := &p.slots[offset]; s.producerID == producerID {
			s.gap, s.was = Aborted, Aborted
		}
	}
	p.slots = append(p.slots, slot{gap: Marker, was: Marker})
	p.publish()
}

func (p *partition) seal() {
	p.log.Seal(&p.writer)
	p.publish()
}

func (p *partition) deleteBefore(offset uint64) {
	p.log.DeleteBefore(offset)
	p.publish()
}

// compact replaces the oldest sealed segments. Each run of batchOffsets becomes one sparse batch of
// the committed messages that keep selects.
func (p *partition) compact(segments int, batchOffsets uint64, keep func() bool) {
	first, next := p.view().Sealed[0], p.view().Sealed[segments-1].Next
	w := stream.NewRewriter(first)
	for base := first.First; base < next; base += batchOffsets {
		end := min(base+batchOffsets, next)
		var kept []uint64
		for offset := base; offset < end; offset++ {
			s := &p.slots[offset]
			if s.gap == NoGap && offset >= p.view().First() && keep() {
				kept = append(kept, offset)
			} else {
				s.gap = Compacted
			}
		}
		if len(kept) > 0 {
			r := stream.Record{Offset: base, TimeMillis: first.FirstMillis, Count: uint32(end - base)}
			r.Body = encodeBatch(base, kept)
			p.must(w.Add(&r, uint32(len(kept))))
		}
	}
	rewritten := w.Finish(p.view().Sealed[:segments])
	p.generation++
	p.log.BeginPass(p.view().Next, 0, 0)
	p.log.BeginStaging(&p.writer, first.First, p.generation)
	p.log.Stage(&p.writer, w.Take())
	p.must(p.view().CheckSwap(rewritten))
	p.log.Swap(rewritten)
	p.publish()
}

func (p *partition) cursorAt(offset uint64, o Options) *Cursor {
	c := At(p.store.Read, testSerial, stream.Position{Offset: offset}, o)
	p.t.Cleanup(c.Release)
	return c
}

// rest reads up to the end. It returns one letter for each offset, which is "m" for a message.
func (p *partition) rest(c *Cursor) string {
	p.t.Helper()
	var letters []byte
	for {
		from := c.Position().Offset
		e, err := c.Next(context.Background())
		p.must(err)
		if e == nil {
			return string(letters)
		}
		letters = append(letters, slices.Repeat([]byte{"mRLCMAE"[e.Gap]}, int(e.End-from))...)
	}
}

func (p *partition) wantRest(c *Cursor, want string) {
	p.t.Helper()
	if got := p.rest(c); got != want {
		p.t.Fatalf("the cursor returns %q, want %q", got, want)
	}
}
