// Package history keeps a day of rates, depths and ages for each queue, each virtual host and the
// cluster, and of the lag of each stream reader (reader.go), in a bounded amount of memory. The
// history belongs to one node and starts with it.
//
// The caller passes samples to Store.Record once per Interval. Each sample is added to three tiers,
// which divide time into slots of 5 s, 1 min and 8 min. A slot holds the sum of the counts and the
// peak of the depths and the age. A track, which is one tier of one object, stores a point only
// when a slot differs from the one before. An empty queue therefore needs no memory, and an
// unchanging backlog needs a few hundred bytes.
//
// The load on the replicated log has a fixed array of slots instead (log.go).
//
// A value that was not measured is unknown and never zero. The timeline (timeline.go) knows which
// slots have samples, and each track knows from which slot on it is complete (series.go). table.go
// enforces the memory limit.
//
// The package starts no goroutines and reads no clock. One mutex guards a Store. Start reading at
// store.go.
package history
