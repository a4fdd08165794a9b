package amqp

import (
	"context"
	"slices"
	"sync"
)

// largeBodyBytes is the size above which a body must reserve memory in the server-wide limit,
// bodyBudget, before it is read. The memory for smaller bodies is bounded by the number of
// connections.
const largeBodyBytes = 64 << 10

// bodyBudget limits the memory of the large message bodies that all connections are receiving.
// Without it, a hundred clients that send 16 MiB at once would exhaust a small node's memory before
// an alarm could block them.
//
// Bodies are admitted in FIFO order, each with its full size. Reserving memory piece by piece could
// deadlock, with every body half received and no room for the rest. If the budget is unused, a body
// of any size is admitted.
type bodyBudget struct {
	maxBytes int

	mu      sync.Mutex // guards the fields below
	used    int
	waiting []*reservation
}

// reservation is one body's request for room in the bodyBudget.
type reservation struct {
	size     int
	admitted chan struct{} // closed on admission
}

// reserve queues a reservation. The caller must later call either release, once the reservation has
// been admitted, or cancel.
func (b *bodyBudget) reserve(sizeBytes int) *reservation {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := &reservation{size: sizeBytes, admitted: make(chan struct{})}
	b.waiting = append(b.waiting, r)
	b.admit()
	return r
}

func (r *reservation) isAdmitted() bool {
	select {
	case <-r.admitted:
		return true
	default:
		return false
	}
}

// await waits until the reservation is admitted. If ctx ends first, the reservation keeps its
// position in the queue.
func (r *reservation) await(ctx context.Context) error {
	select {
	case <-r.admitted:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// cancel removes a reservation from the queue, or releases its bytes if it has been admitted in the
// meantime.
func (b *bodyBudget) cancel(r *reservation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiting, r); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
	} else {
		b.used -= r.size
	}
	b.admit() // the reservations behind it may be smaller
}

// forceReserve reserves bytes immediately, even if that exceeds the budget.
func (b *bodyBudget) forceReserve(sizeBytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += sizeBytes
}

func (b *bodyBudget) release(sizeBytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= sizeBytes
	b.admit()
}

// holdsUntilApplied reports whether a body is so large that it must keep its reservation until it
// has been applied. A message passes through three stages: being received, waiting for a batch, and
// being in a batch. If it released its bytes after the first stage, three messages could occupy the
// memory that is meant for one.
func (b *bodyBudget) holdsUntilApplied(sizeBytes int) bool { return sizeBytes > b.maxBytes/4 }

// admit admits waiting reservations in order while they fit. The caller must hold b.mu.
func (b *bodyBudget) admit() {
	for len(b.waiting) > 0 && (b.used == 0 || b.used+b.waiting[0].size <= b.maxBytes) {
		b.used += b.waiting[0].size
		close(b.waiting[0].admitted)
		b.waiting = slices.Delete(b.waiting, 0, 1)
	}
}

// reserveBody waits until the budget has room for a large body. It submits the commands decoded so
// far first, so that acks are not held up by the wait.
func (ch *channel) reserveBody(bodyBytes int) error {
	c := ch.conn
	if bodyBytes <= largeBodyBytes {
		return nil
	}
	// Another channel of this connection has a partly received body, whose remaining frames come
	// after this header. Waiting here could deadlock.
	if c.reservedBytes > 0 {
		c.server.bodyBudget.forceReserve(bodyBytes)
		ch.recordReservation(bodyBytes)
		return nil
	}
	if err := c.submit(); err != nil {
		return err
	}
	// handleWakeup blocks while the client is not reading its output. Such a client must not join
	// the queue of reservations.
	if err := c.handleWakeup(); err != nil {
		return err
	}
	waiter := c.server.bodyBudget.reserve(bodyBytes)
	if !waiter.isAdmitted() {
		c.input.end()
		if err := c.waitHandlingWakeups(waiter.await); err != nil {
			c.server.bodyBudget.cancel(waiter)
			return err
		}
		c.input.begin()
	}
	ch.recordReservation(bodyBytes)
	return nil
}

func (ch *channel) recordReservation(bodyBytes int) {
	ch.incoming.reservedBytes = bodyBytes
	ch.conn.reservedBytes += bodyBytes
}

// releaseBody releases the channel's reservation, after the message has been passed on or
// discarded.
func (ch *channel) releaseBody() {
	c, pub := ch.conn, &ch.incoming
	if pub.reservedBytes > 0 {
		c.server.bodyBudget.release(pub.reservedBytes)
		c.reservedBytes -= pub.reservedBytes
		pub.reservedBytes = 0
	}
}

// newPublishBuffer returns a buffer for a publish that is not assembled directly in
// connection.commands. A large publish gets exactly its size, because growth by doubling would
// exceed its reservation.
func newPublishBuffer(sizeBytes int) *buffer {
	if sizeBytes <= largeBodyBytes {
		return getBuffer()
	}
	return &buffer{b: make([]byte, 0, sizeBytes)}
}
