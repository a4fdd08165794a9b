package store

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

// walked returns the entries of a queue. It resumes the walk after each of them.
func walked(q *Queue) (entries []Entry) {
	for at := (Position{}); at.Section != SectionNone; {
		at = q.Walk(at, 100, func(e Entry, _ Info) bool {
			entries = append(entries, e)
			return false
		})
	}
	return entries
}

func TestPostponeFromEveryState(t *testing.T) {
	s := New(HeapChunks{})
	q, m := s.Queue(1), s.Put(Content{Body: []byte("job")})
	unacked := q.Push(m, ID{Index: 1}, Placement{})
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	delayed := q.Push(m, ID{Index: 2}, Placement{Delay: Delay{DueMillis: 5, Delivery: 2}})
	expiring := q.Push(m, ID{Index: 3}, Placement{ExpiresMillis: 5})
	s.Release(m)
	want := []Entry{expiring, unacked, delayed}
	for i, e := range want {
		q.Postpone(e, Delay{DueMillis: 5, Delivery: uint64(3 + i), Postponed: 7})
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	if millis, due := s.NextDue(); due {
		t.Errorf("an entry is due at %d, want none", millis)
	}
	if got := walked(q); !slices.Equal(got, want) {
		t.Errorf("Walk visits %v, want %v", got, want)
	}
	restored, err := Restore(HeapChunks{}, bytes.NewReader(encode(s)))
	if err != nil {
		t.Fatal(err)
	}
	first, _ := restored.Queue(1).FirstPostponed()
	if info := restored.Info(first); info.ID.Index != 3 || info.Delay.Postponed != 7 {
		t.Errorf("the first postponed entry is %+v after a restore, want the third with its cause", info)
	}
}

func TestMalformedEntryFields(t *testing.T) {
	for name, fields := range map[string][]byte{
		"no field":     {fieldEnd},
		"unknown tag":  {fieldFirstNote + byte(noteCount), 1, 1, fieldEnd},
		"repeated tag": {fieldPostponed, 1, 1, fieldPostponed, 1, 1, fieldEnd},
		"wrong length": {fieldPostponed, 2, 1, 1, fieldEnd},
		"written as 0": {fieldPostponed, 1, 0, fieldEnd},

		"link of 0":             {fieldLink, 1, 0, fieldEnd},
		"link with padding":     {fieldLink, 2, 0x81, 0, fieldEnd},
		"link beyond its field": {fieldLink, 1, 0x81, 1, fieldEnd},
		"link in a long field":  {fieldLink, 2, 1, fieldEnd},
		"truncated link":        {fieldLink, 2, 0x81},
		"link out of order":     {fieldLink, 1, 1, fieldPostponed, 1, 1, fieldEnd},
	} {
		in := sectionReader{payload: fields}
		new(decodedEntry).readFields(&in)
		if !errors.Is(in.err, ErrDamaged) {
			t.Errorf("%s: the error is %v, want ErrDamaged", name, in.err)
		}
	}
}

func TestReplaceKeepsThePlaceAndUpdatesTheUsage(t *testing.T) {
	s := New(HeapChunks{})
	var total Usage
	q := s.Queue(1)
	q.CountIn(&total)
	want := []Entry{push(s, q, 1, 0), push(s, q, 2, 0), push(s, q, 3, 0)}
	wantTotal := total
	wantTotal.Sub(s.UsageOf(s.Info(want[1]).Message))
	edited := Content{RoutingKey: []byte("k"), Body: []byte("a much longer body than before")}
	wantTotal.Add(edited.Usage())

	m := s.Put(edited)
	q.Replace(want[1], m, 0, 9)
	s.Release(m)
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	if got := walked(q); !slices.Equal(got, want) {
		t.Errorf("Walk visits %v, want %v", got, want)
	}
	if total != wantTotal {
		t.Errorf("the usage is %+v, want %+v", total, wantTotal)
	}
	if e, _, _ := s.Due(9); e != want[1] {
		t.Errorf("entry %d expires, want %d", e, want[1])
	}
}
