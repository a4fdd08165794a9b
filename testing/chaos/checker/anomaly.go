package checker

// These are the kinds of anomalies. docs/chaos.md describes them for users. A message is dispatched
// when the broker assigns it to a consumer, which receives it some time later.
const (
	// Lost means that a message was certainly enqueued, but was neither acknowledged in the last
	// queue that it reached nor remains there. It also means that a committed transaction or the
	// latest value of a key is missing from a topic.
	Lost = "lost"
	// Phantom means that a message was delivered but never published.
	Phantom = "phantom"
	// Aborted means that a message was delivered although its publish was refused or the
	// transaction that moved or wrote it did not commit.
	Aborted = "aborted"
	// Resurrected means that a message was dispatched after it had permanently left its queue, or
	// that a deleted key of a compacted topic has a value again.
	Resurrected = "resurrected"
	// Duplicate means that more than one copy of a message was enqueued in one queue.
	Duplicate = "duplicate"
	// Misplaced means that a message is not in the queue where the operations put it, or that
	// a record is not at the offset that its producer was told.
	Misplaced = "misplaced"
	// Corrupt means that the body of a message differs from the published body, or that the message
	// does not have exactly the edits that were made to it.
	Corrupt = "corrupt"
	// Refused means that a valid replay, move, deletion, undo or cancellation was refused or
	// failed.
	Refused = "refused"
	// Uncanceled means that a job was dispatched after its cancellation was confirmed.
	Uncanceled = "uncanceled"
	// DeadLettered means that a job became a dead letter although its cancellation was confirmed.
	DeadLettered = "dead-lettered"
	// Renewed means that the broker accepted a progress report that was sent after the job's
	// cancellation was confirmed.
	Renewed = "renewed"
	// Regressed means that a job was delivered without its latest checkpoint, or that an attempt
	// saved one after it had ended.
	Regressed = "regressed"
	// Misreported means that the outcome or the counts of a completion job do not match what
	// happened to the members of its batch.
	Misreported = "misreported"
	// Torn means that a message reached only some of the queues that it was published to, or that
	// only some records of a transaction are visible.
	Torn = "torn"
	// Reordered means that a message was dispatched after one that was behind it in the queue.
	Reordered = "reordered"
	// Overtaken means that a message with a lower priority was dispatched while this one was ready.
	Overtaken = "overtaken"
	// Both means that a message was both acknowledged and dead-lettered.
	Both = "both"
	// Neither means that a message left its queue without being acknowledged or dead-lettered.
	Neither = "neither"
	// Misreasoned means that a dead letter's reason does not match what happened to the message.
	Misreasoned = "misreasoned"
	// Beside is a violation of mutual exclusion: two consumers of a single-active-consumer queue
	// were active at once.
	Beside = "beside"
	// Unfenced means that a fencing token was not higher than the previous one.
	Unfenced = "unfenced"
	// Overlapped means that a message of an ordered key was dispatched before the previous one was
	// acknowledged.
	Overlapped = "overlapped"
	// Exposed means that a message was received while an earlier receiver's lease was running.
	Exposed = "exposed"
	// Forked means that two readers got different messages at one offset of a stream.
	Forked = "forked"
	// Gap means that a reader of a stream left out a message that retention cannot have removed.
	Gap = "gap"
	// Stale means that a reader that asked for the end of a stream started before it.
	Stale = "stale"
	// Oversized means that a stream kept more than its size limit allows.
	Oversized = "oversized"
	// Unrecorded means that the record of a job lacks its end or an attempt, on any node.
	Unrecorded = "unrecorded"
	// Rerecorded means that the end or an attempt of a job was recorded twice.
	Rerecorded = "rerecorded"
	// Misrecorded means that the record of a job disagrees with what the clients did, with another
	// node or with a search.
	Misrecorded = "misrecorded"
	// Overlimit means that a key or a queue had more unsettled deliveries than its limit allows.
	Overlimit = "overlimit"
	// Overrate means that a key or a queue dispatched messages faster than its rate allows.
	Overrate = "overrate"
	// Stuck means that a key, a schedule or a consumer name made no progress after all faults were
	// healed.
	Stuck = "stuck"
	// Skipped means that a schedule left out a run although the cluster was running others.
	Skipped = "skipped"
	// Miscounted means that the counters of a schedule do not match the runs that were delivered.
	Miscounted = "miscounted"
	// Early means that a message arrived before it was due, or a completion job before the members
	// of its batch were done.
	Early = "early"
	// Late means that a message arrived long after it was due, without a fault or overload.
	Late = "late"
	// Nonlinear means that the topology operations are not linearizable.
	Nonlinear = "nonlinear"
	// Diverged means that two nodes had different states at the same log index.
	Diverged = "diverged"
	// Misvoted means that a standby had a vote outside a switch.
	Misvoted = "misvoted"
	// Misrouted means that a standby confirmed a publish.
	Misrouted = "misrouted"
	// Split means that a superseded site confirmed a publish or ran a schedule, long after it could
	// reach the promoted site again.
	Split = "split"
	// Hang means that an operation stayed open for longer than operationMax.
	Hang = "hang"
	// Slow means that throughput had not recovered long after all faults were healed.
	Slow = "slow"
	// Silent is an outage: no publish was confirmed for too long despite a healthy majority.
	Silent = "silent"
	// Unnoticed means that a node whose files were frozen kept leading, or stayed ready.
	Unnoticed = "unnoticed"
	// Dropped means that a fault on one node disconnected a client of a healthy node.
	Dropped = "dropped"
	// Unhealed means that the cluster or its clients did not work after all faults were healed.
	Unhealed = "unhealed"
	// Swollen means that a node's resident memory exceeded the configured maximum.
	Swollen = "swollen"
	// Killed means that the kernel's OOM killer killed a node.
	Killed = "killed"
)
