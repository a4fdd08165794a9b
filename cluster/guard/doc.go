// Package guard wraps the transport of hashicorp/raft so that a confirmed entry is never lost and
// replicas never diverge. The library alone violates these properties in several ways. Each fix
// documents the interleaving that it prevents, and has a test that fails without it. Package
// logstore does the same for the log store and the stable store.
//
// Transport makes these changes to raft's requests:
//
//   - It clamps the commit index to the entries that a request verifies, and rejects corrupt
//     entries before raft sees them (transport.go).
//   - It sizes replication requests in bytes (fill.go, transport_send.go, append.go).
//   - It lets the leader write an entry while its followers do (overlap.go), and lets a follower
//     that forms a quorum with the leader commit early (earlycommit.go).
//   - It delivers heartbeats only to raft's main goroutine (heartbeat.go).
//   - It keeps a leader from blaming its followers for a pause of its own process (lease.go).
//   - It lets a leader that stepped down after a long pause campaign immediately (reelect.go).
//   - It resumes replication to a follower as soon as that follower answers a heartbeat
//     (backoff.go).
//   - It keeps a broken connection or a premature pre-vote from delaying an election (redial.go,
//     prevote.go).
//   - It lets a live majority elect a leader during a change of the voters (configuration.go).
//   - It keeps redundant and conflicting snapshots away from raft (install.go).
//   - It lets the node refuse a leader that would replace committed entries (committed.go).
//
// Configure, TransportLimits and the Validate functions set and check the raft settings on which
// these fixes rely.
//
// The package does not depend on queues or membership. Package cluster supplies the Hooks, and
// restarts raft when a snapshot conflicts with the log. Start reading at Transport.
//
// A Transport runs two goroutines that forward requests to raft, one that watches the lease, and
// one for each pre-vote request of seekReelection. Close waits for them. No two of its locks are
// ever held together.
//
// Transport does not embed the transport that it wraps. Raft detects optional features by type
// assertion, so embedding an interface would hide them. For example, pre-vote is turned off if
// RequestPreVote is hidden. Embedding a concrete type would let the methods that a later version
// adds bypass the wrapper. Every method is therefore written out, and every optional interface is
// asserted at compile time.
package guard
