package guard

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	installRetriesFree   = 2 // failures that cause no delay, such as a restart during a transfer
	installRetryDelayMin = 5 * time.Second
	installRetryDelayMax = 5 * time.Minute
	installFailuresKept  = time.Hour // after the last failure
)

// installFailures counts the consecutive snapshot transfers to each distant server that have
// failed. Every attempt reads and sends the whole snapshot, so a server that can never install it
// would otherwise keep the leader's disk and the link busy permanently.
//
// The zero value is ready to use, and it is safe for concurrent use.
type installFailures struct {
	mu       sync.Mutex // guards byServer
	byServer map[raft.ServerID]failureStreak
}

type failureStreak struct {
	count  int
	lastAt time.Time
}

// add records a failure, and returns how long to wait before the next attempt.
func (f *installFailures) add(id raft.ServerID, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byServer == nil {
		f.byServer = map[raft.ServerID]failureStreak{}
	}
	maps.DeleteFunc(f.byServer, func(_ raft.ServerID, s failureStreak) bool {
		return now.Sub(s.lastAt) > installFailuresKept
	})
	count := f.byServer[id].count + 1
	f.byServer[id] = failureStreak{count, now}
	if count <= installRetriesFree {
		return 0
	}
	doublings := min(count-installRetriesFree-1, 10)
	return min(installRetryDelayMin<<doublings, installRetryDelayMax)
}

func (f *installFailures) reset(id raft.ServerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byServer, id)
}
