package segment

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

// BenchmarkAppend measures one message, in entries of 100 that go to one stream or fan out to many.
func BenchmarkAppend(b *testing.B) {
	for _, c := range []struct{ streams, sizeBytes int }{{1, 100}, {1, 10_000}, {100, 100}, {10_000, 100}} {
		b.Run(fmt.Sprintf("streams=%d/bytes=%d", c.streams, c.sizeBytes), func(b *testing.B) {
			n, m := newNode(b, stream.Retention{Bytes: 256 << 20}), message(1, 0, c.sizeBytes)
			logs := make([]stream.Log, c.streams)
			for i := range logs {
				logs[i] = stream.NewLog(uint64(i + 1))
			}
			b.SetBytes(int64(c.sizeBytes))
			for i := 0; b.Loop(); i++ {
				log := &logs[i%c.streams]
				log.Append(&n.sink, m, 0, n.retention)
				if log.Trim(0, n.retention); c.streams > 1 || i%100 == 0 {
					n.Publish(*log.View())
				}
			}
		})
	}
}

// filled returns a node whose stream has two segments of the default size.
func filled(b *testing.B, sizeBytes int) (n *node, messages int) {
	n, messages = newNode(b, stream.Retention{}), 100<<20/(sizeBytes+40)
	n.apply(messages, sizeBytes, 1)
	check(b, n.flush())
	return n, messages
}

// BenchmarkReplay measures one message from the page cache.
func BenchmarkReplay(b *testing.B) {
	for _, sizeBytes := range []int{100, 10_000, 16 << 20} {
		b.Run(fmt.Sprint("bytes=", sizeBytes), func(b *testing.B) {
			n, _ := filled(b, sizeBytes)
			r, ctx := n.reader(1, stream.Position{}), b.Context()
			b.SetBytes(int64(sizeBytes))
			for b.Loop() {
				if _, ok, err := r.TryNext(ctx); !ok {
					check(b, err)
					r = n.reader(1, stream.Position{})
				}
			}
		})
	}
}

// BenchmarkSeek measures opening a reader at a random time, and reading one message.
func BenchmarkSeek(b *testing.B) {
	n, messages := filled(b, 100)
	for b.Loop() {
		offset := rand.Uint64N(uint64(messages))
		r, err := n.Read(1, stream.Position{TimeMillis: int64(10 * offset)})
		check(b, err)
		expect(b, r, 1, offset, offset+1)
		r.Close()
	}
}

// BenchmarkTail measures the time from apply until a waiting reader has the message.
func BenchmarkTail(b *testing.B) {
	n := newNode(b, stream.Retention{})
	n.apply(0, 0, 1)
	r, received := n.reader(1, stream.Position{}), make(chan struct{})
	go func() {
		defer close(received)
		for {
			if _, ok, err := r.TryNext(b.Context()); ok {
				received <- struct{}{}
			} else if err != nil || r.Wait(b.Context()) != nil {
				return
			}
		}
	}()
	for b.Loop() {
		n.apply(1, 100, 1)
		<-received
	}
	n.remove(1)
	<-received
}
