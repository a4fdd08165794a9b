// Package group is the state machine of one consumer group in Kafka's classic protocol. It decides
// who is a member, when a rebalance begins and ends, and which requests belong to the current
// generation. Package fsm adds names, permissions, offsets and snapshots.
//
// The package has no clock, I/O or goroutines. Methods that change a [Group] take the time as an
// argument, and the owner calls [Group.Advance] when [Group.Deadline] has passed.
//
// A group goes through these states:
//
//	Empty -> PreparingRebalance -> CompletingRebalance -> Stable -> PreparingRebalance -> ...
//
// In PreparingRebalance the members join. In CompletingRebalance they wait until one of them, the
// group's leader, has computed the assignments. Subscriptions and assignments are opaque, so
// cooperative rebalancing and Kafka Connect need no support here.
//
// No request waits inside the group. Join and Sync only record that a member waits, and the
// read-only methods JoinResult and SyncResult give the answer once there is one. Any replica can
// therefore answer, and a client can repeat its request on another node.
//
// Start reading at join.go, and continue with rebalance.go and sync.go.
package group
