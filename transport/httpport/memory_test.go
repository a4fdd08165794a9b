package httpport

import (
	"context"
	"testing"
)

func TestMemoryBudget(t *testing.T) {
	const maxBytes = 4 << 20
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	m := newMemoryBudget(maxBytes)
	take := func(sizeBytes int) *Account {
		if a := m.open(nil); a.Acquire(canceled, sizeBytes) == nil {
			return a
		}
		return nil
	}
	large := take(10 * maxBytes)
	if large == nil {
		t.Fatal("the only request was refused memory, want it allowed to exceed the budget")
	}
	if take(maxBytes/2) != nil {
		t.Error("a second large request got memory while the first was running, want it to wait")
	}
	var shared []*Account
	for a := take(maxBytes / 4); a != nil; a = take(maxBytes / 4) {
		shared = append(shared, a)
	}
	if len(shared) != 4 {
		t.Fatalf("%d requests got a quarter of the budget each, want 4", len(shared))
	}
	if take(uncountedBytes) == nil {
		t.Error("a small request had to wait for memory, want it admitted immediately")
	}
	waited := make(chan error)
	go func() { waited <- shared[0].Acquire(t.Context(), maxBytes) }()
	large.Close()
	if err := <-waited; err != nil {
		t.Errorf("acquire() after the large request finished = %v, want nil", err)
	}
	for _, a := range shared {
		a.Close()
	}
	if m.usedBytes != 0 || m.overdraft != nil || len(m.holders) != 0 {
		t.Errorf("budget after all requests finished = %+v, want nothing in use", m)
	}
}
