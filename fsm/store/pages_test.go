package store

import (
	"bytes"
	"reflect"
	"testing"
)

// testSpiller spills every page. It overwrites a freed page, so that a later use corrupts the
// store.
type testSpiller struct {
	HeapChunks
	t     *testing.T
	pages map[any]bool
}

func (s *testSpiller) SpillPage(pointer any) bool {
	target := reflect.ValueOf(pointer).Elem()
	target.Set(reflect.New(target.Type().Elem()))
	s.pages[target.Interface()] = true
	return true
}

func (s *testSpiller) FreePage(page any) {
	if !s.pages[page] {
		s.t.Fatalf("FreePage of a %T that is not allocated", page)
	}
	delete(s.pages, page)
	reflect.ValueOf(page).Elem().SetZero()
}

// spilledStore returns a store with 20 pages of entries, each of which has its own key.
func spilledStore(t *testing.T) (*Store, *Queue, *testSpiller) {
	spiller := &testSpiller{t: t, pages: map[any]bool{}}
	s := New(spiller)
	q := s.Queue(1)
	q.UseKeys(s.NewKeyIndex(7, false))
	for i := range 20 * pageRecords {
		m := s.Put(Content{Body: []byte{byte(i)}})
		q.Push(m, ID{Index: uint64(i + 1)}, Placement{Key: numberedKey(i)})
		s.Release(m)
	}
	return s, q, spiller
}

func TestSpilledPagesAreFreed(t *testing.T) {
	s, q, spiller := spilledStore(t)
	const kinds = 6 // messages, entries, keys and three forests
	if len(spiller.pages) < kinds*20 {
		t.Errorf("%d pages are spilled, want at least %d", len(spiller.pages), kinds*20)
	}
	deliverAll(q)
	s.Compact(0)
	mustCheck(t, s)
	if len(spiller.pages) > kinds*maxEmptyPages {
		t.Errorf("%d pages are left in an empty store, want at most %d", len(spiller.pages), kinds*maxEmptyPages)
	}
	s.Discard()
	if len(spiller.pages) > 0 {
		t.Errorf("%d pages are left after Discard, want 0", len(spiller.pages))
	}
}

func TestSpilledPagesOutliveTheStoreWhileFrozen(t *testing.T) {
	s, q, spiller := spilledStore(t)
	want := s.Digest()
	frozen := s.Freeze()
	deliverAll(q)
	s.Compact(0)
	s.Discard()
	var encoded bytes.Buffer
	if _, err := frozen.WriteTo(&encoded); err != nil {
		t.Fatal(err)
	}
	s.Thaw(frozen)
	if len(spiller.pages) > 0 {
		t.Errorf("%d pages are left after Thaw, want 0", len(spiller.pages))
	}
	restored, err := Restore(spiller, &encoded)
	if err != nil {
		t.Fatal(err)
	}
	if restored.Digest() != want {
		t.Error("the snapshot differs from the store at the time of the freeze")
	}
}

// TestPagesHaveNoPointers checks what PageSpiller relies on. The garbage collector would not see a
// pointer in a spilled page.
func TestPagesHaveNoPointers(t *testing.T) {
	var check func(reflect.Type)
	check = func(typ reflect.Type) {
		switch kind := typ.Kind(); {
		case kind == reflect.Array:
			check(typ.Elem())
		case kind == reflect.Struct:
			for field := range typ.Fields() {
				check(field.Type)
			}
		case kind > reflect.Uint64:
			t.Errorf("a page contains a %v", typ)
		}
	}
	for _, record := range []any{messageRecord{}, entryRecord{}, holdRecord{}, Delay{}, keyRecord{}, linkPage{}} {
		check(reflect.TypeOf(record))
	}
}
