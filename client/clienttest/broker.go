// Package clienttest runs a real TriageMQ node inside a test process.
//
// The node listens on free loopback ports and keeps its data in a temporary directory. It runs the
// same code as "triagemq server", including fsync.
//
//	func TestSignup(t *testing.T) {
//		c := clienttest.Start(t).Client(t)
//		// Call the code under test, which declares "emails" and publishes with c.
//		d := clienttest.Next(t, c, "emails")
//		// Check d.Body.
//	}
package clienttest

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// Broker is a running single-node broker. Create one with [Start] or [Open].
type Broker struct {
	// URL is the AMQP URL, including the login, for client.Config.Endpoints or any other AMQP 0-9-1
	// client.
	URL string

	// HTTP is the base URL of the management API.
	HTTP string

	conf node.Config
	node *node.Node
}

const timeout = 30 * time.Second // generous, so that tests pass on an overloaded machine

// Start starts a broker and stops it when the test ends.
func Start(t testing.TB) *Broker {
	t.Helper()
	b, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// Open starts a broker that keeps its data under dir. The caller must call [Broker.Close]. Use Open
// in TestMain to share one broker between tests.
func Open(dir string) (*Broker, error) {
	conf := node.Default()
	conf.DataDir, conf.LogLevel = filepath.Join(dir, "triagemq"), "error"
	conf.AMQPAddr, conf.HTTPAddr, conf.PeerAddr, conf.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	// A single node has no peers to wait for, so it can elect itself quickly.
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	conf.DiskFreeLow, conf.CheapDefaultPass = 0, true
	b := &Broker{conf: conf}
	return b, b.open()
}

func (b *Broker) open() error {
	n, err := node.Open(b.conf)
	if err != nil {
		return fmt.Errorf("starting a broker: %w", err)
	}
	b.node = n
	// Keep the ports for Restart.
	b.conf.AMQPAddr, b.conf.HTTPAddr = n.AMQPAddr(), n.HTTPAddr()
	b.URL, b.HTTP = fmt.Sprintf("amqp://guest:guest@%s", n.AMQPAddr()), "http://"+n.HTTPAddr()
	return nil
}

// Close stops the broker.
func (b *Broker) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := b.node.Close(ctx); err != nil {
		return fmt.Errorf("stopping the broker: %w", err)
	}
	return nil
}

// Restart stops the broker and starts it again with the same data and addresses. All clients lose
// their connections. Confirmed messages in durable queues are kept.
func (b *Broker) Restart(t testing.TB) {
	t.Helper()
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := b.open(); err != nil {
		t.Fatal(err)
	}
}

// Next waits for the next message in a queue, acknowledges it and returns it. It fails the test if
// no message arrives within 30 seconds.
func Next(t testing.TB, c *client.Client, queue string) *client.Delivery {
	t.Helper()
	consumer, err := c.Consumer(client.ConsumerConfig{Queue: queue, Prefetch: 1})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var next *client.Delivery
	err = consumer.Run(ctx, func(_ context.Context, d *client.Delivery) error {
		next = d
		cancel() // take no further message
		return nil
	})
	if next == nil {
		t.Fatalf("no message in queue %q within %v: %v", queue, timeout, err)
	}
	return next
}

// Client returns a client that is connected to the broker. The client is closed when the test ends.
func (b *Broker) Client(t testing.TB) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: []string{b.URL}, Name: t.Name()})
	if err != nil {
		t.Fatalf("connecting to the broker: %v", err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if err := c.Close(ctx); err != nil {
			t.Errorf("closing the client: %v", err)
		}
	})
	return c
}
