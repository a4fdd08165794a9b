package segment

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// applyBatch appends a compressed batch to stream 1. Its values are the bodies of message.
func (n *node) applyBatch(count, sizeBytes int) {
	n.apply(0, 0, 1)
	log := n.logs[1]
	first := log.View().Next
	var builder kafkabatch.Builder
	var plain []byte
	for i := range count {
		plain = builder.Add(plain, int64(i), &kafkabatch.Entry{Value: message(1, first+uint64(i), sizeBytes).Body})
	}
	builder.Finish(plain)
	data := slices.Concat(plain[:kafkabatch.HeaderBytes], snappy.Encode(nil, plain[kafkabatch.HeaderBytes:]))
	binary.BigEndian.PutUint16(data[21:], uint16(kafkabatch.Snappy))
	log.AppendBatch(&n.sink, &stream.Batch{Data: data, Count: uint32(count)}, int64(10*first), n.retention)
	n.Publish(*log.View())
}

func TestReaderExpandsBatches(t *testing.T) {
	const sizeBytes, end = 50, 12
	n := newNode(t, stream.Retention{})
	n.applyBatch(5, sizeBytes)
	n.apply(2, sizeBytes, 1)
	n.applyBatch(1, sizeBytes)
	n.applyBatch(4, sizeBytes)
	for name, between := range map[string]func(*Reader){
		"keeping the batch":   func(*Reader) {},
		"releasing it":        (*Reader).Release,
		"holding it too long": func(r *Reader) { r.expansion.openedAt = time.Time{} },
	} {
		for first := range uint64(end) {
			r, err := n.Read(1, stream.Position{Offset: first})
			check(t, err)
			for offset := first; offset < end; offset++ {
				record, _, err := r.TryNext(t.Context())
				check(t, err)
				if record.Offset != offset || !bytes.Equal(record.Body, message(1, offset, sizeBytes).Body) {
					t.Fatalf("%s, from %d: got %q at offset %d, want offset %d", name, first, record.Body, record.Offset, offset)
				}
				between(r)
			}
			if record, ok, _ := r.TryNext(t.Context()); ok {
				t.Fatalf("%s, from %d: offset %d follows the end", name, first, record.Offset)
			}
			r.Close()
		}
	}
}

func TestBodyOfABatchOutlivesItsReader(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.applyBatch(2, 1<<20)
	r, err := n.Read(1, stream.Position{})
	check(t, err)
	record, _, err := r.TryNext(t.Context())
	check(t, err)
	body, err := r.OpenBody(&record)
	check(t, err)
	defer body.Close()
	clear(record.Body)
	r.Close()
	got, err := io.ReadAll(body)
	check(t, err)
	if !bytes.Equal(got, message(1, 0, 1<<20).Body) {
		t.Error("the body has changed")
	}
}

// This test runs in a child process, because its limit applies to all files of a process.
func TestBodyOfABatchIsReadableOnAFullDisk(t *testing.T) {
	const childVariable, sizeBytes = "TEST_WITH_FILE_SIZE_LIMIT", 1 << 20
	if os.Getenv(childVariable) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), childVariable+"=1")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	n := newNode(t, stream.Retention{})
	n.applyBatch(1, sizeBytes)
	r := n.reader(1, stream.Position{})
	record, _, err := r.TryNext(t.Context())
	check(t, err)
	var usual syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &usual))
	check(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: sizeBytes / 2, Max: usual.Max}))
	body, err := r.OpenBody(&record)
	check(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &usual))
	check(t, err)
	defer body.Close()
	got, err := io.ReadAll(body)
	check(t, err)
	if !bytes.Equal(got, message(1, 0, sizeBytes).Body) {
		t.Error("the body has changed")
	}
}

func TestSlowReaderLetsAnotherDecompressItsBatch(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode(t, stream.Retention{})
		n.batches = kafkabatch.NewDecoder(1) // one batch at a time
		n.applyBatch(3, 10)
		slow, other := n.reader(1, stream.Position{}), n.reader(1, stream.Position{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		next := func(r *Reader) error {
			_, _, err := r.TryNext(ctx)
			return err
		}
		check(t, next(slow))
		served := make(chan error, 1)
		go func() {
			err := next(other)
			other.Release()
			served <- err
		}()
		time.Sleep(batchHoldTime / 2)
		check(t, next(slow))
		if len(served) > 0 {
			t.Error("the first reader has lost its batch early")
		}
		time.Sleep(batchHoldTime)
		check(t, next(slow))
		check(t, <-served)
	})
}

func TestAbortedCacheIsBounded(t *testing.T) {
	var c abortedCache
	table := make([]stream.AbortedRange, stream.AbortedRangesMax)
	for i := range uint64(200) {
		segment := stream.Segment{Next: i}
		c.put(segment, table)
		c.put(segment, table)
		if _, ok := c.get(segment); !ok || len(c.tables) != min(int(i)+1, 63) {
			t.Fatalf("after %d tables, the cache has %d (the last one: %t)", i+1, len(c.tables), ok)
		}
	}
}
