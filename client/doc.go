// Package client is the Go client for TriageMQ, a message broker for background jobs.
//
// The client publishes with confirms, runs handlers with retries and back-off, and reconnects
// automatically. It also works with RabbitMQ, with weaker guarantees. The guide is
// docs/clients/go.md in the TriageMQ repository.
//
// # Getting started
//
// Create one [Client] with [Open] and share it across your program. Error handling is omitted here:
//
//	c, err := client.Open(ctx, client.Config{
//		Endpoints: []string{"amqp://guest:guest@127.0.0.1:5672", "amqp://127.0.0.1:5673"},
//	})
//	type Email struct{ To string }
//	welcome := client.Job[Email]{Name: "welcome", Queue: "emails"}
//	id, err := welcome.Enqueue(ctx, c, Email{To: "ada@example.org"})
//	err = c.Work(ctx, client.ConsumerConfig{}, welcome.Handle(
//		func(ctx context.Context, d *client.Delivery, email Email) error {
//			return send(ctx, email.To) // nil finishes the job; an error retries it.
//		}))
//
// A [Job] is a name and a struct. A long job can use [Delivery.Step] to resume where its last
// attempt has stopped. Jobs are built on the messages and consumers that are described below.
//
// # Publishing
//
// [Client.Publish] returns nil when a majority of the nodes have the message on disk. An error that
// wraps [ErrRefused] means that the broker did not enqueue the message. An error that wraps
// [ErrUnknownOutcome] means that the broker may or may not have enqueued it. Any other error means
// that the message was not sent.
//
// # Consuming
//
// [Client.Handle] calls a [Handler] for each message in a queue. Use [Client.Consumer] to configure
// concurrency, timeouts, back-off and middleware. Delivery is at least once, so a handler can see
// the same message twice. Package [github.com/triagemq/triagemq/client/idempotency] skips such
// duplicates.
//
// [Queue] has settings that share the workers fairly between [Keys], keep the order of each key,
// and limit concurrency and [Rate] across all workers. A long job can report [Delivery.Progress].
// [Client.CancelJob] removes a waiting job, or cancels the context of a running one.
//
// # Batches
//
// Messages with the same Message.Batch form a batch. A message with Message.AfterBatch runs when
// all of them have finished, and its handler reads [Delivery.BatchResult]. Message.DebounceID turns
// a burst of jobs into one.
//
// # Streams
//
// A [Stream] keeps its messages after they have been read. [Client.ReadStream] reads it in order
// from any [Position], and can resume at an offset that the broker stores.
//
// # Failover
//
// If a node fails or becomes unreachable, the client connects to another node, restarts its
// consumers and resends unconfirmed messages. TriageMQ recognizes a resent message and enqueues it
// only once. While no node is reachable, calls block until their context is done, so give each
// context a deadline.
//
// If Config.Endpoints lists both sites of a cluster that has a standby site, the client also
// follows a planned switch or a promotion.
//
// # Testing
//
// Package [github.com/triagemq/triagemq/client/clienttest] runs a real broker inside a test.
package client
