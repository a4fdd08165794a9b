package broker

import "context"

// erasureLoop records that all members have finished an erasure, and begins the erasures that the
// maximum age requires.
func (l *leaderState) erasureLoop(<-chan struct{}) {
	for sleep(l.ctx, erasurePollInterval) {
		ctx, cancel := context.WithTimeout(l.ctx, erasureCallTimeout)
		if err := l.node.advanceErasure(ctx, l.clock.NowMillis()); err != nil {
			l.node.logger.Debug("cannot record the state of an erasure; will retry", "error", err)
		}
		cancel()
	}
}

func (n *Node) advanceErasure(ctx context.Context, nowMillis int64) error {
	records := n.erasureRecords()
	var unfinished []string
	if records.isPending() {
		nodes, erased := n.askAboutErasure(ctx, records)
		if erased >= records.requested.Index {
			mark := erasureMark{Cluster: n.log.Cluster(), Index: erased, AtMillis: records.requested.AtMillis}
			return n.putErasureRecord(ctx, erasureCompletedParameter, mark)
		}
		for _, node := range nodes {
			if node.State != ErasureDone {
				unfinished = append(unfinished, node.Name)
			}
		}
	}
	if records.maxAgeMillis <= 0 || !records.isDue(nowMillis) {
		return nil
	}
	_, err := n.BeginErasure(ctx)
	if err == nil && len(unfinished) > 0 {
		n.logger.Error("some nodes have not finished the last erasure, and may exceed the maximum age; run triagemq cluster erase-deleted --status",
			"nodes", unfinished)
	}
	return err
}

// isDue reports whether the maximum age requires another erasure. The other half of that time is
// for the work. A request from the far future means that the clock has been corrected.
func (r erasureRecords) isDue(nowMillis int64) bool {
	elapsed := nowMillis - r.requested.AtMillis
	return max(elapsed, -elapsed) >= r.maxAgeMillis/2
}
