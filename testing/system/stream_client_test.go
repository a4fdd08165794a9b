package system

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestClientReadsAStreamThroughAKill kills the node of the Go client's readers while messages are
// published. A reader without a name must see each message once, even one that had received nothing
// before the kill. A transactional reader must copy each message once.
func TestClientReadsAStreamThroughAKill(t *testing.T) {
	t.Parallel()
	const half = 200
	cluster := harness.Start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	victim, err := cluster.AwaitLeader(ctx)
	check(t, err)
	open := func(n *harness.Node) *client.Client {
		c, err := client.Open(ctx, client.Config{Endpoints: []string{n.URL()}, Logger: slog.New(slog.DiscardHandler)})
		check(t, err)
		t.Cleanup(func() { _ = c.Close(ctx) })
		return c
	}
	// The client learns the addresses of the other nodes from its first one.
	reader, survivor := open(victim), open(cluster.Others(victim)[0])
	check(t, survivor.Declare(ctx, client.Topology{Streams: []client.Stream{{Name: "events"}, {Name: "copies"}, {Name: "quiet"}}}))
	publish := func(stream string, first int) {
		messages := make([]client.Message, half)
		for i := range messages {
			messages[i] = client.Message{Key: stream, Body: fmt.Append(nil, first+i)}
		}
		check(t, survivor.PublishAll(ctx, messages...))
	}
	read := func(conf client.ReaderConfig, handle client.Handler) {
		running.Go(func() {
			if err := reader.ReadStream(ctx, conf, handle); err != nil {
				t.Errorf("reading %s: %v", conf.Stream, err)
			}
		})
	}
	bodies := map[string]chan string{}
	for _, stream := range []string{"events", "copies", "quiet"} {
		received := make(chan string, 4*half)
		bodies[stream] = received
		read(client.ReaderConfig{Stream: stream}, func(_ context.Context, d *client.Delivery) error {
			received <- string(d.Body)
			return nil
		})
		check(t, harness.Poll(ctx, func() error {
			if state, err := survivor.QueueState(ctx, stream); err != nil || state.Consumers == 0 {
				return fmt.Errorf("%s has no reader yet (error: %v)", stream, err)
			}
			return nil
		}))
	}
	read(client.ReaderConfig{Stream: "events", Name: "copier", From: client.FromFirst(), Transactional: true}, func(ctx context.Context, d *client.Delivery) error {
		return d.Publish(ctx, client.Message{Key: "copies", Body: d.Body})
	})
	expect := func(stream string, first, end int) {
		t.Helper()
		for want := first; want < end; want++ {
			select {
			case got := <-bodies[stream]:
				if got != fmt.Sprint(want) {
					t.Fatalf("the reader of %s received message %s, want %d", stream, got, want)
				}
			case <-ctx.Done():
				t.Fatalf("the reader of %s did not receive message %d", stream, want)
			}
		}
	}

	publish("events", 0)
	expect("copies", 0, 10)
	// While the node is paused, its readers cannot know that they are missing messages.
	victim.Pause()
	publish("events", half)
	publish("quiet", 0)
	victim.Kill()
	expect("events", 0, 2*half)
	expect("quiet", 0, half)
	expect("copies", 10, 2*half)
}
