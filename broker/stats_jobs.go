package broker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// A census that examined up to jobsUncachedMax objects is so cheap that it is repeated for every
// caller. A larger one is cached for jobsCostFactor times as long as it took, but for at most
// jobsCacheMax. A caller works on a census for at most jobsWaitMax, which is reached only if very
// many waiting messages have to be read from disk. Later callers then continue it.
const (
	jobsUncachedMax = 1000
	jobsCostFactor  = 50
	jobsCacheMax    = 10 * time.Second
	jobsWaitMax     = 2 * time.Second
)

// jobCache holds the latest census of jobs.
type jobCache struct {
	replica *replica
	dead    *deadCounter

	// mu is held while counting, so that concurrent callers share one count. It is acquired before
	// replica.mu.
	mu      sync.Mutex
	census  fsm.JobCensus
	table   *fsm.JobTable // replaced but never modified
	staleAt time.Time
}

// latest returns the latest census, and first takes a new one if that is due.
func (c *jobCache) latest() *fsm.JobTable {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.staleAt) {
		return c.table
	}
	var table *fsm.JobTable
	for table == nil && time.Since(began) < jobsWaitMax {
		c.replica.view(func(s *fsm.State) { table = s.CountJobs(&c.census) })
	}
	switch {
	case table == nil:
		c.table, c.staleAt = cmp.Or(c.table, &fsm.JobTable{}), time.Now().Add(jobsWaitMax)
	case table.Examined > jobsUncachedMax:
		c.table, c.staleAt = table, time.Now().Add(min(jobsCostFactor*time.Since(began), jobsCacheMax))
	default:
		c.table = table
	}
	return c.table
}

// Jobs returns the job counts of every queue that has any, and the totals of the virtual hosts. On
// a large node, the counts may be several seconds old. The caller must not modify WaitingIn.
func (n *Node) Jobs() fsm.JobTable { return n.stats.jobs.count() }

// count returns a copy of the latest census, to which it adds the dead letters.
func (c *jobCache) count() fsm.JobTable {
	table := *c.latest()
	table.Queues, table.VHosts = maps.Clone(table.Queues), maps.Clone(table.VHosts)
	dead := c.dead.count()
	if table.Queues == nil { // the first census has not finished
		return table
	}
	inChunks(c.replica, slices.Collect(maps.Keys(dead)), func(s *fsm.State, serial uint64) {
		s.AddDeadLetters(&table, serial, dead[serial].DiedIn, dead[serial].Stored)
	})
	return table
}

// JobTotals returns the job counts of the cluster, in which each message counts once.
func (n *Node) JobTotals() (total fsm.JobCounts) {
	for _, jobs := range n.Jobs().VHosts {
		total.Add(jobs)
	}
	return total
}

// addElsewhere completes the counts of queues with the jobs that they do not hold themselves.
func (c *jobCache) addElsewhere(queues []fsm.QueueDetail) {
	table, dead := c.latest(), c.dead.count()
	for i := range queues {
		q := &queues[i]
		counted := table.Queues[q.Serial]
		if q.DelayQueue { // some of its messages may never leave it
			q.Jobs.Ready = min(counted.Jobs.Ready, q.Ready)
		}
		q.Jobs.Dead, q.DeadStored = dead[q.Serial].DiedIn, min(dead[q.Serial].Stored, q.Jobs.Ready)
		q.Jobs.Ready -= q.DeadStored
		q.WaitingIn = counted.WaitingIn
		for _, place := range q.WaitingIn {
			if place.Retrying {
				q.Jobs.Retrying += place.Messages
			} else {
				q.Jobs.Scheduled += place.Messages
			}
		}
	}
}
