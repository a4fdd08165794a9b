// Package compaction removes the records of compacted topics that later records replace. It runs on
// the leader, because the state machine cannot read files, and sends its results through the log,
// so that all replicas have the same files. docs/design/compaction.md has the reasons.
//
//	runner.go   chooses the next partition; start reading here
//	pass.go     a pass over one partition, which maps its keys and then visits its segments
//	keymap.go   the newest offset of each key
//	message.go  reading records, and the rule that decides which of them stay
//	rewrite.go  writing adjacent segments to a staging segment, and the swap
//	output.go   merging the remaining records into new batches
//	compare.go  checking the staging segment against its sources
//	pace.go     the limit on the rate
//
// The package starts no goroutine, and one goroutine calls [Runner.Run]. Nothing in its memory
// matters after a failure. Each command names the version of the replicated progress for which it
// was built, and the next leader continues from that progress.
//
// Its memory is the key map, one stored record with its uncompressed form, and the output for that
// record.
package compaction
