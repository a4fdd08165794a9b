package kafka

import (
	"container/list"
	"context"
	"sync"
)

// budgetKind names one of the node's memory budgets. A call waits for them only in this order, so
// no two calls can wait for each other.
type budgetKind int

const (
	forRequests  budgetKind = iota // requests as they were received
	forDecoding                    // decoded requests, and what their handlers build from them
	forWaiting                     // requests in a long wait; nothing waits for this budget
	forResponses                   // responses, until they have been written
	budgetKinds
)

// allowanceBytes is the memory that a connection may use outside the budgets. Heartbeats and other
// small requests therefore never wait for another client.
const allowanceBytes = 48 << 10

// budget limits the memory that all connections use for one purpose. Reservations are admitted in
// order and whole. If the budget is unused, one of any size is admitted.
type budget struct {
	maxBytes int

	mu      sync.Mutex // guards the following fields; a leaf
	used    int
	waiting list.List // of *reservation
}

type reservation struct {
	sizeBytes int
	admitted  chan struct{}
}

// take waits for room. After an error, nothing has been taken.
func (b *budget) take(ctx context.Context, sizeBytes int) error {
	if b.tryTake(sizeBytes) {
		return nil
	}
	r := &reservation{sizeBytes, make(chan struct{})}
	b.mu.Lock()
	place := b.waiting.PushBack(r)
	b.admit()
	b.mu.Unlock()
	select {
	case <-r.admitted:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-r.admitted:
		b.used -= sizeBytes
	default:
		b.waiting.Remove(place)
	}
	b.admit()
	return ctx.Err()
}

func (b *budget) tryTake(sizeBytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting.Len() > 0 || !b.fits(sizeBytes) {
		return false
	}
	b.used += sizeBytes
	return true
}

// add changes the bytes in use, whether or not they fit.
func (b *budget) add(sizeBytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += sizeBytes
	b.admit()
}

func (b *budget) fits(sizeBytes int) bool { return b.used == 0 || b.used+sizeBytes <= b.maxBytes }

// admit admits waiting reservations while they fit. The caller must hold b.mu.
func (b *budget) admit() {
	for b.waiting.Len() > 0 {
		r := b.waiting.Front().Value.(*reservation)
		if !b.fits(r.sizeBytes) {
			return
		}
		b.waiting.Remove(b.waiting.Front())
		b.used += r.sizeBytes
		close(r.admitted)
	}
}

func (b *budget) usedBytes() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// isContested reports whether others need the part of the budget that one connection holds. A
// connection that has the budget to itself may exceed it, or a slow consumer could never receive a
// message that is larger than the budget.
func (b *budget) isContested(heldBytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting.Len() > 0 || b.used > max(b.maxBytes, heldBytes)
}

// hold is the memory that one call has reserved for one purpose. The zero value holds nothing.
type hold struct {
	conn        *connection
	kind        budgetKind
	ownBytes    int // from the connection's allowance
	sharedBytes int // from the budget
}

func (h *hold) bytes() int { return h.ownBytes + h.sharedBytes }

func (h *hold) release() {
	if h.ownBytes > 0 {
		h.conn.allowanceUsed.Add(-int64(h.ownBytes))
	}
	if h.sharedBytes > 0 {
		h.conn.budgetUsed[h.kind].Add(-int64(h.sharedBytes))
		h.conn.server.budgets[h.kind].add(-h.sharedBytes)
	}
	*h = hold{}
}

// reserve adds memory to a hold, and waits for it if necessary.
func (c *connection) reserve(ctx context.Context, h *hold, kind budgetKind, sizeBytes int) error {
	if c.useAllowance(h, kind, sizeBytes) {
		return nil
	}
	if err := c.server.budgets[kind].take(ctx, sizeBytes); err != nil {
		return err
	}
	h.addShared(sizeBytes)
	return nil
}

// tryReserve is like reserve, but does not wait.
func (c *connection) tryReserve(h *hold, kind budgetKind, sizeBytes int) bool {
	if c.useAllowance(h, kind, sizeBytes) {
		return true
	}
	if !c.server.budgets[kind].tryTake(sizeBytes) {
		return false
	}
	h.addShared(sizeBytes)
	return true
}

// charge is like reserve for memory that is already in use.
func (c *connection) charge(h *hold, kind budgetKind, sizeBytes int) {
	if !c.useAllowance(h, kind, sizeBytes) {
		c.server.budgets[kind].add(sizeBytes)
		h.addShared(sizeBytes)
	}
}

func (c *connection) useAllowance(h *hold, kind budgetKind, sizeBytes int) bool {
	h.conn, h.kind = c, kind
	if c.allowanceUsed.Add(int64(sizeBytes)) > allowanceBytes {
		c.allowanceUsed.Add(-int64(sizeBytes))
		return false
	}
	h.ownBytes += sizeBytes
	return true
}

func (h *hold) addShared(sizeBytes int) {
	h.sharedBytes += sizeBytes
	h.conn.budgetUsed[h.kind].Add(int64(sizeBytes))
}
