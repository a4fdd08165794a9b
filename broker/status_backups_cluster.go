package broker

import (
	"slices"
	"time"
)

// BackupSchedule combines what the nodes with one destination know about their backups. If their
// settings differ, it has the shortest interval, and the other settings of the first node.
type BackupSchedule struct {
	BackupStatus
	Nodes      []string // the names of the nodes that have this destination
	FailedNode string   // the node of the latest failure
}

// BackupSchedules returns one schedule for each destination, in the order of the nodes. Nodes that
// are configured alike have a single one.
func BackupSchedules(nodes []NodeDetails) []BackupSchedule {
	var all []BackupSchedule
	for _, n := range nodes {
		if n.Backups == nil {
			continue
		}
		i := slices.IndexFunc(all, func(s BackupSchedule) bool { return s.To == n.Backups.To })
		if i < 0 {
			i = len(all)
			settings := BackupStatus{To: n.Backups.To, Every: n.Backups.Every, Keep: n.Backups.Keep, Recipients: n.Backups.Recipients}
			all = append(all, BackupSchedule{BackupStatus: settings})
		}
		all[i].add(n.Name, n.Backups)
	}
	return all
}

func (s *BackupSchedule) add(node string, status *BackupStatus) {
	s.Nodes = append(s.Nodes, node)
	s.Every = min(s.Every, status.Every)
	s.Since = earlierTime(s.Since, status.Since)
	s.Running = s.Running || status.Running
	// Only the node that took a backup, and those that learned of it from that node, know how long
	// it took and how its cleanup ended.
	isBetterKnown := status.Last.Started.Equal(s.Last.Started) && status.Last.Duration > 0
	if isBetterKnown || status.Last.Started.After(s.Last.Started) {
		s.Last = status.Last
	}
	s.Failure.Count += status.Failure.Count
	s.Failure.First = earlierTime(s.Failure.First, status.Failure.First)
	if status.Failure.Latest.After(s.Failure.Latest) {
		s.Failure.Latest, s.Failure.Error, s.FailedNode = status.Failure.Latest, status.Failure.Error, node
	}
}

// Due returns when the next backup is due, which is in the past if it is late. It is zero if no
// backup is known and no node has been able to take one yet.
func (s *BackupSchedule) Due() time.Time {
	if s.Last.Started.IsZero() {
		return s.Since
	}
	return s.DueAfter(s.Last.Started)
}

// earlierTime returns the earlier of two times, and ignores one that is zero.
func earlierTime(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
