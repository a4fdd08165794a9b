package amqp

import (
	"context"
	"slices"
	"sync"
)

// largeBodyBytes is the size from which on a body has to find room in the intake before it is read. What is smaller is bounded by the number of connections.
const largeBodyBytes = 64 << 10

// intake bounds what large messages take while they arrive, over all connections: a hundred clients that send 16 MiB each at the same time would otherwise fill
// the memory of a small node before any alarm could stop them. A message is let in with its whole size or not at all, first come, first served: were each taken
// in as it arrives, all could be half there, with no room for any of the other halves. One message is always let in, whatever its size.
type intake struct {
	maxBytes int

	mu      sync.Mutex // guards what follows
	used    int
	waiting []*newcomer
}

type newcomer struct {
	size int
	in   chan struct{} // closed when it is let in
}

// join puts a message at the end of the line. The caller must later release its room, once it has
// been admitted, or call leave.
func (in *intake) join(sizeBytes int) *newcomer {
	in.mu.Lock()
	defer in.mu.Unlock()
	w := &newcomer{size: sizeBytes, in: make(chan struct{})}
	in.waiting = append(in.waiting, w)
	in.admit()
	return w
}

func (w *newcomer) isAdmitted() bool {
	select {
	case <-w.in:
		return true
	default:
		return false
	}
}

// await waits until the message is admitted. If ctx ends first, the message keeps its place.
func (w *newcomer) await(ctx context.Context) error {
	select {
	case <-w.in:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// leave gives up a message's place in the line, or its room if it has been admitted meanwhile.
func (in *intake) leave(w *newcomer) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if i := slices.Index(in.waiting, w); i >= 0 {
		in.waiting = slices.Delete(in.waiting, i, i+1)
	} else {
		in.used -= w.size
	}
	in.admit() // those behind it may be smaller
}

// take takes room that may not be there.
func (in *intake) take(sizeBytes int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.used += sizeBytes
}

func (in *intake) release(sizeBytes int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.used -= sizeBytes
	in.admit()
}

// isTight says whether a message takes so much of the intake that it has to keep its room until it is applied: it is in the intake, then among what waits for
// a batch, then in a batch, and were its room given back at the first of these, three messages would take what was meant for one.
func (in *intake) isTight(sizeBytes int) bool { return sizeBytes > in.maxBytes/4 }

// admit lets in whoever is first while there is room. Called with mu held.
func (in *intake) admit() {
	for len(in.waiting) > 0 && (in.used == 0 || in.used+in.waiting[0].size <= in.maxBytes) {
		in.used += in.waiting[0].size
		close(in.waiting[0].in)
		in.waiting = slices.Delete(in.waiting, 0, 1)
	}
}

// reserve waits until a large body of this channel may be read. What was decoded before it goes to the broker first: acknowledgements must not wait here.
func (ch *channel) reserve(bodyBytes int) error {
	c := ch.conn
	if bodyBytes <= largeBodyBytes {
		return nil
	}
	if c.reserved > 0 { // another channel's message is half there, and what is missing of it comes after this one: it must not wait for itself
		c.server.intake.take(bodyBytes)
		ch.reserved(bodyBytes)
		return nil
	}
	if err := c.submit(); err != nil {
		return err
	}
	if err := c.attend(); err != nil { // a client that does not read gets no place in the line
		return err
	}
	place := c.server.intake.join(bodyBytes)
	if !place.isAdmitted() {
		c.gatherer.input.end()
		if err := c.awaitAttending(place.await); err != nil {
			c.server.intake.leave(place)
			return err
		}
		c.gatherer.input.begin()
	}
	ch.reserved(bodyBytes)
	return nil
}

func (ch *channel) reserved(bodyBytes int) {
	ch.content.reserved = bodyBytes
	ch.conn.reserved += bodyBytes
}

// unreserve gives the room back: the message went on, or never will.
func (ch *channel) unreserve() {
	c, a := ch.conn, &ch.content
	if a.reserved > 0 {
		c.server.intake.release(a.reserved)
		c.reserved -= a.reserved
		a.reserved = 0
	}
}

// ownBuffer is for a message that is not the tail of its connection's commands. A large one gets what it needs, and not what doubling comes to: its room is reserved.
func ownBuffer(sizeBytes int) *buffer {
	if sizeBytes <= largeBodyBytes {
		return takeBuffer()
	}
	return &buffer{make([]byte, 0, sizeBytes)}
}
