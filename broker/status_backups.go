package broker

import "time"

// BackupStatus describes a node's schedule for backups. It is not replicated. Nodes fetch it from
// each other to agree on which of them takes the next backup, and to report findings.
type BackupStatus struct {
	To         string // the URL of the prefix, with a final slash
	Every      time.Duration
	Keep       int
	Recipients string // a fingerprint of the set of public keys; empty without encryption

	Since   time.Time // when this process first could have taken a backup; zero until then
	Running bool      // the node is taking a backup
	Last    BackupResult
	Failure BackupFailure
}

// BackupResult describes the newest backup that a node knows of, whichever node took it. It is zero
// if the node knows of none.
type BackupResult struct {
	Started      time.Time
	URL          string
	SizeBytes    int64
	Duration     time.Duration // 0 if the backup is known only from the bucket's listing
	CleanupError string        // why old backups or abandoned uploads could not be deleted
}

// BackupFailure describes a node's failed attempts since the last success of any node.
type BackupFailure struct {
	Count         int
	First, Latest time.Time
	Error         string // of the latest attempt
}

// DueAfter returns when the backup after one that started at the given time is due. Intervals are
// aligned to UTC, and weeks start on Monday.
func (s *BackupStatus) DueAfter(started time.Time) time.Time {
	return started.Truncate(s.Every).Add(s.Every)
}
