// Package logstore wraps the stores of hashicorp/raft so that an entry or a vote that was reported
// as durable is never silently lost or changed. Each wrapper documents the failure that it
// prevents, and has a test that fails without it. Package guard does the same for raft's transport.
//
//   - Store wraps raft-wal or raft-boltdb. It exits the process if a write fails or hangs
//     (watchdog.go), adds a checksum to every entry (checksum.go), and distinguishes a torn tail
//     from corruption (durable.go, recover.go). It also caches recent entries (cache.go), and
//     writes a leader's commands in the background (background.go).
//   - StableStore wraps the store for the term and the vote. It writes a vote atomically, and adds
//     checksums.
//   - WAL wraps raft-wal itself, to fix its crash recovery and to make its I/O cheaper (wal.go and
//     the files that start with wal_).
//   - ReadWALSegment and ReadDurableIndex read a log without opening it, for offline tools.
//
// Start reading at Store. Its invariants are that the log is contiguous, and that the durable index
// is never ahead of the log on disk.
//
// A Store runs one goroutine that syncs the durable index, and one that writes pending entries. A
// WAL frees deleted segments in the background. Close waits for these goroutines. Store.writeMu
// serializes all writes and is held during disk I/O. The lock of the cache may be taken while
// writeMu is held, but not the other way around. Reads take writeMu only to retry after a failure.
//
// Store and StableStore do not embed the stores that they wrap. Raft detects optional features by
// type assertion, so embedding an interface would hide them. For example, if IsMonotonic is hidden,
// raft-wal rejects the first append after a snapshot is installed. Embedding a concrete type would
// let the methods that a later version adds bypass the wrapper.
package logstore
