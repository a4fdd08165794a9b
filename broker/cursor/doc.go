// Package cursor is the only way to read a stream. AMQP consumers, Kafka's Fetch and ListOffsets,
// feeds, browsing, copies, job searches and compaction all use a [Cursor]. It stops at the readable
// end, recognizes aborted batches, and says why each offset without a message has none.
//
//	cursor.go    reading at any position; entry.go describes the result
//	search.go    finding the offset for a time, and that of the last messages
//	turn.go      taking turns, and waiting without holding a buffer
//	limits.go    the CPU time and memory that all consumers of a node share
//	replay.go    the node's limit for the speed of replays
//	progress.go  the offset that a named consumer commits; run_list.go tracks its messages
//
// The package has no goroutines. [Limits] is safe for concurrent use, and the other types are not.
package cursor
