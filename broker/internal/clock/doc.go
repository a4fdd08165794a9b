// Package clock implements the virtual clock, which is the time that the leader writes into log
// entries and that drives the state machine's timers.
//
// The leader runs a [Virtual] clock, which follows its monotonic clock and is slewed toward the
// median of the voters' wall clocks. Every node tracks those wall clocks in [Peers], and keeps an
// [Estimate] of the leader's clock, so that it can continue that clock if it becomes the leader.
//
// Two rules keep timers from firing early. A Virtual clock jumps only when the leader sets it, and
// an Estimate is never ahead of the clock that it estimates. [Probation] and [PauseFor] decide how
// long a step of the wall clocks must last before it takes effect.
//
// The package starts no goroutines. All types are safe for concurrent use, and their locks are
// leaves. Start reading at Virtual.
package clock
