// Package alarm decides when publishers are blocked. An alarm on any node blocks the publishers on
// all nodes, while consumers keep working.
//
// A [Monitor] measures this node's memory and disk space, and raises and clears its alarms. A
// [Tracker] combines those with the alarms of the other nodes and with the result of the
// consistency check. Each node sends a [NodeReport] to the leader, and the leader sends the union
// to all nodes in a [LeaderReport]. The caller carries these reports between the nodes.
//
// The leader also records the alarms in the log, together with a limit on the growth of streams
// (ceiling.go), so that the work that the state machine starts by itself can wait too.
// [Tracker.NextResources] decides what to record.
//
// Publishers are blocked before their commands are submitted. Anything that has been submitted
// keeps moving during an alarm, in particular the acks that free memory.
//
// The package starts no goroutines. The caller runs Monitor.Run on one of its own. The Tracker's
// lock is held only while its gate is set, and no lock is held while the Monitor calls its Replica.
// Start reading at Monitor.Run, and then at Tracker.
package alarm
