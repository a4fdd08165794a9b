// Package cursor has the parts of a stream consumer that do not depend on its protocol.
//
//	limits.go    the CPU time and memory that all consumers of a node share
//	replay.go    the node's limit for the speed of replays
//	cursor.go    reading at any position, and waiting without holding a buffer
//	progress.go  the offset that a named consumer commits; run_list.go tracks its messages
//
// The package has no goroutines. [Limits] is safe for concurrent use, and the other types are not.
package cursor
