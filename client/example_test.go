package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// cluster starts one broker for all examples and returns its URL. A real program lists the nodes of
// its cluster instead.
var cluster = sync.OnceValue(func() []string {
	dir, err := os.MkdirTemp("", "triagemq-examples-")
	if err != nil {
		panic(err)
	}
	b, err := clienttest.Open(dir)
	if err != nil {
		panic(err)
	}
	stopExamples = func() {
		if err := errors.Join(b.Close(), os.RemoveAll(dir)); err != nil {
			panic(err)
		}
	}
	managementURL = b.HTTP
	return []string{b.URL}
})

// managementURL is the base URL of the management API of that broker.
var managementURL string

var stopExamples = func() {}

// This example publishes a message and then consumes it.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)

	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "emails"}}}); err != nil {
		fmt.Println(err)
		return
	}
	err = c.Publish(ctx, client.Message{Key: "emails", Body: []byte("welcome ada@example.org")})
	if err != nil {
		fmt.Println(err)
		return
	}
	err = c.Consume(ctx, "emails", func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("sending: %s\n", d.Body)
		cancel() // Stop after the first message.
		return nil
	})
	fmt.Println(err)
	// Output:
	// sending: welcome ada@example.org
	// <nil>
}

// serve runs a web server and a worker in one process until ctx is done. A real program gets ctx
// from signal.NotifyContext.
func serve(ctx context.Context, listener net.Listener, welcome client.Handler) error {
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		return err
	}
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "welcomes"}}}); err != nil {
		return errors.Join(err, c.Close(ctx))
	}
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()
		if err := c.Publish(ctx, client.Message{Key: "welcomes", Body: []byte(r.FormValue("email"))}); err != nil {
			http.Error(w, "please try again", http.StatusServiceUnavailable)
		}
	})}
	ended := make(chan error, 2)
	go func() { ended <- web.Serve(listener) }()
	go func() { ended <- c.Consume(context.Background(), "welcomes", welcome) }()
	select {
	case <-ctx.Done():
	case err = <-ended: // The web server or the worker failed.
	}
	shutdown, cancel := context.WithTimeout(context.Background(), 25*time.Second) // Kubernetes allows 30 s.
	defer cancel()
	return errors.Join(err, web.Shutdown(shutdown), c.Close(shutdown)) // Stop the publishers first.
}

// This example runs a web server and a worker in one process, and shuts both down gracefully.
func Example_webApplication() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	over := make(chan error, 1)
	go func() {
		over <- serve(ctx, listener, func(_ context.Context, d *client.Delivery) error {
			fmt.Printf("welcome, %s\n", d.Body)
			stop()
			return nil
		})
	}()
	answer, err := http.PostForm("http://"+listener.Addr().String(), url.Values{"email": {"ada@example.org"}})
	if err != nil {
		fmt.Println(err)
		return
	}
	answer.Body.Close()
	fmt.Println(<-over)
	// Output:
	// welcome, ada@example.org
	// <nil>
}

// This example distinguishes the possible results of a publish.
func ExampleClient_Publish() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)

	err = c.Publish(ctx, client.Message{Key: "emials", Body: []byte("a typo")})
	switch {
	case err == nil:
		fmt.Println("confirmed")
	case errors.Is(err, client.ErrRefused):
		fmt.Println("not enqueued:", err)
	case errors.Is(err, client.ErrUnknownOutcome):
		fmt.Println("possibly enqueued:", err)
	default:
		fmt.Println("not sent:", err)
	}
	// Output: not enqueued: refused by the broker: unroutable message: queue "emials" does not exist
}

// PublishAll is much faster than publishing messages one at a time.
func ExampleClient_PublishAll() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "thumbnails"}}}); err != nil {
		fmt.Println(err)
		return
	}

	var messages []client.Message
	for i := range 1000 {
		messages = append(messages, client.Message{Key: "thumbnails", Body: fmt.Appendf(nil, "image %d", i)})
	}
	if err := c.PublishAll(ctx, messages...); err != nil {
		fmt.Println(err) // The error lists each message that failed.
		return
	}
	state, err := c.QueueState(ctx, "thumbnails")
	fmt.Println(state.Ready, err)
	// Output: 1000 <nil>
}

