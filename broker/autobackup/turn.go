package autobackup

import (
	"cmp"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
)

const (
	retryDelayMin = 5 * time.Second
	retryDelayMax = 15 * time.Minute

	// A member that does not answer may be busy with a backup, which another node would abort. The
	// others therefore wait for one interval of the schedule, within these bounds.
	silenceMin = 5 * time.Second
	silenceMax = 30 * time.Second
)

// withDestination returns the members that store their backups at the given URL. Members with
// another destination follow a schedule of their own.
func withDestination(members []broker.NodeDetails, url string) []broker.NodeDetails {
	return slices.DeleteFunc(slices.Clone(members), func(m broker.NodeDetails) bool {
		return m.Backups == nil || m.Backups.To != url
	})
}

// chooseNode returns the name of the node that should start a backup now, or "" if none should.
//
// Nodes take turns after failures, because the cause may be one node's disk or credentials. The
// leader comes last in each round, because its load affects every client.
func chooseNode(peers []broker.NodeDetails, now time.Time) string {
	var candidates []broker.NodeDetails
	var failures int
	var latestFailure time.Time
	for _, peer := range peers {
		status := peer.Backups
		if status.Running {
			return ""
		}
		failures += status.Failure.Count
		if status.Failure.Latest.After(latestFailure) && !isFuture(status.Failure.Latest, now) {
			latestFailure = status.Failure.Latest
		}
		if peer.Ready && isDue(status, now) {
			candidates = append(candidates, peer)
		}
	}
	if len(candidates) == 0 {
		return ""
	}
	first := slices.MinFunc(candidates, compareTurns)
	if failures > 0 && now.Sub(latestFailure) < retryDelay(failures, first.Backups.Every) {
		return ""
	}
	return first.Name
}

func compareTurns(a, b broker.NodeDetails) int {
	leadership := map[bool]int{false: 0, true: 1}
	return cmp.Or(
		cmp.Compare(a.Backups.Failure.Count, b.Backups.Failure.Count),
		cmp.Compare(leadership[a.Leader], leadership[b.Leader]),
		cmp.Compare(a.Name, b.Name),
	)
}

// retryDelay doubles with each failure, but is never longer than the interval of the schedule.
func retryDelay(failures int, every time.Duration) time.Duration {
	const doublingsMax = 10
	doubled := retryDelayMin << min(failures-1, doublingsMax)
	return min(doubled, retryDelayMax, every)
}

// awaitsSilentMember reports whether a member has only recently stopped answering.
func (s *Scheduler) awaitsSilentMember(members []broker.NodeDetails) (awaits bool) {
	patience := min(max(s.cfg.Every, silenceMin), silenceMax)
	silent := map[string]time.Time{}
	for _, m := range members {
		if m.Running {
			continue
		}
		since := cmp.Or(s.silentSince[m.Node], time.Now())
		silent[m.Node] = since
		awaits = awaits || time.Since(since) < patience
	}
	s.silentSince = silent
	return awaits
}
