package segment

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A reader holds at most one buffer, of one of three kinds:
//
//   - A read-ahead buffer makes a replay fast. If the budget for these is used up, the reader does
//     without.
//   - A small buffer is for reading near the end of a stream, and is always available.
//   - A record that fits neither gets a buffer of its own size. Above unmeteredBytes, the reader
//     waits until the budget has room for it.
const (
	smallBytes     = 8 << 10
	unmeteredBytes = 64 << 10
	readAheadBytes = 256 << 10
	// readAheadDivisor is the share of the budget that goes to read-ahead buffers.
	readAheadDivisor = 4
	// batchesDivisor relates the budget for decompressed Kafka batches to this one.
	batchesDivisor = 4
	// readsMax limits the reads in progress, each of which has a file descriptor and a thread.
	readsMax = 64
)

// buffers bounds the memory and the file descriptors of all readers.
type buffers struct {
	small, readAhead, large      sync.Pool // of *buffer
	readAheadBudget, largeBudget *semaphore.Weighted
	largeBudgetBytes             int64
	reads                        *semaphore.Weighted
}

type buffer struct {
	bytes   []byte
	pool    *sync.Pool
	budget  *semaphore.Weighted // nil if the buffer is not metered
	charged int64
}

func newBuffers(budgetBytes int64) *buffers {
	readAhead := budgetBytes / readAheadDivisor
	return &buffers{
		readAheadBudget: semaphore.NewWeighted(readAhead), reads: semaphore.NewWeighted(readsMax),
		largeBudget: semaphore.NewWeighted(budgetBytes - readAhead), largeBudgetBytes: budgetBytes - readAhead,
	}
}

// get returns a buffer of at least neededBytes for a reader that has availableBytes ahead of it.
func (p *buffers) get(ctx context.Context, neededBytes, availableBytes int) (*buffer, error) {
	switch {
	case availableBytes > smallBytes && neededBytes <= readAheadBytes && p.readAheadBudget.TryAcquire(readAheadBytes):
		return take(&p.readAhead, readAheadBytes, p.readAheadBudget, readAheadBytes), nil
	case neededBytes <= smallBytes:
		return take(&p.small, smallBytes, nil, 0), nil
	case neededBytes <= unmeteredBytes:
		return &buffer{bytes: make([]byte, neededBytes)}, nil
	}
	// Rounding lets records of about the same size reuse a buffer.
	sizeBytes := (neededBytes + unmeteredBytes - 1) &^ (unmeteredBytes - 1)
	charged := min(int64(sizeBytes), p.largeBudgetBytes)
	if err := p.largeBudget.Acquire(ctx, charged); err != nil {
		return nil, err
	}
	return take(&p.large, sizeBytes, p.largeBudget, charged), nil
}

func take(pool *sync.Pool, sizeBytes int, budget *semaphore.Weighted, charged int64) *buffer {
	b, _ := pool.Get().(*buffer)
	if b == nil || len(b.bytes) != sizeBytes {
		b = &buffer{bytes: make([]byte, sizeBytes), pool: pool}
	}
	b.budget, b.charged = budget, charged
	return b
}

// release gives up a buffer, which may be nil.
func (b *buffer) release() {
	if b == nil || b.pool == nil {
		return
	}
	budget, charged := b.budget, b.charged
	b.pool.Put(b)
	if budget != nil {
		budget.Release(charged)
	}
}
