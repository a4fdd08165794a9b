// Package pipeline combines the commands of a node's connections into numbered batches, and sends
// them to the leader until this node has applied them.
//
// A command passes through these stages:
//
//  1. [Pipeline.Submit] appends it to its connection's [Lane], and blocks while the lane is full.
//     That is the back-pressure on clients (lane.go).
//  2. The lanes that have not used up their share of the window form a ring, in which they take
//     turns (share.go). Acks bypass the ring (acks.go).
//  3. When the stream can take more, pending commands are cut into a batch, which gets the next
//     number and enters the window (batch.go).
//  4. [Pipeline.Feed] sends the batch to the leader. Each new stream resends the window
//     (sender.go).
//  5. [Pipeline.BatchApplied] removes the batch from the window (window.go).
//
// The shares keep the window small, so that the commands of busy connections wait here, where
// others can overtake them, and not at the leader. A limit on the whole window covers large
// messages and expensive commands (windowlimit.go).
//
// Batch numbers are valid for one boot, which is one incarnation of the node as a source of
// commands. [Pipeline.BeginBoot] starts a boot, and [Pipeline.EndBoot] discards everything in it.
//
// # Invariants
//
//   - The commands of one lane keep their order.
//   - A batch's content never changes once it has a number, so resending it is safe. The state
//     machine applies each number exactly once.
//   - A batch leaves the window only when this node has applied it, or when the boot ends.
//
// # Concurrency
//
// The package starts no goroutines. Connections call Submit, one goroutine calls Feed, and the
// apply goroutine reports progress. One mutex guards the Pipeline and all of its lanes. It is never
// held during I/O, and nothing but Config.UptimeMillis is called while it is held.
package pipeline
