// Package storage opens raft's stores in a data directory: the log, the term and vote, and the
// snapshots. It distinguishes corruption from transient errors, and decides when to take a snapshot
// and how much of the log to keep.
//
//   - Open (stores.go) opens all stores or none. It rejects a directory that has lost confirmed
//     entries or votes (check.go). Start reading there.
//   - Snapshots (snapshots.go, sink.go, source.go, reap.go) extends raft's file snapshot store.
//     format.go defines the header of a snapshot's state.
//   - boltLog (bolt_log.go) lets an erasure replace the file of a log that uses raft-boltdb.
//   - Incoming (incoming.go) collects the stream segments of a snapshot that the node receives.
//   - Usage (usage.go, installs.go) is the policy for snapshots and log compaction.
//
// Package cluster opens the stores of a running node. Other packages may open those of a stopped
// node while they hold its directory's lock. The contents of entries and snapshots are opaque to
// this package.
//
// The only goroutines are those of package logstore, and Stores.Close waits for them. Only boltLog
// holds two locks at once.
package storage
