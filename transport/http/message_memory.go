package http

import "context"

// A response holds a copy of its messages until the client has read it. The copies are made under
// the state's lock, where a request cannot wait for memory.

// messageOverheadBytes estimates the memory of a message's other fields in a response.
const messageOverheadBytes = 1 << 10

// responseMemory tracks the memory reserved for the messages of one response.
type responseMemory struct {
	r             *request
	heldBytes     int // acquired from the request's account; at least reservedBytes
	reservedBytes int
	wantedBytes   int // nonzero after tryReserve has failed
}

// tryReserve reserves memory for a message, unless it would have to wait.
func (m *responseMemory) tryReserve(sizeBytes int) bool {
	if missing := m.reservedBytes + sizeBytes - m.heldBytes; missing > 0 {
		if !m.r.exchange.Memory.TryAcquire(missing) {
			m.wantedBytes = m.reservedBytes + sizeBytes
			return false
		}
		m.heldBytes += missing
	}
	m.reservedBytes += sizeBytes
	return true
}

// resize sets the reserved memory, even if that exceeds the port's memory budget.
func (m *responseMemory) resize(sizeBytes int) {
	m.r.exchange.Memory.Add(sizeBytes - m.heldBytes)
	m.heldBytes, m.reservedBytes = sizeBytes, sizeBytes
}

// pageIsFull reports whether a page of messages has reached its size limit.
func (m *responseMemory) pageIsFull() bool {
	return m.reservedBytes >= m.r.server.cfg.MessageBytesMax/4
}

// withResponseMemory runs collect, which must stop when tryReserve fails. In that case, it waits
// for the memory and runs collect again from the start. A request holds no messages while it waits.
func (r *request) withResponseMemory(collect func(mem *responseMemory) error) error {
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	for mem := (responseMemory{r: r}); ; {
		if err := collect(&mem); err != nil || mem.wantedBytes == 0 {
			return err
		}
		mem.resize(0)
		if err := r.exchange.Memory.Acquire(ctx, mem.wantedBytes); err != nil {
			return err
		}
		mem = responseMemory{r: r, heldBytes: mem.wantedBytes}
	}
}
