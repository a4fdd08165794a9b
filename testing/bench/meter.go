package bench

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// epoch is the origin of all timestamps, which keeps them monotonic.
var epoch = time.Now()

// Now returns the time since the process started. The first 8 bytes of a message body hold such a
// timestamp.
func Now() time.Duration { return time.Since(epoch) }

// Meter collects counts and latencies from clients. It is safe for concurrent use.
type Meter struct {
	// CPU returns the CPU time that the servers have used so far, for Measure. It may be nil.
	CPU func() (time.Duration, error)

	confirmed, acked atomic.Int64

	mu       sync.Mutex // guards the fields below
	confirm  []time.Duration
	endToEnd []time.Duration
	firstAt  time.Duration // the time of the first delivery
}

// Stamp writes the current time into a message body, and returns it.
func Stamp(body []byte) (now time.Duration) {
	now = Now()
	binary.BigEndian.PutUint64(body, uint64(now))
	return now
}

// Confirmed records a confirm that arrived the given time after its publish.
func (m *Meter) Confirmed(after time.Duration) {
	m.confirmed.Add(1)
	m.mu.Lock()
	m.confirm = append(m.confirm, after)
	m.mu.Unlock()
}

// Delivered records a delivery. The body must begin with a timestamp from [Stamp].
func (m *Meter) Delivered(body []byte) {
	now := Now()
	m.mu.Lock()
	if len(m.endToEnd) == 0 {
		m.firstAt = now
	}
	m.endToEnd = append(m.endToEnd, now-time.Duration(binary.BigEndian.Uint64(body)))
	m.mu.Unlock()
}

// Acknowledged records that n messages were acknowledged.
func (m *Meter) Acknowledged(n int64) { m.acked.Add(n) }

// Reset discards all measurements, for example after the warm-up.
func (m *Meter) Reset() {
	m.confirmed.Store(0)
	m.acked.Store(0)
	m.mu.Lock()
	m.confirm, m.endToEnd = nil, nil
	m.mu.Unlock()
}

// Counts returns the numbers of confirmed and acknowledged messages since the last Reset.
func (m *Meter) Counts() (confirmed, acked int64) { return m.confirmed.Load(), m.acked.Load() }

// Figures is a summary of a Meter's measurements.
type Figures struct {
	Confirmed, Acked int64
	Confirm          Latency       // publish to confirm
	EndToEnd         Latency       // publish to delivery
	FirstAt          time.Duration // the time of the first delivery, from [Now]
}

// Latency summarizes a distribution of latencies.
type Latency struct {
	P50, P99, Worst time.Duration
	Count           int
}

func (l Latency) String() string {
	return fmt.Sprintf("p50 %v, p99 %v, max %v", l.P50, l.P99, l.Worst)
}

// Figures summarizes the measurements since the last Reset.
func (m *Meter) Figures() Figures {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Figures{Confirmed: m.confirmed.Load(), Acked: m.acked.Load(), Confirm: latency(m.confirm), EndToEnd: latency(m.endToEnd), FirstAt: m.firstAt}
}

func latency(waits []time.Duration) Latency {
	if len(waits) == 0 {
		return Latency{}
	}
	d := Sorted(waits)
	return Latency{P50: d.Percentile(50), P99: d.Percentile(99), Worst: d.Max(), Count: len(d)}
}

// Print writes the two latencies on separate lines.
func (f Figures) Print(w io.Writer) {
	fmt.Fprintf(w, "publish to confirm: %v\n", f.Confirm)
	fmt.Fprintf(w, "publish to delivery: %v\n", f.EndToEnd)
}
