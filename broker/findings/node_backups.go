package findings

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
)

// A backup is overdue if it is late by one interval of the schedule, within these bounds. The upper
// bound does not apply while a node is working on it and no attempt has failed.
const (
	backupGraceMin = time.Minute
	backupGraceMax = time.Hour
)

const backupImpact = "messages are safe, but a restore would lose everything since the last backup"

// backupSchedule combines what the nodes with one destination know about their backups.
type backupSchedule struct {
	broker.BackupStatus
	failedNode string // of the latest failure
}

func checkBackups(r *round, nodes []broker.NodeDetails) {
	checkBackupSettings(r, nodes)
	schedules := map[string]*backupSchedule{}
	for _, n := range nodes {
		if n.Backups == nil {
			continue
		}
		if schedules[n.Backups.To] == nil {
			schedules[n.Backups.To] = &backupSchedule{}
		}
		schedules[n.Backups.To].add(n.Name, n.Backups)
	}
	for _, s := range schedules {
		s.checkFailed(r)
		s.checkOverdue(r)
		s.checkCleanup(r)
	}
}

func (s *backupSchedule) add(node string, status *broker.BackupStatus) {
	if s.To == "" || status.Every < s.Every {
		s.To, s.Every = status.To, status.Every
	}
	s.Since = earlier(s.Since, status.Since)
	s.Running = s.Running || status.Running
	// Only the node that took a backup, and those that learned of it from that node, know how long
	// it took and how its cleanup ended.
	isBetterKnown := status.Last.Started.Equal(s.Last.Started) && status.Last.Duration > 0
	if isBetterKnown || status.Last.Started.After(s.Last.Started) {
		s.Last = status.Last
	}
	s.Failure.Count += status.Failure.Count
	s.Failure.First = earlier(s.Failure.First, status.Failure.First)
	if status.Failure.Latest.After(s.Failure.Latest) {
		s.Failure.Latest, s.Failure.Error, s.failedNode = status.Failure.Latest, status.Failure.Error, node
	}
}

// earlier returns the earlier of two times, and ignores one that is zero.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// report adds a finding, which only monitors see because it names the bucket.
func (s *backupSchedule) report(r *round, code Code, label string, since time.Time, describe func(*Description)) {
	f := &Finding{Code: code, Severity: Warning, Object: nodeObject(""), Label: label, Since: since}
	f.MonitorsOnly, f.variant = true, s.To
	r.add(f, func(d *Description) {
		describe(d)
		d.fact("destination", s.To)
		if s.Last.URL != "" {
			d.fact("last_backup", s.Last.URL)
		}
	})
}

func (s *backupSchedule) checkFailed(r *round) {
	if s.Failure.Count == 0 {
		return
	}
	s.report(r, BackupFailed, "backup failed", s.Failure.First, func(d *Description) {
		d.summarize("the scheduled backup failed on node %s: %s", s.failedNode, s.Failure.Error)
		d.Impact = backupImpact
		d.advise("fix the cause that the error names; the cluster keeps trying. See docs/operations/backup.md")
		d.fact("attempts", s.Failure.Count)
		d.fact("node", s.failedNode)
	})
}

func (s *backupSchedule) checkOverdue(r *round) {
	due, last := s.Since, "no complete backup is known"
	if !s.Last.Started.IsZero() {
		due = s.DueAfter(s.Last.Started)
		last = "the last one is from " + s.Last.Started.UTC().Format(time.DateTime) + " UTC"
	}
	grace := max(s.Every, backupGraceMin)
	if !s.Running || s.Failure.Count > 0 {
		grace = min(grace, backupGraceMax)
	}
	late := r.now.Sub(due)
	// A finding lasts until a backup succeeds, even while a restarted node tries again.
	continues := late > backupGraceMax && r.had(nodeObject(""), "", BackupOverdue)
	if due.IsZero() || late <= grace && !continues {
		return
	}
	s.report(r, BackupOverdue, "backup overdue", due, func(d *Description) {
		d.summarize("a scheduled backup has been due for %s, and %s", phrase.Duration(late), last)
		d.Impact = backupImpact
		switch {
		case s.Failure.Count > 0:
			d.advise("fix the cause of the finding backup_failed")
		case s.Running:
			d.advise("a backup is running; check the speed of the storage, or raise --backup-every")
		default:
			d.advise("check that a node with --backup-to is ready, and that it does not restart during backups")
		}
		d.fact("overdue_seconds", seconds(late))
	})
}

func (s *backupSchedule) checkCleanup(r *round) {
	if s.Last.CleanupError == "" {
		return
	}
	s.report(r, BackupCleanupFailed, "backup cleanup", s.Last.Started, func(d *Description) {
		d.Summary = "old backups or abandoned uploads cannot be deleted: " + s.Last.CleanupError
		d.Impact = "new backups are written, but the bucket keeps growing"
		d.advise("check the permissions for the bucket; the cluster tries again with the next backup. " +
			"See docs/operations/backup.md")
	})
}

func checkBackupSettings(r *round, nodes []broker.NodeDetails) {
	settings := map[string][]string{}
	for _, n := range nodes {
		if n.Running {
			text := backupSettingsText(n.Backups)
			settings[text] = append(settings[text], n.Name)
		}
	}
	if len(settings) < 2 {
		return
	}
	f := &Finding{Code: BackupSettingsDiffer, Severity: Warning, Object: nodeObject(""), Label: "backup settings"}
	f.MonitorsOnly = true
	r.add(f, func(d *Description) {
		d.Summary = "nodes have different backup settings: " + groupsText(settings)
		d.Impact = "whether a backup is taken, how it is encrypted and how many are kept " +
			"depends on the node that takes it"
		d.advise("give all nodes the same --backup-to, --backup-every, --backup-keep and --backup-recipient")
	})
}

func backupSettingsText(s *broker.BackupStatus) string {
	if s == nil {
		return "no backups"
	}
	keep, keys := "keep all", "not encrypted"
	if s.Keep > 0 {
		keep = fmt.Sprint("keep ", s.Keep)
	}
	if s.Recipients != "" {
		keys = "key set " + s.Recipients
	}
	return fmt.Sprintf("%s (every %v, %s, %s)", s.To, s.Every, keep, keys)
}
