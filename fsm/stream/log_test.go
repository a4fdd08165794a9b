package stream

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/seeds"
)

// memorySink keeps segments in memory.
type memorySink map[SegmentID][]byte

func (m memorySink) Write(id SegmentID, position uint32, data []byte) {
	if int(position) != len(m[id]) {
		panic("a write does not continue its segment")
	}
	m[id] = append(m[id], data...)
}

func (memorySink) Publish(View)  {}
func (memorySink) Remove(uint64) {}

// seek returns the first record at or after a position, the way a reader finds it.
func (m memorySink) seek(t *testing.T, v *View, p Position) (r Record, ok bool) {
	s, ok := v.Find(p)
	if !ok {
		return r, false
	}
	file, index, err := m[s.SegmentID], v.Index, error(nil)
	if s.Sealed() {
		index, err = ParseIndex(file[s.RecordsEnd:s.Bytes])
	}
	if err != nil || crc32.Checksum(file[:s.Bytes], castagnoli) != s.CRC {
		t.Fatalf("%s does not match its checksum, or its index is invalid: %v", s.Name(), err)
	}
	for b := file[index.Find(p).Position:s.RecordsEnd]; ; b = b[RecordBytes(b):] {
		if r, err = ParseRecord(b[:RecordBytes(b)]); err != nil {
			t.Fatal(err)
		}
		if p.Reached(&r) {
			return r, true
		}
	}
}

// TestLogMatchesAList compares seeks in random logs, and in an earlier view of each, with a search
// of a plain list.
func TestLogMatchesAList(t *testing.T) {
	for seed := range seeds.Range(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		retention := Retention{AgeMillis: random.Int64N(2) * 8000, Bytes: random.Int64N(2) << 20, SegmentBytes: random.Int64N(2) * 200_000}
		files, log := memorySink{}, NewLog(7)
		w := Writer{Sink: files}
		var all []Record
		var views []View
		for offset, now := uint64(0), int64(1); offset < 1500; offset++ {
			now += random.Int64N(3) * 10
			m := Message{[]byte("x"), fmt.Append(nil, offset), []byte{0, 0}, bytes.Repeat([]byte{byte(offset)}, random.IntN(2000))}
			log.Append(&w, &m, now, retention)
			log.Trim(now, retention)
			all = append(all, Record{Offset: offset, TimeMillis: now, Message: m})
			checkRetention(t, log.View(), all, retention)
			if offset%700 == 99 {
				views = append(views, *log.View())
			}
		}
		for _, v := range views {
			if _, err := RestoreLog(v); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for range 30 {
				checkSeek(t, files, &v, all[v.First():v.Next], Position{Offset: random.Uint64N(v.Next + 50)})
				checkSeek(t, files, &v, all[v.First():v.Next], Position{TimeMillis: all[random.Uint64N(v.Next)].TimeMillis + random.Int64N(2)})
			}
		}
	}
}

func checkSeek(t *testing.T, files memorySink, v *View, kept []Record, p Position) {
	t.Helper()
	var want Record
	if i := slices.IndexFunc(kept, func(r Record) bool { return r.Offset >= p.Offset && r.TimeMillis >= p.TimeMillis }); i >= 0 {
		want = kept[i]
	}
	positions := []Position{p}
	if p.TimeMillis > 0 {
		positions = append(positions, v.Since(p.TimeMillis))
	}
	for _, p := range positions {
		if got, _ := files.seek(t, v, p); !reflect.DeepEqual(got, want) {
			t.Fatalf("a seek to %+v found offset %d, want %d", p, got.Offset, want.Offset)
		}
	}
}

// checkRetention checks that a log has removed nothing early, and keeps little beyond its limits.
func checkRetention(t *testing.T, v *View, all []Record, r Retention) {
	t.Helper()
	now, first := all[len(all)-1].TimeMillis, v.First()
	if r.Bytes > 0 && v.Bytes > r.Bytes || r.AgeMillis > 0 && now-all[first].TimeMillis > r.AgeMillis*9/8 {
		t.Fatalf("with %+v, the log keeps %d bytes and a message of age %d", r, v.Bytes, now-all[first].TimeMillis)
	}
	if first > 0 && (r.Bytes == 0 || v.Bytes < r.Bytes*6/8) && (r.AgeMillis == 0 || now-all[first-1].TimeMillis < r.AgeMillis) {
		t.Fatalf("with %+v, the log has removed offset %d too early", r, first-1)
	}
}

