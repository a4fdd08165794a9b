// Package history is the record of a chaos run: what clients asked, what they were told, and what was done to the nodes meanwhile, as JSON lines in the order in
// which it happened. Recorder writes it while a run goes on; Reader reads it for checkers and reports, then or years later; WriteEDN writes it for Jepsen's checkers.
//
// The first line is the Header, each other one an Event. As in Jepsen, an operation begins with an invoke, and ends with ok (it has taken effect), fail (it has not,
// and never will) or info (nobody knows: it may take effect at any time). A process does one thing at a time, and after an info another process takes its place.
//
//	f        types                    value
//	publish  invoke, ok, fail, info   ID, Producer, Priority, DelayMillis, ExpiryMillis. ok: confirmed. fail: refused, so it is in no queue
//	consume  ok alone                 Queue: the process will ask for its messages, on a new channel. What it sees from now on is handed out later than this
//	deliver  ok alone                 ID, Queue, Redelivered; Reason where Queue has dead letters, Token where one consumer alone is active
//	ack      invoke, ok, info         ID, Queue. ok: the broker has answered something later on the same channel, so the acknowledgement has taken effect
//	nack     invoke, ok, info         ID, Queue: back into its queue
//	reject   invoke, ok, info         ID, Queue: out of its queue
//	move     invoke, ok, fail, info   ID, Queue: a transaction that acknowledges ID from Queue and publishes it to the workload's last queue
//	left     ok alone                 Queue, Count: messages in it after the drain, ready and in consumers' hands, as the broker says; of each of Queues
//	create, remove, look              Key, Present: topology; look answers Present
//	fill     invoke, ok, fail, info   ID, Key (its group), Count (its bytes): a publish of kind triage. These come in bursts and say nothing about the pace of the run
//	operate  invoke, ok, fail, info   Operation. ok: it is complete. info: it may be partly done, and is repeated. fail: it was refused, and the workload ends
//	found    ok alone                 ID, Queue, Corrupt: the management API lists this message
//	census   ok alone                 Count: the found events since the last census are all messages in all of Queues
//
// and, of no workload,
//
//	phase    ok, fail, info           Phase: warm-up, chaos, drain, end. fail: the cluster does not work again, or its replicas do not agree in the end; info: a command of the user's failed
//	strike   invoke, ok, info         Fault; Event.Node is the node that is struck, "" where it is all or none in particular
//	heal     invoke, ok, info         Fault
//	leader   ok alone                 Event.Node leads, Count is the term; Node "": nobody does
//	digest   ok alone                 Event.Node has Digest at log index Count
//	memory   ok alone                 Event.Node's process has Count bytes resident
//	oom      ok alone                 the kernel has killed Event.Node for memory, and no fault had lowered its limit
//	late     ok alone                 the machine kept the harness itself waiting for Count milliseconds
//
// A workload is of a kind, which says what its publishes must come to:
//
//	queue     each reaches every one of Queues once (more than one: by a fanout exchange), and is acknowledged there
//	dead      each is acknowledged from Queues[0], or comes to the dead letters in Queues[1]: never both, never neither
//	delay     each reaches Queues[0], and not before DelayMillis have passed since it was invoked
//	expire    nobody consumes from Queues[0]: each comes to Queues[1] with the reason expired, and not before ExpiryMillis have passed since it was invoked
//	once      as queue, but a publish of unknown outcome is repeated with the same ID until it is known, and still is enqueued once
//	move      each reaches Queues[0], and is moved to Queues[1], where it arrives once
//	single    as queue, and of all consumers one is served: the next one when that is gone
//	triage    each reaches Queues[0], and is then exactly where the completed operations put it
//	topology  no messages: Keys, of which none is there at first, are created, removed and looked for, linearizably. What is there already is created, and what is not is removed, without an error
package history