// The publisher's value is encoded as JSON, and Typed decodes it for the handler.
func ExampleTyped() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "invoices"}}}); err != nil {
		fmt.Println(err)
		return
	}

	type invoice struct {
		Customer string
		Cents    int
	}
	if err := c.Publish(ctx, client.Message{Key: "invoices", Value: invoice{"ada", 4200}}); err != nil {
		fmt.Println(err)
		return
	}
	err = c.Consume(ctx, "invoices", client.Typed(func(_ context.Context, _ *client.Delivery, v invoice) error {
		fmt.Printf("%s owes %d cents\n", v.Customer, v.Cents)
		cancel()
		return nil
	}))
	fmt.Println(err)
	// Output:
	// ada owes 4200 cents
	// <nil>
}

// A rejected message is dead-lettered immediately, together with the text of the error.
func ExampleReject() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	err = c.Declare(ctx, client.Topology{
		Exchanges: []client.Exchange{{Name: "failed", Kind: client.Fanout}},
		Queues:    []client.Queue{{Name: "sms", DeadLetterExchange: "failed"}, {Name: "failed.sms"}},
		Bindings:  []client.Binding{{From: "failed", Queue: "failed.sms"}},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := c.Publish(ctx, client.Message{Key: "sms", Body: []byte("your order has shipped")}); err != nil {
		fmt.Println(err)
		return
	}

	go func() {
		_ = c.Consume(ctx, "sms", func(context.Context, *client.Delivery) error {
			return client.Reject(errors.New("missing phone number"))
		})
	}()
	err = c.Consume(ctx, "failed.sms", func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("dead letter: %s (%s)\n", d.Body, d.FailureReason())
		cancel()
		return nil
	})
	fmt.Println(err)
	// Output:
	// dead letter: your order has shipped (missing phone number)
	// <nil>
}

// A message that keeps failing is retried with back-off, and then moves to triagemq.dead.
func ExampleQueue_retry() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	err = c.Declare(ctx, client.Topology{Queues: []client.Queue{{
		Name:          "payments",
		Retry:         client.Backoff{Min: 100 * time.Millisecond, Max: time.Minute},
		DeliveryLimit: 2,
	}}})
	if err != nil {
		fmt.Println(err)
		return
	}
	if err := c.Publish(ctx, client.Message{Key: "payments", Body: []byte("order 7")}); err != nil {
		fmt.Println(err)
		return
	}

	work, stop := context.WithCancel(ctx)
	defer stop()
	err = c.Consume(work, "payments", func(_ context.Context, d *client.Delivery) error {
		fmt.Println("attempt", d.Failures+1)
		if d.Failures == 2 {
			stop() // This is the last attempt.
		}
		return errors.New("the bank is down")
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	err = c.Consume(ctx, "triagemq.dead", func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("dead letter: %s (%s)\n", d.Body, d.FailureReason())
		cancel()
		return nil
	})
	fmt.Println(err)
	// Output:
	// attempt 1
	// attempt 2
	// attempt 3
	// dead letter: order 7 (the bank is down)
	// <nil>
}

