package broker

import (
	"testing"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/fsm/store"
)

// lendingChunks is an allocator that reports memory outside the Go heap.
type lendingChunks struct{ store.HeapChunks }

func (lendingChunks) Stats() arena.Stats { return arena.Stats{LentBytes: 4096, WarmBytes: 1024} }

func TestBodiesOutsideTheHeapAreCounted(t *testing.T) {
	for want, chunks := range map[int64]store.Chunks{0: store.HeapChunks{}, 4096: lendingChunks{}} {
		r := &statusReporter{cfg: &Config{Chunks: chunks}}
		if got := r.offHeapBytes(); got != want {
			t.Errorf("with %T, bodies take %d bytes outside the heap, want %d", chunks, got, want)
		}
	}
}
