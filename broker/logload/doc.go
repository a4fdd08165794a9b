// Package logload measures how close the replicated log is to its limit. docs/design/ceiling.md
// explains the definition of busy time.
//
// A Meter counts the entries of one node, and decides how much of each entry's time is busy time.
//
// The package starts no goroutines and reads no clock. One mutex guards a Meter. Start reading at
// Meter.Committed.
package logload
