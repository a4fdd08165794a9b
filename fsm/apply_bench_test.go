package fsm_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// Every node applies every message, so the cost of Apply is paid three times in a typical cluster.
// These benchmarks measure it with 1 KiB messages, in entries of the sizes that the leader
// produces. The effects go to a sink that only counts them.
//
//	go test ./fsm -run xxx -bench . -benchmem

const benchBodyBytes = 1024

// recycledChunks reuses freed chunks, as the production allocator does, so that the garbage
// collector is not part of the measurement.
type recycledChunks struct{ free map[int][][]byte }

func (c *recycledChunks) Alloc(sizeBytes int) []byte {
	if list := c.free[sizeBytes]; len(list) > 0 {
		chunk := list[len(list)-1]
		c.free[sizeBytes] = list[:len(list)-1]
		return chunk
	}
	return make([]byte, sizeBytes)
}

func (c *recycledChunks) Free(chunk []byte) {
	c.free[len(chunk)] = append(c.free[len(chunk)], chunk)
}

var benchOrigin = command.Origin{Node: "n1", Boot: 1}

// countingSink counts confirms, deliveries and delivered bytes.
type countingSink struct {
	delivered, confirmed int
	bytes                int64
}

func (c *countingSink) Emit(e *fsm.Effect) {
	switch e.Kind {
	case fsm.Delivered:
		c.delivered++
		c.bytes += int64(len(e.Body))
	case fsm.Published:
		c.confirmed++
	}
}

// benchState is a state with one session, one channel and a queue.
type benchState struct {
	state   *fsm.State
	sink    *countingSink
	index   uint64
	seq     uint64
	entry   []byte
	item    []byte
	publish command.Publish
}

func newBenchState() *benchState {
	s := &benchState{sink: &countingSink{}}
	s.state = fsm.New(fsm.Options{Sink: s.sink, Chunks: &recycledChunks{free: make(map[int][][]byte)}})
	s.state.SetLocal(benchOrigin)
	s.apply(command.AppendOriginOpen(nil, benchOrigin))
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	properties := content.Properties{Has: content.HasDeliveryMode | content.HasContentType, DeliveryMode: 2, ContentType: "application/octet-stream"}
	s.publish = command.Publish{Ref: ref, RoutingKey: []byte("q"), Properties: properties.Append(nil), Body: make([]byte, benchBodyBytes)}
	commands := (&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil)
	commands = (&command.OpenChannel{Ref: ref}).Append(commands)
	commands = (&command.DeclareQueue{Ref: ref, Name: "q", Durable: true}).Append(commands)
	s.batch(commands)
	return s
}

// apply applies the items as one log entry. The entry's index doubles as its time in milliseconds.
func (s *benchState) apply(items ...[]byte) {
	s.index++
	s.entry = command.AppendEntry(s.entry[:0], int64(s.index), items)
	s.state.Apply(s.index, s.entry)
}

// batch applies encoded commands as the next batch of benchOrigin.
func (s *benchState) batch(commands []byte) {
	s.seq++
	s.item = command.AppendBatch(s.item[:0], benchOrigin, s.seq, commands)
	s.apply(s.item)
}

// publishes appends n publishes that ask for a confirm.
func (s *benchState) publishes(dst []byte, n int) []byte {
	for range n {
		s.publish.Confirm++
		dst = s.publish.Append(dst)
	}
	return dst
}