// This worker acknowledges an order and publishes two follow-up jobs in one transaction.
func ExampleDelivery_Publish() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "orders"}, {Name: "packing"}, {Name: "billing"}}}); err != nil {
		fmt.Println(err)
		return
	}
	if err := c.Publish(ctx, client.Message{Key: "orders", Body: []byte("order 7")}); err != nil {
		fmt.Println(err)
		return
	}

	worker, err := c.Consumer(client.ConsumerConfig{Queue: "orders", Transactional: true})
	if err != nil {
		fmt.Println(err)
		return
	}
	err = worker.Run(ctx, func(ctx context.Context, d *client.Delivery) error {
		defer cancel()
		return d.Publish(ctx, client.Message{Key: "packing", Body: d.Body}, client.Message{Key: "billing", Body: d.Body})
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, queue := range []string{"orders", "packing", "billing"} {
		state, err := c.QueueState(context.Background(), queue)
		fmt.Println(queue, state.Ready, err)
	}
	// Output:
	// orders 0 <nil>
	// packing 1 <nil>
	// billing 1 <nil>
}

// This example sends a request through a queue and waits for the response.
func ExampleClient_Request() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "rates"}}}); err != nil {
		fmt.Println(err)
		return
	}
	go func() {
		_ = c.Consume(ctx, "rates", func(ctx context.Context, d *client.Delivery) error {
			return d.Reply(ctx, client.Message{Body: append(d.Body, " 1.08"...)})
		})
	}()

	answer, err := c.Request(ctx, client.Message{Key: "rates", Body: []byte("EUR/USD")})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Printf("%s\n", answer.Body)
	// Output: EUR/USD 1.08
}

// With Subscribe, every instance of a program receives every event.
func ExampleConsumerConfig_subscribe() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Exchanges: []client.Exchange{{Name: "events", Kind: client.Topic}}}); err != nil {
		fmt.Println(err)
		return
	}

	instance, err := c.Consumer(client.ConsumerConfig{Subscribe: []client.Binding{{From: "events", Key: "price.#"}}})
	if err != nil {
		fmt.Println(err)
		return
	}
	go func() { // Publish returns ErrUnroutable until the subscription exists.
		for ctx.Err() == nil && c.Publish(ctx, client.Message{Exchange: "events", Key: "price.changed"}) != nil {
		}
	}()
	err = instance.Run(ctx, func(_ context.Context, d *client.Delivery) error {
		fmt.Println(d.Key)
		cancel()
		return nil
	})
	fmt.Println(err)
	// Output:
	// price.changed
	// <nil>
}

// A message with a Delay reaches its queue only after the delay has passed.
func ExampleMessage_delay() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "reminders"}}}); err != nil {
		fmt.Println(err)
		return
	}
	began := time.Now()
	if err := c.Publish(ctx, client.Message{Key: "reminders", Delay: 300 * time.Millisecond}); err != nil {
		fmt.Println(err)
		return
	}
	err = c.Consume(ctx, "reminders", func(context.Context, *client.Delivery) error {
		fmt.Println("early:", time.Since(began) < 300*time.Millisecond)
		cancel()
		return nil
	})
	fmt.Println(err)
	// Output:
	// early: false
	// <nil>
}

// This example numbers the rows of an outbox table, which needs no idempotency key for each row.
// Each row is enqueued only once, even if the program restarts and publishes it again. Package
// outbox does this for PostgreSQL and MySQL.
func ExamplePublisherConfig_outbox() {
	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	if err := c.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "statements"}}}); err != nil {
		fmt.Println(err)
		return
	}
	type outboxRow struct {
		producer string // empty until the relay has numbered the row
		sequence uint64
		body     []byte
	}
	rows := []*outboxRow{{body: []byte("ada owes 42.00")}, {body: []byte("bob owes 7.00")}}

	publish := func(row *outboxRow) error {
		// A real relay keeps one Publisher for each name.
		outbox, err := c.Publisher(client.PublisherConfig{Producer: row.producer})
		if err != nil {
			return err
		}
		defer outbox.Close(ctx)
		err = outbox.Publish(ctx, client.Message{Key: "statements", Sequence: row.sequence, Body: row.body})
		return err
	}
	for range 2 { // The second run simulates a restart before the rows were deleted.
		name, last := "outbox-"+rand.Text(), uint64(0)
		if rows[0].producer == "" { // No row has a number.
			for _, row := range rows { // UPDATE outbox SET producer = ?, sequence = ? WHERE id = ?
				last++
				row.producer, row.sequence = name, last
			}
		}
		for _, row := range rows { // SELECT … WHERE sequence IS NOT NULL ORDER BY sequence
			if err := publish(row); err != nil {
				fmt.Println(err)
				return
			}
		}
	}
	state, err := c.QueueState(ctx, "statements")
	fmt.Println(state.Ready, err)
	// Output: 2 <nil>
}
