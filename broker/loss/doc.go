// Package loss counts the publishes that did not get in, because they were refused or unroutable.
// The findings and the search for jobs show these counts. Nothing in the broker acts on them.
//
// Each node has a Table. It gets the losses that the state machine decides, which all nodes see,
// and those that the node's own front ends decide before the log. Merge combines the tables of all
// nodes, so that each of them reports the same.
//
// A loss has the time of its log entry, so replaying the log does not make old losses look new.
// Every bound applies to one cause in one virtual host. A tenant therefore cannot push out the
// entries of another, and an exchange that drops messages on purpose cannot hide a misspelled name.
//
// The package has no goroutines. A Table has one mutex, which is taken inside the replica's lock.
// Start reading at series.go.
package loss
