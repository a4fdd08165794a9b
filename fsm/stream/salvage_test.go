package stream

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"testing"
)

// salvageFixture is a stream whose first segment has ten messages.
type salvageFixture struct {
	log    Log
	file   []byte // of the first segment
	starts []int  // the position of each record, and the end of the last
	bodies [][]byte
}

func (f *salvageFixture) Write(id SegmentID, _ uint32, data []byte) {
	if id.First == 0 {
		f.file = append(f.file, data...)
	}
}
func (*salvageFixture) Publish(View)  {}
func (*salvageFixture) Remove(uint64) {}

// newSalvageFixture makes message 4 larger than a window, and hides a valid record in message 6.
func newSalvageFixture(sealed bool) *salvageFixture {
	f := &salvageFixture{log: NewLog(1), starts: []int{len(SegmentHead)}}
	w := &Writer{Sink: f}
	for i := range 10 {
		body := fmt.Appendf(nil, "message %d", i)
		switch i {
		case 4:
			body = bytes.Repeat(body, windowBytes/4)
		case 6:
			body = append((&Record{Offset: 9, TimeMillis: 109}).appendHead(nil), body...)
		}
		f.log.Append(w, &Message{Body: body}, int64(100+i), Retention{})
		f.starts, f.bodies = append(f.starts, len(f.file)), append(f.bodies, body)
	}
	if sealed {
		f.log.Append(w, &Message{}, 200, Retention{SegmentBytes: 1})
	}
	return f
}

// flipped returns a copy of the file in which the bytes at some positions are wrong.
func (f *salvageFixture) flipped(positions ...int) []byte {
	b := bytes.Clone(f.file)
	for _, at := range positions {
		b[at] ^= 0x40
	}
	return b
}

// salvage rewrites the first segment from copies, and checks the result against its description.
func (f *salvageFixture) salvage(t *testing.T, copies ...[]byte) (lost []Gap, file []byte) {
	t.Helper()
	var readers []io.ReaderAt
	for _, c := range copies {
		readers = append(readers, bytes.NewReader(c))
	}
	var out bytes.Buffer
	done, err := Salvage(f.log.View().At(0), nil, readers, &out)
	f.log.Replace(&done)
	s := f.log.View().At(0)
	if err := errors.Join(err, f.log.Check()); err != nil || int(s.Bytes) != out.Len() || s.CRC != crc32.Checksum(out.Bytes(), castagnoli) {
		t.Fatalf("Salvage() wrote %d bytes for %+v, with error %v; want a file that matches a valid log", out.Len(), s, err)
	}
	if _, err := ParseIndex(out.Bytes()[s.RecordsEnd:]); s.Sealed() && err != nil {
		t.Error(err)
	}
	return done.Lost, out.Bytes()
}

// gapsIn reads all records of the first segment, checks the messages, and returns the gaps.
func (f *salvageFixture) gapsIn(t *testing.T, file []byte) (gaps []Gap) {
	t.Helper()
	var next uint64
	for b := file[len(SegmentHead):f.log.View().At(0).RecordsEnd]; len(b) > 0; b = b[RecordBytes(b):] {
		r, err := ParseRecord(b[:RecordBytes(b)])
		if err != nil || r.Offset != next || r.Lost == 0 && !bytes.Equal(r.Body, f.bodies[next]) {
			t.Fatalf("read offset %d with error %v, want the original message %d", r.Offset, err, next)
		}
		if next = r.Next(); r.Lost > 0 {
			gaps = append(gaps, Gap{r.Offset, next - 1})
		}
	}
	if next != 10 {
		t.Errorf("the records end at offset %d, want 10", next)
	}
	return gaps
}

func TestSalvageKeepsEveryIntactMessage(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		f := newSalvageFixture(sealed)
		at := f.starts
		for name, c := range map[string]struct {
			copies [][]byte
			want   []Gap
		}{
			"head of the file":       {[][]byte{f.flipped(0)}, nil},
			"first and last message": {[][]byte{f.flipped(at[1]-1, at[10]-1)}, []Gap{{0, 0}, {9, 9}}},
			"length":                 {[][]byte{f.flipped(at[2] + 3)}, []Gap{{2, 2}}},
			"neighbours":             {[][]byte{f.flipped(at[3], at[4]+9)}, []Gap{{3, 4}}},
			"record in a body":       {[][]byte{f.flipped(at[7] - 1)}, []Gap{{6, 6}}},
			"truncated":              {[][]byte{f.file[:at[5]-1]}, []Gap{{4, 9}}},
			"missing":                {nil, []Gap{{0, 9}}},
			"copies that add up":     {[][]byte{f.file[:at[3]+7], f.flipped(at[1], at[5]), f.flipped(at[8])}, nil},
		} {
			t.Run(fmt.Sprint(name, " sealed=", sealed), func(t *testing.T) {
				f := newSalvageFixture(sealed)
				lost, file := f.salvage(t, c.copies...)
				if read := f.gapsIn(t, file); !slices.Equal(lost, c.want) || !slices.Equal(read, c.want) {
					t.Errorf("reported the gaps %v and read %v, want %v", lost, read, c.want)
				}
				if c.want == nil && !bytes.Equal(file, f.file) {
					t.Error("nothing was lost, but the file differs from the original")
				}
				if lost, again := f.salvage(t, file); lost != nil || !bytes.Equal(again, file) {
					t.Errorf("a second salvage lost %v or changed the file", lost)
				}
			})
		}
	}
}
