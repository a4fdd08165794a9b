// Package discard frees a full disk by deleting streams that the operator names. It works on the
// data directory of a stopped node, and needs no free space.
//
// [Survey] finds the streams by replaying the log without writing anything. [Streams] frees the
// files of some of them, and lists them in the data directory. The node then replays its log
// without storing the listed streams, and deletes them from the cluster (see replica_discard.go in
// package broker). [Advice] tells the operator of a node with a full disk which streams to discard.
//
// The package starts no goroutines. Start reading at discard.go.
package discard
