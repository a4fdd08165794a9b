// Package throttle enforces the publish rate quotas of virtual hosts on one node.
//
// A [Table] has a [Bucket] of tokens for each virtual host with a rate. A message costs one token.
// The node's own clients take their tokens before they publish. The messages of other nodes are
// charged when this node applies them, so each node's bucket follows the traffic of the whole
// cluster, and the nodes exchange nothing else. Start reading at bucket.go.
//
// # Invariants
//
//   - Tokens are granted only while the bucket has a whole token, but a grant may be of any size.
//     The difference is a debt, which later publishers wait for. A batch is therefore never too
//     large, and the average rate holds.
//   - Other nodes cannot starve this one, because a part of the rate is reserved for it.
//   - Waiters are served in the order in which they began to wait.
//
// # Concurrency
//
// A Bucket runs a timer while it has waiters, and the package starts no other goroutines. The locks
// of a Table and a Bucket are leaves, and are never held together.
package throttle
