// Package forkcopy copies the messages that only a superseded cluster has into the cluster that was
// promoted in its place. It implements the command standby copy.
//
// It has one rule. A message is skipped only if the old log shows that the new cluster got that
// very message, either with the state at the fork or from an earlier run. What a message contains
// is never evidence, because two jobs can be identical. Neither is what a feed or a schedule of the
// new cluster may do. All other messages are copied, and the report counts those that may be
// duplicates.
//
// The caller replays the old cluster's log, during which Old follows each message (old.go). Each
// queue, delayed exchange and partition is a source, whose messages are ordered by position
// (source.go and stream.go). The rule is in skip.go. The copies are published in transactions, each
// of which also records the last position in a journal (journal.go). A run can therefore be killed
// and repeated, also from another old node.
//
// Everything runs on the calling goroutine. Start reading at [Run].
package forkcopy
