// Package fsm is the broker's replicated state machine. It holds the virtual hosts, exchanges,
// bindings, queues, messages, users, sessions, channels and consumers, and defines what each
// command does to them.
//
// Every node applies the same log entries in the same order to its own [State], and must reach the
// same result. The package therefore uses no clock, I/O, randomness, goroutines or locks, and no
// result depends on map order. Time is a field of each log entry. Package testing/lint enforces
// these rules. The broker serializes all calls that change the State. The read-only methods, called
// views, may run concurrently with each other.
//
// The input is log entries, which mostly contain batches of commands from one node's connections
// (see package command). The output is a stream of [Effect] values, such as confirms and
// deliveries. Each node emits only the effects for its own clients, and effects never influence the
// state.
//
// # Where to start reading
//
// State.Apply in apply.go applies a log entry. The table in commands.go leads to the functions that
// validate and execute each command. A message takes this path:
//
//   - Publish: validatePublish routes the message and asks admit whether it fits, publish enqueues
//     it, and confirmPublish emits its confirm (publish.go, admission.go).
//   - Delivery: after each command, dispatch pairs a consumer with the message that selectNext
//     chooses, and deliver emits the delivery (delivery_dispatch.go, delivery_select.go).
//   - Ack or nack: settle removes, requeues or dead-letters the message (delivery_settle.go).
//
// The files are grouped by prefix:
//
//	apply*      log entries, the work limit of an entry, continuations, timers, feature levels
//	admission*  the only way into a queue, a stream or a delayed exchange; postponed messages
//	resources   the alarms that the leader puts into the log
//	identifier  everything that a client can hold on to, and how it differs between clusters
//	layout      the nodes that are standbys and serve no clients
//	origin, session, channel, consumer*
//	            the sources of commands and the receivers of deliveries
//	vhost*, exchange*, queue*
//	            the topology, retry defaults, quotas, and what happens to queued messages
//	attributes* the requests that change the attributes and tags of queues and exchanges
//	queue_key*, queue_schedul*
//	            keys, fair shares, order per key, and limits on concurrency and rate
//	feed*       routing and admitting the jobs that feeds make from the records of a topic
//	schedule    publishing the runs of cron schedules
//	publish*    routing, confirms, producer sequences, deduplication, the Send request
//	delivery_*  dispatch, acks, consumer timeouts and their renewal, poison messages
//	lease*      deliveries without a channel, as SQS has them: receives, deadlines, redrive
//	stream*     streams: appends, retention, consumer names and their stored offsets
//	topic*      Kafka topics: partitions, settings and batches
//	group       the stored offsets of Kafka's consumer groups
//	job_*       workers' reports, progress, cancellation, and the records of finished jobs
//	batch*      the members and completion jobs of batches
//	tx*         transactions
//	auth_*      the rights of sessions
//	policy*     policies
//	admin_*     the audit log, runtime parameters, tracing
//	move*       moving, replaying, editing and deleting messages, changing their headers, undo
//	kind*       the table of all kinds of objects
//	snapshot*   encodings, digests, restore and recovery
//	stats_*     counters, timings, recent failures and the set of occupied queues, for the views
//	view*       read-only access, including the job states, which Apply never computes:
//	            view_forecast.go predicts where a waiting job will go, view_dead.go decides
//	            which messages are dead, and view_jobs.go counts the jobs of all queues
//
// The objects around the message path have their own packages below internal: attachment,
// attribute, audit, auth, batch, consumergroup, feed, jobkey, kafkaproducer, parameter, running,
// schedule and transaction. They share the services of package kernel, encode themselves with
// package record, and reach this package through host.go.
//
// Package arguments parses arguments and policy definitions, store holds the messages of queues,
// stream lays out those of streams, job defines the events in job records, route matches bindings,
// regex matches names, scope evaluates the scopes of tokens, content encodes AMQP tables and
// properties, crc32c computes checksums, and feature lists the feature levels. docs/contributing.md
// explains how to add a command or a kind of object.
//
// # Terms
//
//   - An origin is a node in its role as a source of commands. Its boot is the incarnation number
//     of the node's process.
//   - A session is a client connection as the replicated state records it.
//   - A serial identifies an object. Serials come from one counter and are never reused.
//   - A replicated field is stored in snapshots. A derived field is rebuilt from replicated fields
//     on restore. A node-local field may differ between replicas and never influences a result.
//   - Each log entry has a budget for bulk work. A continuation carries the rest over to later
//     entries.
//   - Exported names, here and in package store, say "held" for unacked, "void" for a stale
//     delivery tag and "suspect" for a poison candidate. A store.Entry is a message in a queue, not
//     a log entry.
//
// # Invariants
//
// State.Check verifies these invariants after an entry:
//
//   - A message is in exactly one place. It is ready or delayed in a queue, delayed in an exchange,
//     or unacked. An unacked message is leased, or belongs to one delivery tag of a channel, to a
//     continuation, or to the deferred requeues of a queue that is being purged.
//   - A consumer that can receive a message is in its queue's waitList, and that queue has no
//     message that could be delivered.
//   - A failed or ended channel has no consumers and no unacked deliveries, and accepts no
//     commands.
//   - Derived fields, such as counts, indexes and timers, match the replicated fields.
//   - The usage of a virtual host is the sum over its queues, delayed exchanges and streams.
//   - Job records fit into the part of the quota that this usage leaves free.
//   - The pending and dead members that a batch counts are the messages that are linked to it.
//   - A postponed message has a deadline at which it is tried again.
//   - No message is overdue unless the entry's budget is spent. An expired message is never
//     delivered.
//   - One entry does about limits.bulkBudget units of bulk work at most. The logical effect of a
//     continuation is already complete.
//   - Lists of objects are in order of creation. Mass removals start with the newest object, so
//     that one entry can remove everything that belongs to a session or an origin in linear time
//     (see docs/design/state.md).
package fsm
