// Package forkcopy copies the messages that only a superseded cluster has into the cluster that was
// promoted in its place. It implements the command standby copy.
//
// The caller loads the old cluster's state (old.go). Each queue, delayed exchange and partition of
// it is a source, whose messages have positions that are the same on every old node (source.go and
// stream.go). Messages that the new cluster gets by itself are skipped (skip.go). The others are
// published in transactions, each of which also records the last position in a journal
// (journal.go). A run can therefore be killed and repeated, also from another old node.
//
// Everything runs on the calling goroutine. Start reading at [Run].
package forkcopy
