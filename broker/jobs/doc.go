// Package jobs answers what has happened to a job. It searches the queues for jobs that are still
// there, reads the events that the state machine has recorded (see package fsm/job), and joins both
// into a [Job] with a timeline. It changes nothing.
//
//	finder.go    the search for an ID (target.go), and the gaps that it reports (gap.go)
//	live.go      the walk through the queues
//	scan.go      reading ranges of events
//	index.go     the Bloom filters (bloom.go) that say which ranges may have an ID
//	assemble.go  joining events into jobs (job.go); timeline.go describes them
//	finished.go  the newest finished jobs, and the events in order
//	status.go    the status of one job by its queue and ID, and the wait for its end (waiters.go)
//	locator.go   the indexes (slot_table.go) by which that finds a job in a queue
//	event_table.go  the index by which it finds the job's events
//
// # Goroutines and locks
//
// Finder.Run keeps the index up to date, and is its only writer. index.mu is never held during I/O.
// Searches run on their callers' goroutines, and read the segment files without the state's lock.
//
// The index is node-local and lives only in memory. It only saves time, because a search reads
// every range that the index does not cover.
//
// Finder.RunStatus wakes the requests that wait for jobs, and maintains the indexes for Status.
// vhostIndex.mu is taken before the state's lock, and both are held for one short step.
package jobs