func TestLogStateStaysSmall(t *testing.T) {
	m := Message{Body: make([]byte, 32<<10)}
	for _, segmentBytes := range []int64{1, segmentBytesMax} {
		log := NewLog(1)
		for range 10_000 {
			log.Append(new(Writer), &m, 1, Retention{SegmentBytes: segmentBytes})
		}
		if v := log.View(); v.Len() > 1300 || len(v.Index) > indexEntriesMax || log.Check() != nil {
			t.Errorf("%d bytes take %d segments and %d index entries (check: %v)", v.Bytes, v.Len(), len(v.Index), log.Check())
		}
	}
}

func TestRestoreRefusesAViewThatDoesNotAddUp(t *testing.T) {
	for name, corrupt := range map[string]func(*View){
		"an end beyond the segments": func(v *View) { v.Next++ },
		"a start beyond the end":     func(v *View) { v.DeletedBefore = v.Next + 1 },
	} {
		log := NewLog(1)
		log.Append(new(Writer), &Message{}, 1, Retention{})
		v := *log.View()
		corrupt(&v)
		if _, err := RestoreLog(v); err == nil || !strings.Contains(err.Error(), "do not add up") {
			t.Errorf("%s: RestoreLog() = %v, want a refusal", name, err)
		}
	}
}

// TestSegmentFormat guards the file format, which must never change.
func TestSegmentFormat(t *testing.T) {
	files, log := memorySink{}, NewLog(7)
	for _, now := range []int64{0x100, 0x10000} {
		log.Append(&Writer{Sink: files}, &Message{[]byte("x"), []byte("k"), []byte{0, 0}, []byte("body")}, now, Retention{AgeMillis: 1})
	}
	const want = "stream-7-00000000000000000000 544d515201" + // name and head
		"00000027af46128d00000000000000000000000000000100010178016b000000020000626f6479" + // record
		"00000000000000000000000000000100000000056604293b" // index
	id := SegmentID{Stream: 7}
	if got := fmt.Sprintf("%s %x", id.Name(), files[id]); got != want {
		t.Errorf("the segment is\n%s, want\n%s", got, want)
	}
}

func TestCorruptionIsDetected(t *testing.T) {
	record := (&Record{Offset: 1, TimeMillis: 2, Message: Message{RoutingKey: []byte("key")}}).appendHead(nil)
	for name, c := range map[string]struct {
		valid []byte
		parse func([]byte) error
	}{
		"record": {record, func(b []byte) error { _, err := ParseRecord(b); return err }},
		"index":  {Index{{1, 2, 3}, {4, 5, 6}}.Append(nil), func(b []byte) error { _, err := ParseIndex(b); return err }},
	} {
		if err := c.parse(c.valid); err != nil {
			t.Fatalf("a valid %s: %v", name, err)
		}
		for i := range c.valid {
			changed := slices.Clone(c.valid)
			changed[i] ^= 1 << (i % 8)
			if !errors.Is(c.parse(changed), ErrCorrupt) || !errors.Is(c.parse(c.valid[:i]), ErrCorrupt) {
				t.Errorf("a %s that is changed or truncated at byte %d was accepted", name, i)
			}
		}
	}
}

func TestParseAge(t *testing.T) {
	for text, want := range map[string]int64{
		"1s": 1000, "2m": 120_000, "1h": 3600_000, "1D": 86400_000, "1M": 30 * 86400_000, "1Y": 365 * 86400_000, "999999999999999Y": ageMillisMax,
		"": 0, "s": 0, "7": 0, "7d": 0, "0s": 0, "-1s": 0, "+1s": 0, "1h30m": 0, " 1s": 0,
	} {
		if got, ok := ParseAge(text); got != want || ok != (want > 0) {
			t.Errorf("ParseAge(%q) = %d, %v; want %d", text, got, ok, want)
		}
	}
}

func TestFilter(t *testing.T) {
	withValue := func(v any) []byte {
		return (&content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: HeaderFilterValue, Value: v}}}).Append(nil)
	}
	messages := [...][]byte{withValue("a"), withValue("b"), withValue(int64(1)), {0, 0}}
	for _, c := range []struct {
		arguments content.Table
		want      [len(messages)]bool
	}{
		{nil, [...]bool{true, true, true, true}},
		{content.Table{{Name: ArgFilter, Value: "a"}}, [...]bool{true, false, false, false}},
		{content.Table{{Name: ArgFilter, Value: content.Array{"b", "c"}}, {Name: ArgMatchUnfiltered, Value: true}}, [...]bool{false, true, true, true}},
	} {
		f, invalid := FilterOf(c.arguments)
		for i, properties := range messages {
			if got := f.Matches(properties); got != c.want[i] || invalid != "" {
				t.Errorf("the filter %v gives %v for message %d (invalid argument %q), want %v", c.arguments, got, i, invalid, c.want[i])
			}
		}
	}
}
