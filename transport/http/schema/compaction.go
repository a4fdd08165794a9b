package schema

import "time"

// These are the values of Compaction.State.
const (
	CompactionIdle    = "idle"
	CompactionDue     = "due"
	CompactionRunning = "running"
	CompactionHeld    = "held"
)

// Compaction is the progress of compaction in one partition.
type Compaction struct {
	// `idle` while there is too little to clean, `due` while the partition waits for its turn,
	// `running` during a pass, or `held`.
	State string `json:"state"`
	// What holds it, or null: `feed`, `transaction`, `min_lag`, `disk_alarm`, `vhost_locked`,
	// `feature_level` or `error`.
	Cause  string `json:"cause" api:"null"`
	Reason string `json:"reason" api:"null"` // the cause in words, or null
	// The offset at which the last complete pass ended. Each key has at most one record before it.
	Cleaned        uint64     `json:"cleaned_offset"`
	CleanedAt      *time.Time `json:"cleaned_at" api:"millis"` // when that pass ended, or null
	UncleanedBytes int64      `json:"uncleaned_bytes"`         // the size of the segments from there on
	FreedBytes     uint64     `json:"freed_bytes"`             // the bytes that all passes have removed
	// When the current pass began, or null.
	PassStarted *time.Time `json:"pass_started_at" api:"millis"`
	// The share of its offsets that the current pass has visited, from 0 to 100.
	PassPercent int `json:"pass_percent"`
}