// BenchmarkPublishDeliverAck measures a queue whose consumer keeps up. Each entry is filled with
// publishes, and acks the deliveries of the previous entry.
func BenchmarkPublishDeliverAck(b *testing.B) {
	for _, entryBytes := range []int{64 << 10, 256 << 10} {
		b.Run(fmt.Sprintf("entry=%dKiB", entryBytes>>10), func(b *testing.B) {
			s := newBenchState()
			ref := s.publish.Ref
			s.batch((&command.Consume{Ref: ref, Queue: "q", Tag: "c", GrantMessages: 1 << 31, GrantBytes: 1 << 31}).Append(nil))
			perEntry := entryBytes / command.PublishSizeBytes(&s.publish, benchBodyBytes)
			var commands []byte
			acked := uint64(0)
			messages := 0
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				commands = s.publishes(commands[:0], perEntry)
				for acked < uint64(messages) {
					acked++
					commands = (&command.Ack{Ref: ref, Tag: acked}).Append(commands)
				}
				commands = (&command.Grant{Ref: ref, Tag: "c", Messages: uint32(perEntry), Bytes: uint32(perEntry * benchBodyBytes)}).Append(commands)
				messages += perEntry
				b.StartTimer()
				s.batch(commands)
			}
			if s.sink.delivered != messages || s.sink.confirmed != messages {
				b.Fatalf("delivered %d of %d messages and confirmed %d, want all delivered and confirmed", s.sink.delivered, messages, s.sink.confirmed)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(messages), "ns/message")
		})
	}
}

// BenchmarkJobTypes publishes, delivers and acks jobs with and without a type. Many are unacked,
// as at full load, so a job has left the CPU's cache when its ack arrives.
func BenchmarkJobTypes(b *testing.B) {
	const perEntry, unacked = 200, 50_000
	for name, has := range map[string]uint16{"untyped": 0, "typed": content.HasType} {
		b.Run(name, func(b *testing.B) {
			s := newBenchState()
			job := content.Properties{
				Has:          content.HasDeliveryMode | content.HasMessageID | has,
				DeliveryMode: 2, MessageID: strings.Repeat("0", 36), Type: "send_welcome_email",
			}
			ref := s.publish.Ref
			s.publish.Properties = job.Append(nil)
			s.batch((&command.Consume{Ref: ref, Queue: "q", Tag: "c"}).Append(nil))
			grant := command.Grant{Ref: ref, Tag: "c", Messages: perEntry, Bytes: 2 * perEntry * benchBodyBytes}
			var commands []byte
			acked := 0
			applyEntry := func() {
				commands = s.publishes(grant.Append(commands[:0]), perEntry)
				for acked < s.sink.delivered-unacked {
					acked++
					commands = (&command.Ack{Ref: ref, Tag: uint64(acked)}).Append(commands)
				}
				s.batch(commands)
			}
			for range 2 * unacked / perEntry {
				applyEntry()
			}
			if acked == 0 {
				b.Fatalf("only %d jobs were delivered", s.sink.delivered)
			}
			b.ReportAllocs()
			for b.Loop() {
				applyEntry()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*perEntry), "ns/job")
		})
	}
}

// BenchmarkBacklog fills a queue with a million messages, reports the memory overhead per message,
// and then drains the queue.
func BenchmarkBacklog(b *testing.B) {
	const messages, perEntry = 1_000_000, 200
	for b.Loop() {
		var before, after runtime.MemStats
		s := newBenchState()
		runtime.GC()
		runtime.ReadMemStats(&before)
		var commands []byte
		for range messages / perEntry {
			commands = s.publishes(commands[:0], perEntry)
			s.batch(commands)
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		st := s.state.Stats()
		if st.Messages != messages {
			b.Fatalf("stored messages = %d, want %d", st.Messages, messages)
		}
		// This includes the chunks, which are on the Go heap in this benchmark.
		grown := int64(after.HeapAlloc) - int64(before.HeapAlloc)
		b.ReportMetric(float64(grown)/messages-benchBodyBytes, "B-beyond-body/message")
		b.ReportMetric(float64(grown-st.ChunkBytes)/messages, "heap-B/message")
		s.batch((&command.Consume{Ref: s.publish.Ref, Queue: "q", Tag: "c", NoAck: true, GrantMessages: messages, GrantBytes: 1 << 31}).Append(nil))
		if s.sink.delivered != messages {
			b.Fatalf("deliveries = %d, want %d", s.sink.delivered, messages)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/messages, "ns/message")
}
