// Package fsm is the replicated state machine: virtual hosts, exchanges, bindings, queues and their messages, producers, sessions, channels, consumers and origins, and
// what every command does to them.
//
// Each node applies the same log entries in the same order to its own State and gets the same state. So the package is pure: no clock (time is in the
// entries), no I/O, no randomness, no goroutines, no locks, no iteration in map order that could show. testing/lint keeps it so.
//
// What goes in are log entries: mostly batches of the commands of one node's connections (package command). What comes out are effects (Effect): what the node's own
// connections must be told. Each node tells its own clients from its own apply; effects never influence the state. The broker package calls New, SetLocal, Apply, the
// views, Freeze and Restore; it serialises them.
//
// Invariants, all verified by State.Check:
//   - a message entry is in exactly one place: ready or delayed in a part of a queue, delayed in that of an exchange, or held under one tag of a channel, by a
//     remainder or by a draining part;
//   - a consumer that can take a message waits in its queue's ring, and then the queue has none ready;
//   - a channel that failed or ended has no consumers, holds nothing and is never applied to again;
//   - derived fields (counts, indexes, timers, rings' links) are functions of what snapshots hold;
//   - what is due is gone after the entry, or the entry's budget is spent: no message that expired is delivered;
//   - one entry moves at most about limits.bulkMoves messages in bulk: what is left is a remainder, whose logical effect is complete already;
//   - lists of objects are in order of creation, and crowds end from the youngest: one entry ends all that hangs on a session or an origin, in linear time
//     (docs/design/state.md).
//
// Start reading at commands.go: for each kind of command the function that decides it and the one that carries it out, each in the file of its noun. State.Apply (state.go) and apply.go lead there. How to add
// a command is in docs/contributing.md. The other files, by what they are about:
//
//	origin, session, channel                            who commands come from
//	vhost, exchange, binding, queue, queue_arguments    the topology; policy…, parameter, user, permission and access rule it
//	publish, copies, delay, dedup, sequence, producer   a message on its way into queues
//	dispatch, consumer, ring, single_active             who gets the next one: the heart
//	settle, timeout, lost_worker, suspects, deadletter  how a delivery ends, and what becomes of the message
//	exit                                                every way in which a message leaves a queue
//	tx, outlook                                         transactions, and what their own commands would leave
//	remainder, work_limits                              what is too much for one entry
//	pause, release, move…, longmove, home, edit, audit  what operators do
//	encode, restore, snapshot, digest, invariants       what is replicated: encode.go is its exact definition
//	view…, meter, waits, sizes, failures                what can be read
//
// Below it, command has the commands' fields and encodings, store the messages, route matches bindings, regex names, content has tables and properties, crc32c checksums, and feature the levels.
package fsm
