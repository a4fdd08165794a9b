package schema

import "time"

// Backups is the status of the cluster's scheduled backups, as all running nodes report it.
type Backups struct {
	// Configured is true if at least one running node has --backup-to.
	Configured bool `json:"configured"`
	// Schedules has one entry for each destination. Nodes that are configured alike have one.
	Schedules []BackupSchedule `json:"schedules"`
	// NodesWithout lists the running nodes that have no --backup-to.
	NodesWithout []string `json:"nodes_without_schedule"`
	// NodesDown lists the nodes that did not answer. Their settings and failures are unknown.
	NodesDown []string `json:"nodes_down"`
}

// BackupSchedule describes the backups to one destination.
type BackupSchedule struct {
	Destination  string   `json:"destination"`   // the URL of the bucket and prefix, without credentials
	EverySeconds int64    `json:"every_seconds"` // the interval between backups
	Keep         int      `json:"keep"`          // how many backups are kept; 0 keeps all
	Encrypted    bool     `json:"encrypted"`     // true if backups are encrypted for --backup-recipient
	Nodes        []string `json:"nodes"`         // the nodes that have this destination
	Running      bool     `json:"running"`       // true while a node is taking a backup
	// NextAt is when the next backup is due. It is in the past while that backup is running or
	// late, and null until a node is ready to take the first one.
	NextAt time.Time `json:"next_at" api:"null"`
	// LastSuccess is the newest complete backup, or null if none is known.
	LastSuccess *BackupSuccess `json:"last_success"`
	// LastFailure describes the attempts that have failed since then, or is null if none has.
	LastFailure *BackupFailure `json:"last_failure"`
}

// BackupSuccess is a complete backup.
type BackupSuccess struct {
	Name      string    `json:"name"`       // the last part of the URL
	URL       string    `json:"url"`        // the address to pass to "triagemq restore"
	StartedAt time.Time `json:"started_at"` // when the backup began
	SizeBytes int64     `json:"size_bytes"` // the size of the stored object
	// DurationMillis is how long the backup took, or null if it is known only from the bucket.
	DurationMillis int64 `json:"duration_ms" api:"null"`
	// CleanupError says why old backups or abandoned uploads could not be deleted afterwards.
	CleanupError string `json:"cleanup_error,omitempty"`
}

// BackupFailure describes the attempts that have failed since the last complete backup.
type BackupFailure struct {
	At       time.Time `json:"at"`       // the time of the latest attempt
	Node     string    `json:"node"`     // the node that made the latest attempt
	Error    string    `json:"error"`    // why the latest attempt failed
	Attempts int       `json:"attempts"` // the failed attempts of all nodes
	Since    time.Time `json:"since"`    // the time of the first of them
}
