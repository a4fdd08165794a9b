// Package history defines the record of a chaos run: the requests of clients, the responses, and
// the injected faults. A history is a file of JSON lines in the order in which the events happened.
// Recorder writes it during a run, Reader reads it for checkers and reports, and WriteEDN converts
// it for Jepsen's checkers. Histories of earlier versions must stay readable.
//
// The first line is the Header, and every other line is an Event. As in Jepsen, an operation starts
// with an invoke event and completes with one of three types:
//   - ok: the operation has taken effect.
//   - fail: the operation has not taken effect, and never will.
//   - info: the operation is indeterminate, and may take effect at any time.
//
// A process runs one operation at a time. After an info event, a new process replaces it. An
// observation, such as a delivery, is a single ok event without an invocation.
//
// # Events of workloads
//
// Each item gives Event.F, the possible types of the completion, and the fields of Value in use.
//   - publish (ok, fail, info): ID, Producer, Priority, DelayMillis, ExpiryMillis, Key. An ok is
//     a confirm. A fail is a refusal, so the message is in no queue.
//   - consume (observation): Queue. The process is about to consume on a new channel. Everything
//     that it receives from now on is dispatched after this event.
//   - deliver (observation): ID, Queue, Redelivered. Reason is set for a dead letter, and Token for
//     a queue with a single active consumer or with keys. A scheduled run also has Key, which is
//     the name of its schedule, and DueMillis. Runs have the same ID if these two are the same.
//   - ack (ok, info): ID, Queue, and the Token of the delivery. An ok means that the broker has
//     answered a later request on the same channel, so the ack has taken effect.
//   - nack (ok, info): ID, Queue, Token. The message is requeued.
//   - reject (ok, info): ID, Queue. The message is removed from its queue.
//   - move (ok, fail, info): ID, Queue. A transaction acknowledges the message and publishes it to
//     the workload's last queue.
//   - left (observation): Queue, Count. The broker reports Count ready and unacked messages after
//     the drain. There is one such event for each of the workload's queues.
//   - create, remove, look (ok, fail, info): Key. These are the topology operations. The result of
//     a lookup is Present.
//   - fill (ok, fail, info): ID, Key (the group), Count (the size in bytes). This is a publish of a
//     triage workload. These come in bursts, and do not count toward throughput.
//   - operate (ok, fail, info): Operation. An ok means that it is complete. After an info, it may
//     be partly done, and is retried. A fail is a refusal, and ends the workload.
//   - found (observation): ID, Queue, Corrupt. The management API lists this message.
//   - census (observation): Count. The found events since the last census are a complete listing of
//     the workload's queues.
//   - schedule (observation): Key, Schedule. A node reports this status of a schedule. The status
//     may be out of date.
//
// In the ordered-triage workload, a fill also has Priority and OrderedKey, a deliver has Revision,
// and a found has Revision and Retrying.
//
// SQS workloads record a consume before each ReceiveMessage, and a deliver for each message of the
// response. The deliver also has LeaseMillis, and the message's receive count as Count. A delivery
// is followed by at most one of each of these operations, in this order:
//   - extend (ok, fail, info): ID, Queue, Count, LeaseMillis. This is ChangeMessageVisibility.
//   - delete (ok, fail, info): ID, Queue, Count. Unlike an ack, it may succeed and leave the
//     message in its queue, if the message has been received again.
//
// In the stream workload, a publish also has Count (the size of the body in bytes) and, if it is
// part of one, Transaction. The readers of streams record these events, with the stream as Queue:
//   - open (ok, fail, info): Start, Offset, Consumer. This is a basic.consume. The following events
//     of the process belong to this consumer.
//   - read (observation): ID, Offset, Redelivered. The consumer has received a message.
//   - done, again (observations): ID, Offset. A named consumer is about to ack or requeue a
//     message.
//   - store (ok, info): A named consumer closes its channel. After an ok, its acks are stored.
//   - end (observation): The consumer has read the whole stream after the drain.
//   - lag (observation): At the end of the drain, the consumers with the name Consumer have not
//     received the last Count messages.
//
// In the records workload, an ack or a nack also has Count (the number of the attempt), and the
// Text and Failed of the report that precedes it. After the left event, each node gets these:
//   - record (observation): ID, Offset, JobEvent, Checksum. The node lists this event of a job.
//   - search (observation): ID, Search. The node finds these jobs in the workload's queue.
//   - exported (observation): The node's events are complete, and end before Offset. The broker has
//     skipped Count events during the run.
//
// In the cancel workload, deliveries and settlements have a Token. It has two more operations:
//   - cancel (ok, fail, info): ID, Queue. An ok is a confirm. A fail means that nothing was
//     canceled.
//   - progress (ok, fail, info): ID, Queue, Token. A worker reports that it is running the job. A
//     fail means that the job has been canceled or is not running.
//
// In the checkpoint workload, an attempt saves its Token as its checkpoint, and a delivery has the
// checkpoint that it has received in Count. It has two more operations:
//   - checkpoint (ok, fail, info): ID, Queue, Token. A running attempt saves its checkpoint.
//   - overwrite (ok, fail, info): ID, Queue, Token. An attempt does so after its nack.
//
// In the batch workload, a publish has Batch if the job is a member, and Completes if it is a
// completion job. The completion job of a nested batch has both. Only completion jobs are published
// more than once, and their deliveries have BatchEnd.
//
// In the kafka workload, the Queue of a publish is a partition, and its ok has the Offset. The
// consumers record these observations, with the partition as Queue:
//   - assign: Consumer. The process is about to read the partition, from the offset that the group
//     Consumer has committed. Without a Consumer, it reads from the start.
//   - read, end, lag: These are the same as in the stream workload.
//   - commit: Offset. The broker has confirmed this commit.
//
// The kafka-transform and kafka-table workloads record a publish and an assign in the same way. In
// a table, a publish, a write and a read also have Key and Tombstone. All their readers use
// read_committed. The ID of a transaction is the ID of its first record.
//   - write (ok, info): ID, Queue, Transaction, Source. This is a publish within a transaction. An
//     ok has the Offset.
//   - transact (ok, fail, info): ID. The producer asks to commit. A fail means that the transaction
//     was aborted instead. A transaction without this operation must never become visible.
//   - rollback (ok, info): ID. The producer aborts the transaction.
//   - end (observation): Queue, Offset. The process has read everything before Offset, which is at
//     least the highest last stable offset that it has been told.
//   - lag (observation): Queue, Consumer, Count. After the drain, Consumer is Count offsets behind
//     the end of the partition (see LagOfGroup). The reads that begin after the event for
//     LagOfStableOffset are the final ones.
//
// # Events without a workload
//
//   - phase (a single ok, fail or info): Phase, which is warm-up, chaos, drain or end. A fail means
//     that the cluster did not recover or that its replicas disagree at the end. An info means that
//     a user's fault command failed.
//   - strike (ok, info): Fault. The nemesis injects a fault into Event.Node, which is empty if the
//     fault affects all nodes or no particular one.
//   - heal (ok, info): Fault. The nemesis ends the fault.
//   - frozen (a single ok or fail): Event.Node is blocked on a frozen file. A fail means that it
//     kept leading, or stayed ready.
//   - bystander (a single ok or fail): A fault that spares Event.Node has been healed. A fail means
//     that an idle client of that node was disconnected meanwhile.
//   - leader (observation): Event.Node is the leader in term Count. An empty Node means that there
//     is no leader.
//   - digest (observation): Event.Node has the state Digest at log index Count.
//   - memory (observation): Event.Node has Count bytes of resident memory.
//   - oom (observation): the OOM killer killed Event.Node while no fault had lowered its limit.
//   - installs (observation): Event.Node has installed Count snapshots during the run.
//   - late (observation): the machine stalled the harness itself for Count milliseconds.
//
// A run with standbys also has these events. Key is the site, and only votes has a Process.
//   - votes (ok, fail): Event.Node is the leader, and Text lists its voters, separated by commas.
//   - switch (ok, fail, info): Key becomes the active site. A fail means that it was undone.
//   - settled (observation): Key is active and has all votes, and the other site has caught up.
//   - sync (ok, info): Key has all that was confirmed before the invocation.
//   - promote (ok, info): Key becomes a new cluster. After an ok, all its nodes serve clients.
//   - reconnected (observation): The superseded site Key can reach the promoted one again.
//   - restart (ok, info): All nodes of Key are killed and started again.
//   - rejoin (ok, info): The superseded site Key begins to become the standby site.
//
// # Kinds of workloads
//
// The kind of a workload determines what must happen to each published message.
//   - queue: The message reaches each of Queues once, and is acknowledged there. Several queues are
//     bound to a fanout exchange.
//   - dead: The message is either acknowledged in Queues[0] or dead-lettered to Queues[1], but not
//     both.
//   - delay: The message reaches Queues[0], no earlier than DelayMillis after the invocation.
//   - expire: Queues[0] has no consumers. The message reaches Queues[1] with the reason "expired",
//     no earlier than ExpiryMillis after the invocation.
//   - once: Like queue, but an indeterminate publish is retried with the same ID until its outcome
//     is known. The message is still enqueued once.
//   - move: The message reaches Queues[0], and is moved to Queues[1] exactly once.
//   - single: Like queue, but only one consumer is active at a time. Another takes over when it
//     disconnects.
//   - ordered: Like queue, but the messages of a key are delivered one at a time, in order of
//     arrival, whatever their priorities are.
//   - concurrency: Like queue, but Limits bounds the unsettled deliveries of each key and of the
//     queue.
//   - rate: Like queue, but Limits bounds the delivery rate of each key and of the queue.
//   - schedule: Clients publish nothing. Each schedule in PeriodsMillis publishes one message to
//     Queues[0] in every period. After an outage, the latest due run replaces the earlier ones.
//   - sqs: Like queue, through the SQS API. A message is not received again during its lease.
//   - sqs-fifo: Like sqs, but an indeterminate publish is retried as in once. Key is the group. A
//     producer sends its next batch only after it has stopped retrying the previous one. A message
//     is received only if the older ones of its group are deleted or in the same response.
//   - sns: Like sqs, but an SNS topic sends the message to all of Queues.
//   - stream: Like once, and the message is also appended to each of Streams, at the same offset.
//   - records: The message is acknowledged in Queues[0] or expires there. Every node has one event
//     for its end, and one for each earlier attempt.
//   - cancel: Like dead, unless the job is canceled. It is then not dispatched again, and does not
//     reach Queues[1].
//   - checkpoint: The message is acknowledged in Queues[0]. Each of its deliveries has the latest
//     checkpoint that was confirmed, or a later one.
//   - batch: Like dead. A completion job is enqueued once, after all members of its batch have been
//     acknowledged or rejected in Queues[0], and carries their counts.
//   - kafka: The message is appended once to one of Streams, in its producer's order. A consumer
//     group reads it there, and a feed enqueues it once in Queues[0].
//   - kafka-transform: The message is appended to an input topic. Exactly one committed transaction
//     writes records for it to Streams. Readers see only committed records, and a feed enqueues
//     each of them once in Queues[0].
//   - kafka-table: The message is appended to one of Streams, which are compacted. A reader that
//     reaches the end has the latest committed record of each key, unless that is a tombstone. A
//     feed enqueues each committed record once in Queues[0].
//   - disaster: The message is routed to both Queues, unless the promotion loses it. Only the
//     promoted site consumes Queues[0]. Deliveries have a Token, and nodes report one schedule.
//   - triage: The message reaches Queues[0], and is then exactly where the completed operations put
//     it.
//   - ordered-triage: Like triage, with ordered keys and edits. All confirmed messages of a key are
//     in one queue whenever that queue is consumed, and must be delivered in order of ID.
//   - topology: There are no messages. Keys, which initially do not exist, are created, removed and
//     looked up linearizably. Creating an existing key or removing a missing one succeeds.
package history
