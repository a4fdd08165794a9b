package client_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// backgroundReader is a call of ReadStream that runs in a goroutine of the test.
type backgroundReader struct {
	backgroundConsumer
	handled chan *client.Delivery // the deliveries for which the handler returned nil
}

// readStream reads a stream until the reader is stopped or the test ends. handle may be nil.
func readStream(t *testing.T, c *client.Client, conf client.ReaderConfig, handle client.Handler) *backgroundReader {
	ctx, cancel := context.WithCancel(context.Background())
	x := &backgroundReader{backgroundConsumer{stop: cancel, ended: make(chan error, 1)}, make(chan *client.Delivery, 1000)}
	conf.Retry = client.Backoff{Min: time.Millisecond, Max: 5 * time.Millisecond}
	var run sync.WaitGroup
	run.Go(func() {
		x.ended <- c.ReadStream(ctx, conf, func(ctx context.Context, d *client.Delivery) error {
			if handle != nil {
				if err := handle(ctx, d); err != nil {
					return err
				}
			}
			x.handled <- d
			return nil
		})
	})
	t.Cleanup(func() {
		cancel()
		run.Wait()
	})
	return x
}

// expect checks the offsets of the next messages that are handled. Each body must be its offset.
func (x *backgroundReader) expect(t *testing.T, offsets ...int) {
	t.Helper()
	for _, want := range offsets {
		if d := receive(t, "a message", x.handled); d.Offset != uint64(want) || !slices.Equal(d.Body, numbered(want)) {
			t.Fatalf("handled offset %d with the body %q, want %d", d.Offset, d.Body, want)
		}
	}
}

// newStream declares a stream of n messages.
func newStream(t *testing.T, c *client.Client, name string, n int) {
	t.Helper()
	declare(t, c, client.Topology{Streams: []client.Stream{{Name: name}}})
	appendRange(t, c, name, 0, n)
}

// appendRange publishes the numbers from first up to end. Their filter value is "even" or "odd".
func appendRange(t *testing.T, c *client.Client, stream string, first, end int) {
	t.Helper()
	var messages []client.Message
	for i := first; i < end; i++ {
		messages = append(messages, client.Message{Key: stream, Body: numbered(i), FilterValue: []string{"even", "odd"}[i%2]})
	}
	publish(t, c, messages...)
}

func awaitConsumers(t *testing.T, c *client.Client, stream string, n int) {
	t.Helper()
	eventually(t, "the readers of "+stream, func() bool {
		state, err := c.QueueState(t.Context(), stream)
		return err == nil && state.Consumers == n
	})
}

func TestStreamPositions(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	newStream(t, c, "s", 4)
	cases := map[*backgroundReader][]int{}
	for _, x := range []struct {
		conf client.ReaderConfig
		want []int
	}{
		{client.ReaderConfig{From: client.FromFirst(), Prefetch: 1}, []int{0, 1, 2, 3, 4}},
		{client.ReaderConfig{From: client.FromLast()}, []int{3, 4}},
		{client.ReaderConfig{}, []int{4}},
		{client.ReaderConfig{From: client.FromOffset(2)}, []int{2, 3, 4}},
		{client.ReaderConfig{From: client.FromOffset(1 << 63)}, []int{4}},
		{client.ReaderConfig{From: client.FromAge(time.Hour)}, []int{0, 1}},
		{client.ReaderConfig{From: client.FromTime(time.Time{})}, []int{0, 1}},
		{client.ReaderConfig{From: client.FromTime(time.Now().Add(time.Hour))}, []int{4}},
		{client.ReaderConfig{From: client.FromFirst(), Filter: []string{"even", "other"}}, []int{0, 2, 4}},
	} {
		x.conf.Stream = "s"
		cases[readStream(t, c, x.conf, nil)] = x.want
	}
	awaitConsumers(t, c, "s", len(cases))
	appendRange(t, c, "s", 4, 5)
	for reader, want := range cases {
		reader.expect(t, want...)
		reader.finish(t)
	}
	if state, err := c.StreamState(t.Context(), "s"); state != (client.StreamState{First: 0, Next: 5}) || err != nil {
		t.Errorf("StreamState() = %+v, %v; want the offsets from 0 up to 5", state, err)
	}
}

func TestStreamHandlerErrors(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	newStream(t, c, "s", 4)
	errBad := errors.New("bad message")
	for _, name := range []string{"", "named"} {
		x := readStream(t, c, client.ReaderConfig{Stream: "s", Name: name, From: client.FromFirst()}, func(_ context.Context, d *client.Delivery) error {
			switch {
			case d.Offset < 2 && d.Failures == 0:
				return errBad
			case d.Offset == 1 && d.Failures == 1:
				panic("the second attempt")
			case d.Offset == 3:
				return client.Reject(errBad)
			}
			return nil
		})
		x.expect(t, 0, 1, 2)
		err := receive(t, "the reader to stop", x.ended)
		if expectError(t, err, errBad); !strings.Contains(err.Error(), "offset 3") {
			t.Errorf("ReadStream() = %v, want an error that names offset 3", err)
		}
	}

	// The name is still at the rejected message, and an operator can move a reader past it.
	failing := make(chan uint64, 1)
	x := readStream(t, c, client.ReaderConfig{Stream: "s", Name: "named"}, func(_ context.Context, d *client.Delivery) error {
		if d.Failures == 0 && d.Offset <= 3 {
			failing <- d.Offset
		}
		return map[uint64]error{3: errBad}[d.Offset]
	})
	if offset := receive(t, "the first attempt", failing); offset != 3 {
		t.Fatalf("the name resumed at offset %d, want 3", offset)
	}
	appendRange(t, c, "s", 4, 5)
	manage(t, b, http.MethodPut, "streams/%2F/s/offsets/named", `{"offset": 4}`)
	x.expect(t, 4)
}

