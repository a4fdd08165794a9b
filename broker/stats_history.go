package broker

import (
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm"
)

const (
	// historyPauseMax is the longest time between two samples that is not a gap. A longer one means
	// that the process was paused, and will now apply what it has missed.
	historyPauseMax = 3 * history.Interval
	// historyForgetTicks is how often the histories of deleted objects are freed.
	historyForgetTicks = 12
)

// historySampler fills the history. It runs on the goroutine of the rateSampler, and shares its
// readings of the counters.
type historySampler struct {
	replica  *replica
	jobs     *jobCache
	progress func() logProgress

	store history.Store // has its own lock

	// These fields are used only by the goroutine of the rateSampler.
	active map[uint64]history.Sample // counts since the last tick, by serial of any kind of object
	last   historyTick
	ticks  int
}

// historyTick is what a tick needs to know about the one before.
type historyTick struct {
	at          time.Time
	inSync      bool
	commitIndex uint64
	restores    uint64
}

// logProgress says how far a node has followed the log.
type logProgress struct {
	followsLeader             bool // the node is receiving the cluster's log entries
	isLeader                  bool
	commitIndex, appliedIndex uint64
}

func (n *Node) logProgress() logProgress {
	cutOff, _ := n.cutOff.State()
	leadership, _ := n.log.Leadership()
	return logProgress{
		followsLeader: n.phase() == phaseLive && !cutOff && leadership.Node != "",
		isLeader:      leadership.Self,
		commitIndex:   n.log.CommitIndex(),
		appliedIndex:  n.applied.get(),
	}
}

// History returns the history of rates, depths and ages that this node has recorded.
func (n *Node) History() *history.Store { return &n.stats.history.store }

// count notes the activity of objects since the last tick.
func (h *historySampler) count(moved []fsm.Moved) {
	if h.active == nil {
		h.active = map[uint64]history.Sample{}
	}
	for i := range moved {
		m := &moved[i]
		since := func(counters ...fsm.Counter) uint32 {
			var sum uint64
			for _, c := range counters {
				sum += m.Now.Counts[c] - m.Before.Counts[c]
			}
			return history.Clamp(sum)
		}
		var counts history.Sample
		counts.Counts[history.Published] = since(fsm.PublishCount)
		counts.Counts[history.Acked] = since(fsm.AckCount, fsm.DeliverNoAckCount, fsm.GetNoAckCount)
		counts.Counts[history.Failed] = since(fsm.FailCount)
		sum := h.active[m.Serial] // An object can change again between two chunks.
		sum.Add(&counts)
		h.active[m.Serial] = sum
	}
}

// sample ends the interval whose activity has been passed to count.
//
// It records the interval only if the node followed the cluster throughout. Otherwise the counters
// would show when this node applied the entries, and not when they happened: nothing while it was
// cut off, and then everything at once.
func (h *historySampler) sample(now time.Time) {
	progress := h.progress()
	tick := historyTick{at: now, commitIndex: progress.commitIndex, restores: h.replica.replaced.Load()}
	elapsed := now.Sub(h.last.at)
	// Even a healthy node is a few entries behind, so it only has to have reached the last tick.
	tick.inSync = progress.followsLeader && progress.appliedIndex >= h.last.commitIndex && elapsed <= historyPauseMax

	recorded := false
	if tick.inSync && h.last.inSync && tick.restores == h.last.restores {
		queues, vhosts := h.readSamples()
		readers := h.readLags()
		if recorded = h.replica.replaced.Load() == tick.restores; recorded {
			h.store.Record(now, elapsed, queues, vhosts, readers...)
		}
	}
	if !recorded {
		h.store.Skip(now)
	} else if h.ticks++; h.ticks%historyForgetTicks == 0 {
		h.forgetDeleted(tick.restores)
	}
	h.last, h.active = tick, nil
}

