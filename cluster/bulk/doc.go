// Package bulk transfers Raft's AppendEntries requests and large commands between nodes, in chunks.
// It avoids these problems of Raft's own transport:
//
//   - That transport encodes by reflection, which takes a tenth of the CPU time of a small entry.
//   - That transport responds to every request, and a commit notice would need its own connection.
//     Here, a notice follows its entry on the same connection and gets no response.
//   - That transport decodes data into a slice that grows in steps of 256 KiB and is copied each
//     time, so 15 MB cost a follower 0.3 s of CPU time. This package sends the lengths first and
//     reads the data into its final buffer.
//   - That transport allows 10 s for a whole request, so 14 MB never cross a 10 Mbit/s link and are
//     resent forever. Here, each chunk has its own 10 s.
//   - TCP fills the queue in front of a slow link, which delays heartbeats on other connections
//     until the leader is deposed. Here, a Pacer limits the data in flight to what the link carries
//     in a few milliseconds.
//
// A large entry also delays every entry after it. Large commands are therefore sent ahead of the
// log, and entries refer to them by ID (see Cache).
//
// Start reading at Sender and Serve, which are the two ends of a connection. wire.go specifies the
// encoding. Package cluster opens the connections and passes received requests to Raft. This
// package starts no goroutines, and its only lock is the leaf lock in Cache.
package bulk
