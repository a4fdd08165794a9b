// Package sites makes the decisions about sites: which node is promoted, which fence is in effect,
// when a node may rejoin, and which changes of the layout are allowed.
//
// Every decision is a pure function. Package cluster gathers the facts, asks this package, and then
// stores or sends the result. This package has no clock, I/O, goroutines or locks, and never calls
// Raft. A function that refuses returns an error that matches replicated.ErrRefused.
//
// The decisions keep these invariants:
//   - Promoting a site creates at most one new cluster, unless an operator forces a second
//     promotion (promotion.go, pledge.go).
//   - All nodes of a cluster converge on the same fence, in whatever order they hear of changes.
//     The fence of a promotion is never lifted (record.go, notice.go).
//   - A node outside the promoted site gives up its log only if the new cluster has its messages,
//     or if an operator abandons them (rejoin.go).
//   - At most one switch is in progress, and it is not undone after its drain begins (layout.go).
//
// Start reading at Record, which is all that a node stores about these decisions outside the log.
// Package membership moves the votes once the layout has changed.
package sites
