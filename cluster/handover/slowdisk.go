package handover

import (
	"context"
	"time"
)

// Raft writes an entry to the leader's disk before it sends it to anybody. So a cluster is as slow as the disk of its leader, while a majority of others would do. A leader whose writes take
// long asks the other voters how long theirs take, and hands over to one that is much faster. Where all are slow, as on one disk or under a load that is too much for all, it leads on.
//
// A disk that hangs holds raft's main goroutine, while its heartbeats go on: nobody else would stand for election until the write bound ends this process. So its leader does not wait for the
// entry that is being written. No other node has it; it is in nobody's way, and the origins send again what was in it.
const (
	slowWrite       = 200 * time.Millisecond // a healthy disk takes a few, and some ten for a large entry; a leader on a busy machine may come to a hundred, as any would
	hungWrite       = 500 * time.Millisecond
	hungLong        = time.Second // is a reason whatever was before
	slowWritesLeast = 5           // so many tell that it is no hiccup
	muchFaster      = 4           // times
	diskLookEvery   = 500 * time.Millisecond
	diskLookAgain   = 30 * time.Second // after an attempt for a slow disk
	diskRest        = 2 * time.Minute  // and after one that succeeded: where who leads is slow, whoever that is, leadership must not wander
)

// WatchDisk looks at this leader's disk until ctx ends with the leadership. One goroutine at a time.
func (h *Handover) WatchDisk(ctx context.Context) {
	for wait(ctx, diskLookEvery) == nil {
		now := time.Now()
		took, writes := h.disk.typical(now)
		isSlow := took >= slowWrite && writes >= slowWritesLeast || h.disk.hangs(now, hungWrite)
		if (!isSlow || now.Before(h.rests)) && !h.disk.hangs(now, hungLong) {
			continue
		}
		h.rests = now.Add(diskLookAgain)
		faster := h.fasterThan(ctx, took)
		if len(faster) == 0 {
			continue
		}
		h.log.Warn("this leader's disk is slow, and the cluster with it: handing over to a node whose disk is not", "write", took.Round(time.Millisecond), "faster", faster)
		if err := h.To(ctx, faster); err != nil && ctx.Err() == nil {
			h.log.Warn("leadership not handed over", "error", err)
			continue
		}
		h.rests = now.Add(diskRest)
	}
}

// fasterThan are the voters whose disks answer, and take a fraction of that time for a write.
func (h *Handover) fasterThan(ctx context.Context, took time.Duration) (faster []string) {
	others := h.node.Others()
	answers := make(chan string, len(others))
	for _, voter := range others {
		go func() { // joined below
			if its, err := h.node.WriteTime(ctx, voter); err != nil || its == 0 || its*muchFaster > took {
				voter = ""
			}
			answers <- voter
		}()
	}
	for range others {
		if voter := <-answers; voter != "" {
			faster = append(faster, voter)
		}
	}
	return faster
}
