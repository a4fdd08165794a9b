// Package feed is the leader's task that turns the records of topics into jobs.
//
// Runner.Run wakes when the node has applied an entry, and gives a turn to each virtual host whose
// feeds may have work. A turn runs in a goroutine of its own, reads a bounded amount from the
// node's files, and builds steps, which are commands that enqueue jobs and advance a feed's offset.
// Until its steps have been proposed, the turn owns this package's state for the virtual host, so
// the package needs no locks. Run proposes the steps of several turns together as a round. Only one
// round is in flight, so feeds together take no more of the log than a publisher that waits for its
// confirms.
//
// The offsets are in the replicated state, and the state machine accepts a step only at the offset
// for which it was built (see fsm/internal/feed). Except for one count in loop.go, this package
// remembers only what saves it from reading a record again or from proposing a futile step.
//
// Start reading at runner.go. A Runner has a tenant for each virtual host, a tenant has a follower
// for each feed, and a follower has a stepper for each partition with records to read. job.go has
// the mapping from a record to a job. A hold is the reason why a feed cannot continue at a record,
// and a probe is a read-only check of whether a job would be held.
package feed
