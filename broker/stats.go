package broker

import (
	"context"
	"sync"

	"github.com/triagemq/triagemq/broker/logload"
)

// statistics holds the components that count and sample what happens on a node. They only observe
// the replicated state, and each synchronizes its own state.
type statistics struct {
	counters counters
	tallies  *localTallies
	pagedOut *pagedOutCache
	dead     *deadCounter
	jobs     *jobCache
	log      *logSampler
	history  *historySampler
	rates    *rateSampler
}

// newStatistics connects the components. Each of them depends only on those before it.
func newStatistics(
	r *replica, walker *walker, sessions openSessions, progress func() logProgress, isHoldingBack func() bool,
) *statistics {
	s := &statistics{}
	s.tallies = &localTallies{replica: r, sessions: sessions}
	s.pagedOut = &pagedOutCache{replica: r}
	s.dead = &deadCounter{replica: r, walker: walker, wake: make(chan struct{}, 1)}
	s.jobs = &jobCache{replica: r, dead: s.dead}
	s.log = &logSampler{meter: logload.NewMeter(), isHoldingBack: isHoldingBack, vhosts: vhostLoadSampler{replica: r}}
	s.history = &historySampler{replica: r, jobs: s.jobs, progress: progress}
	s.rates = &rateSampler{replica: r, history: s.history, tallies: s.tallies, log: s.log}
	return s
}

// run takes samples and scans for dead letters until ctx ends.
func (s *statistics) run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.rates.run(ctx) })
	wg.Go(func() { s.dead.run(ctx) })
	wg.Wait()
}
