// Package store holds all messages of a replica. It is the part of the state machine that uses most
// of the memory.
//
// A Message is an immutable content (exchange, routing key, properties and body) that several
// queues can share. An Entry is one message in one Queue, not an entry of the Raft log. It is
// either ready, unacked or delayed. The API calls an unacked entry "held", and its delivery a Hold.
//
// Messages and entries are described by fixed-size, pointer-free records. A slab stores records in
// pages of 1024, and a record's index in its slab is its slot. Pages are copied on write while a
// Frozen view exists for a snapshot. Contents are stored back to back in chunks, which are blocks
// of memory from the caller's Chunks and are outside the Go heap in production. The package does
// not deal with exchanges, consumers or credit. It orders entries by deadline (timers.go), but has
// no clock.
//
// A KeyIndex groups the entries of a queue by key, and chooses the next delivery among the keys
// that their limits leave open (key_index.go). Entries without a key do not pay for it.
//
// A lease is a Hold without a channel, which ends at a deadline. An entry that has been leased has
// a Receipt, by which it can be found even after the lease has ended (receipt.go).
//
// A postponed entry is a delayed entry without a deadline (postpone.go). Each queue adds up the
// size of its entries, for quotas (usage.go). An entry can have a Link, a number by which the
// caller ties it to other objects (link.go), and further numbers that few entries need (note.go).
//
// The package has no goroutines, locks or I/O of its own. One goroutine owns a Store, and only a
// Frozen view may be read concurrently.
//
// Check verifies these invariants:
//
//   - An entry is in exactly one state: ready, unacked or delayed.
//   - Every ready or delayed entry is in a tree by ID, or near a mark that is (mark.go).
//   - Each entry with a deadline has a node in the timer heap, and the top node is never stale.
//   - A message has one reference for each entry, each removed entry that keeps its content
//     (departed.go) and each message that shares its body, plus one between Put and Release.
//   - An entry with a key is in one of that key's trees, and the key is listed as open or asleep
//     exactly if its record says so. Every tree is balanced (tree.go).
//   - The digest is the sum of the hashes of the entries, keys and indexes, regardless of history.
//
// The observable state is the part that must be equal on all replicas. Slots are never part of it,
// because they differ between replicas after a restore.
//
// Misuse, such as a freed slot, an entry of another queue or an ID out of order, causes a panic. It
// is a bug in the caller that would make replicas diverge. Only the functions that load a snapshot
// handle external data, and they return errors.
//
// Start reading at queue.go, then entry.go and message.go. slab.go and chunk.go manage the memory.
// encode.go defines the canonical snapshot format, and save.go the format that keeps a backlog in
// data files. key.go defines how a key is scheduled, and key_encode.go what keys add to the
// formats.
package store
