package http

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
)

func TestBackupStatusWithoutSchedule(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"GET", "backups", "", 200, `{"configured":false,"schedules":[],"nodes_without_schedule":["`}})
}

func TestBackupStatusBeforeFirstBackup(t *testing.T) {
	s, _ := startNode(t, func(cfg *broker.Config) {
		cfg.Backups = func() *broker.BackupStatus { return &broker.BackupStatus{To: "s3://b/p/", Every: time.Hour} }
	})
	s.runSteps(t, []step{
		{"GET", "backups", "", 200, `{"configured":true,"schedules":[{"destination":"s3://b/p/","every_seconds":3600,"keep":0,"encrypted":false,`},
		{"GET", "backups", "", 200, `"running":false,"next_at":null,"last_success":null,"last_failure":null}],"nodes_without_schedule":[],"nodes_down":[]}`},
	})
}

func TestBackupStatusCombinesNodes(t *testing.T) {
	at := func(hour, minute int) time.Time { return time.Date(2026, 1, 2, hour, minute, 0, 0, time.UTC) }
	listed := broker.BackupStatus{
		To: "s3://b/p/", Every: 2 * time.Hour, Keep: 7, Recipients: "f00d", Since: at(1, 0), Running: true,
		Last:    broker.BackupResult{Started: at(3, 1), URL: "s3://b/p/one.tmq", SizeBytes: 42},
		Failure: broker.BackupFailure{Count: 1, First: at(4, 5), Latest: at(4, 5), Error: "earlier"},
	}
	took := listed
	took.Every, took.Running = time.Hour, false
	took.Last.Duration, took.Last.CleanupError = 1500*time.Millisecond, "denied"
	took.Failure = broker.BackupFailure{Count: 2, First: at(4, 1), Latest: at(4, 9), Error: "timeout"}
	other := broker.BackupStatus{To: "s3://c/", Every: time.Hour, Since: at(2, 0)}
	got := string(appendJSON(nil, objectOf(backupsOf([]broker.NodeDetails{
		{Name: "a", Running: true, Backups: &listed},
		{Name: "b", Running: true, Backups: &took},
		{Name: "c", Running: true, Backups: &other},
		{Name: "d", Running: true},
		{Name: "e"},
	}))))
	want := `{"configured":true,"schedules":[` +
		`{"destination":"s3://b/p/","every_seconds":3600,"keep":7,"encrypted":true,"nodes":["a","b"],"running":true,"next_at":"2026-01-02T04:00:00Z",` +
		`"last_success":{"name":"one.tmq","url":"s3://b/p/one.tmq","started_at":"2026-01-02T03:01:00Z","size_bytes":42,"duration_ms":1500,"cleanup_error":"denied"},` +
		`"last_failure":{"at":"2026-01-02T04:09:00Z","node":"b","error":"timeout","attempts":3,"since":"2026-01-02T04:01:00Z"}},` +
		`{"destination":"s3://c/","every_seconds":3600,"keep":0,"encrypted":false,"nodes":["c"],"running":false,"next_at":"2026-01-02T02:00:00Z","last_success":null,"last_failure":null}],` +
		`"nodes_without_schedule":["d"],"nodes_down":["e"]}`
	if got != want {
		t.Errorf("the status is\n%s, want\n%s", got, want)
	}
}