// readSamples returns the samples of the queues that have jobs or had activity, and of their
// virtual hosts. The totals do not depend on which queues the store has room for.
func (h *historySampler) readSamples() (queues, vhosts []history.Entry) {
	jobs := h.jobs.count()
	serials := h.candidates(jobs.Queues)
	queues = make([]history.Entry, 0, len(serials))
	oldest := map[string]uint32{} // by virtual host
	inChunks(h.replica, serials, func(s *fsm.State, serial uint64) {
		gauge, ok := s.QueueGauge(serial)
		if !ok {
			return
		}
		sample := withJobs(h.active[serial], jobs.Queues[serial].Jobs)
		sample.Depths[history.Deliverable] = history.Clamp(gauge.Ready)
		// Dead letters and the contents of delay queues are meant to wait, so they have no age.
		if since := history.Clamp(gauge.OldestMillis / 1000); since != 0 && jobs.Queues[serial].Jobs.Ready > 0 {
			sample.OldestUnix = since
			if known, ok := oldest[gauge.VHost]; !ok || since < known {
				oldest[gauge.VHost] = since
			}
		}
		queues = append(queues, history.Entry{Serial: serial, Sample: sample})
	})
	inChunks(h.replica, h.vhostNames(), func(s *fsm.State, name string) {
		serial := s.VHostSerial(name)
		sample := withJobs(h.active[serial], jobs.VHosts[name])
		sample.OldestUnix = oldest[name]
		vhosts = append(vhosts, history.Entry{Serial: serial, Sample: sample})
	})
	return queues, vhosts
}

// readLags returns the samples of the consumer names of all streams.
func (h *historySampler) readLags() (readers []history.Reader) {
	var streams []uint64
	h.replica.view(func(s *fsm.State) { streams = s.StreamsWithNames() })
	inChunks(h.replica, streams, func(s *fsm.State, serial uint64) {
		s.VisitLags(serial, func(name string, lag uint64) {
			readers = append(readers, history.Reader{Stream: serial, Name: name, Lag: history.Clamp(lag)})
		})
	})
	return readers
}

func (h *historySampler) vhostNames() (names []string) {
	h.replica.view(func(s *fsm.State) { names = s.VHostNames() })
	return names
}

// candidates returns serials that include those of all queues with a nonzero sample.
func (h *historySampler) candidates(jobs map[uint64]fsm.QueueJobs) []uint64 {
	serials := make([]uint64, 0, len(h.active)+2*len(jobs))
	h.replica.view(func(s *fsm.State) { serials = s.OccupiedQueues(serials) })
	for serial := range h.active {
		serials = append(serials, serial)
	}
	for serial := range jobs {
		serials = append(serials, serial)
	}
	slices.Sort(serials)
	return slices.Compact(serials)
}

func withJobs(s history.Sample, jobs fsm.JobCounts) history.Sample {
	s.Depths[history.Ready], s.Depths[history.Unacked] = history.Clamp(jobs.Ready), history.Clamp(jobs.Unacked)
	s.Depths[history.Retrying], s.Depths[history.Scheduled] = history.Clamp(jobs.Retrying), history.Clamp(jobs.Scheduled)
	s.Depths[history.Dead] = history.Clamp(jobs.Dead)
	return s
}

// forgetDeleted frees the histories of the queues, readers and virtual hosts that no longer exist.
func (h *historySampler) forgetDeleted(restores uint64) {
	queues, vhosts := h.store.Serials()
	var deletedQueues []uint64
	inChunks(h.replica, queues, func(s *fsm.State, serial uint64) {
		if _, exists := s.QueueGauge(serial); !exists {
			deletedQueues = append(deletedQueues, serial)
		}
	})
	existing := map[uint64]bool{}
	inChunks(h.replica, h.vhostNames(), func(s *fsm.State, name string) { existing[s.VHostSerial(name)] = true })
	readers := h.readLags()
	// While a snapshot is being restored, the state is empty and everything looks deleted.
	if h.replica.replaced.Load() == restores {
		deletedVHosts := slices.DeleteFunc(vhosts, func(serial uint64) bool { return existing[serial] })
		h.store.Forget(deletedQueues, deletedVHosts)
		h.store.KeepReaders(readers)
	}
}