// TestStreamStopAndTakeover checks that a standby continues exactly after the message that the
// active reader was handling when it was stopped.
func TestStreamStopAndTakeover(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	newStream(t, c, "s", 5)
	conf := client.ReaderConfig{Stream: "s", Name: "index", From: client.FromFirst()}
	running, proceed := make(chan bool), make(chan bool)
	active := readStream(t, c, conf, func(ctx context.Context, d *client.Delivery) error {
		if d.Offset == 2 {
			close(running)
			select {
			case <-proceed:
			case <-t.Context().Done():
			}
		}
		return ctx.Err()
	})
	receive(t, "the third message", running)
	standby := readStream(t, c, conf, nil)
	awaitConsumers(t, c, "s", 2)
	active.stop()
	close(proceed)
	active.finish(t)
	active.expect(t, 0, 1, 2)
	standby.expect(t, 3, 4)
}

// TestStreamReaderReconnects checks that readers get the messages that are published while they are
// disconnected, even if they have received nothing before.
func TestStreamReaderReconnects(t *testing.T) {
	b := clienttest.Start(t)
	proxy, direct := newProxy(t, b), connect(t, b)
	c := open(t, client.Config{Endpoints: []string{proxy.URL()}})
	newStream(t, direct, "s", 2)
	first := readStream(t, c, client.ReaderConfig{Stream: "s", From: client.FromFirst()}, nil)
	next := readStream(t, c, client.ReaderConfig{Stream: "s"}, nil)
	named := readStream(t, c, client.ReaderConfig{Stream: "s", Name: "n"}, nil)
	first.expect(t, 0, 1)
	awaitConsumers(t, direct, "s", 3)
	proxy.Stall()
	appendRange(t, direct, "s", 2, 4)
	proxy.Cut()
	proxy.Resume()
	appendRange(t, direct, "s", 4, 5)
	for _, x := range []*backgroundReader{first, next, named} {
		x.expect(t, 2, 3, 4)
	}

	// The offsets of a stream that was created again have nothing to do with the reader's.
	proxy.Stall()
	deleteQueue(t, b, "s")
	newStream(t, direct, "s", 1)
	proxy.Cut()
	proxy.Resume()
	expectError(t, receive(t, "the reader to stop", first.ended), client.ErrRefused)
}

// TestStreamTransaction checks that a refused commit neither publishes nor moves the offset.
func TestStreamTransaction(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	newStream(t, c, "s", 3)
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "out"}}})
	conf := client.ReaderConfig{Stream: "s", Name: "n", From: client.FromFirst(), Transactional: true}
	x := readStream(t, c, conf, func(ctx context.Context, d *client.Delivery) error {
		messages := []client.Message{{Key: "out", Body: d.Body}}
		if d.Offset == 1 && d.Failures == 0 {
			messages = append(messages, client.Message{Key: "missing"})
		}
		return d.Publish(ctx, messages...)
	})
	x.expect(t, 0, 1, 1, 2)
	x.finish(t)
	expectBodies(t, c, "out", "0", "1", "2")
}

func TestStreamMistakes(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q"}}, Streams: []client.Stream{{Name: "s", AgeMax: 48 * time.Hour, BytesMax: 1 << 20}}})
	declare(t, c, client.Topology{Streams: []client.Stream{{Name: "s", Arguments: client.Headers{"x-max-age": "2D", "x-max-length-bytes": 1 << 20}}}})
	ctx, ignore := t.Context(), func(context.Context, *client.Delivery) error { return nil }
	for want, err := range map[string]error{
		"read it with Client.ReadStream": c.Handle(ctx, "s", ignore),
		"is not a stream":                c.ReadStream(ctx, client.ReaderConfig{Stream: "q"}, ignore),
		"NOT_FOUND":                      c.ReadStream(ctx, client.ReaderConfig{Stream: "none"}, ignore),
		"Stream is required":             c.ReadStream(ctx, client.ReaderConfig{}, ignore),
		"requires Name":                  c.ReadStream(ctx, client.ReaderConfig{Stream: "s", Transactional: true}, ignore),
		"the handler is nil":             c.ReadStream(ctx, client.ReaderConfig{Stream: "s"}, nil),
		"must not be negative":           c.Declare(ctx, client.Topology{Streams: []client.Stream{{Name: "t", AgeMax: -1}}}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one that contains %q", err, want)
		}
	}
}
