package findings

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/phrase"
)

const backupImpact = "messages are safe, but a restore would lose everything since the last backup"

// backupSchedule adds the checks to a schedule.
type backupSchedule struct{ broker.BackupSchedule }

func checkBackups(r *round, nodes []broker.NodeDetails) {
	checkBackupSettings(r, nodes)
	for _, schedule := range broker.BackupSchedules(nodes) {
		s := &backupSchedule{schedule}
		s.checkFailed(r)
		s.checkOverdue(r)
		s.checkCleanup(r)
	}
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
		d.summarize("the scheduled backup failed on node %s: %s", s.FailedNode, s.Failure.Error)
		d.Impact = backupImpact
		d.advise("fix the cause that the error names; the cluster keeps trying. See docs/operations/backup.md")
		d.fact("attempts", s.Failure.Count)
		d.fact("node", s.FailedNode)
	})
}

func (s *backupSchedule) checkOverdue(r *round) {
	due, last := s.Due(), "no complete backup is known"
	if !s.Last.Started.IsZero() {
		last = "the last one is from " + s.Last.Started.UTC().Format(time.DateTime) + " UTC"
	}
	grace := backup.Grace(s.Every, s.Running, s.Failure.Count > 0)
	late := r.now.Sub(due)
	// A finding lasts until a backup succeeds, even while a restarted node tries again.
	continues := late > backup.GraceMax && r.had(nodeObject(""), "", BackupOverdue)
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
