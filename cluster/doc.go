// Package cluster implements the replicated log. It runs hashicorp/raft with storage, gossip and
// membership management, and forwards proposals from any node to the leader. It does not interpret
// the data. A Group drives a replicated.Machine, and implements replicated.Log for the broker on
// the same node.
//
// The Machine is the broker's state machine. The peer port is the listener that carries Raft,
// forwarded proposals and calls between nodes.
//
// Start reading at Group (group.go) and Open (open.go).
//
// # How a follower forwards a publish to the leader
//
// The broker puts a publish into a numbered batch, which this package sees as an opaque proposal.
// The node that sends a proposal is its origin. A proposal takes this path:
//
//	origin    Stream.Send                   forward_send.go     buffers the proposal
//	          Stream.writeLoop              forward_send.go     writes it to the leader
//	leader    inboundStream.readLoop        forward_receive.go  reads and validates it
//	          leaderState.enqueue           propose.go          queues it
//	          proposer.proposeEntry         propose.go          calls raft.Apply
//	all nodes machineFSM.Apply              fsm.go              calls Machine.Apply
//
// On the leader itself, Stream.Send skips the network and queues the proposal directly. The leader
// never replies with an outcome. The origin learns the outcome, and confirms the publish, when it
// applies the entry itself.
//
// # Leadership
//
// A leaderState (leader.go) exists while this node leads. It becomes ready once a barrier has been
// applied, and it owns the queue of proposals and the inbound streams that fill the queue.
//
//	follower ──elected──▶ barrier ──applied──▶ ready: Machine.Lead, streams, proposals
//	   ▲                    │                    │ raft.Apply fails, leadership is lost
//	   │                    │                    │ or transferred, or the Group closes
//	   └────────────────────┴────────────────────┘ streams close, Machine.Follow
//
// When a leaderState ends, its queue is dropped, so a proposal that one leaderState accepted is
// never proposed by another. Origins resend their unapplied proposals on a new stream.
//
// A leader whose process has exited is replaced without an election timeout (failover.go). A
// running leader can transfer its leadership (transfer.go), and does so if it makes no progress
// (stall.go).
//
// # Membership
//
// Nodes find each other by gossip and form a cluster (bootstrap.go). The leader's autopilot then
// makes one membership change at a time (autopilot.go). Operators can send requests to any node,
// which passes them to the leader (admin.go, removal.go). A node that has lost contact with the
// leader asks whether it was removed (memberstatus.go).
//
// # Sites
//
// A replicated.Layout in the log says which site is active and how many nodes may vote. Operators
// change it, also for a planned switch, and the autopilot follows it (layout.go). After the loss of
// the active site, a standby founds a new cluster (promotion.go). That cluster fences the old one
// (fence.go, fence_exchange.go), whose nodes can then join it (rejoin.go). These files gather facts
// and act, and package sites makes the decisions. A node that starts without a leader applies its
// log as far as it knows it to be committed (committed.go).
//
// # Subpackages
//
//	guard       safety wrappers around hashicorp/raft
//	logstore    the Raft log on disk
//	storage     opening the log, the stable store and snapshots
//	datadir     the data directory: identity, boot numbers and quarantine
//	gossip      discovery of servers and their metadata
//	membership  the autopilot
//	sites       the decisions about promotions, fences and the layout
//	handover    leadership transfer
//	failover    the decision to replace a leader whose process has exited
//	readindex   sharing of read index requests
//	bulk        transfer of log entries and large commands, in chunks
//	inspect     offline inspection of a data directory
//	refound     creating a new cluster from a backup or a surviving node
//
// # Goroutines and locks
//
// Group.start lists the long-running goroutines. In addition, a leaderState runs the proposer, the
// autopilot, the disk watcher and the senders of commit notices. Each stream has two goroutines at
// each end. Close waits for all of them.
//
// Group.mu guards the published leadership, the current leaderState and the open Stream.
// leaderState.mu guards the queue and the inbound streams. Stream.mu guards the write buffer. The
// last two may be taken while Group.mu is held, but never the other way around. Nothing blocks
// while one of these locks is held.
package cluster
