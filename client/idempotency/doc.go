// Package idempotency prevents a handler from processing the same message twice.
//
// A message can arrive again because a worker died before acknowledging it, because a connection
// was lost, or because it was published twice. The [Once] middleware records processed messages in
// a [Store], and acknowledges duplicates without calling the handler:
//
//	consumer, err := c.Consumer(client.ConsumerConfig{
//		Queue: "emails",
//		Wrap:  []client.Middleware{idempotency.Once(store, idempotency.Config{})},
//	})
//
// Use [Memory] for a single process and for tests. For several processes, use the redisstore or
// sqlstore module. Package storetest tests your own implementation of Store.
//
// Once cannot prevent every duplicate. If a worker dies after it has done the work but before
// [Store.Finish] records that, the work is done again. If the work is a change to an SQL database,
// sqlstore closes this gap by recording the message in the same transaction. See
// docs/jobs/idempotency.md for how to choose.
package idempotency
