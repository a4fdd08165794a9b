package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// nodeAnswering returns the URL of a node that gives the same answer to every request.
func nodeAnswering(t *testing.T, status int, body any) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // The command reports a broken answer.
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestBackupStatusText(t *testing.T) {
	now := time.Date(2030, 1, 2, 12, 0, 0, 0, time.Local)
	good := schema.BackupSchedule{
		Destination: "s3://b/p/", EverySeconds: 3600, Keep: 7, Encrypted: true, Nodes: []string{"a", "b"},
		NextAt: now.Add(10 * time.Minute),
		LastSuccess: &schema.BackupSuccess{
			URL: "s3://b/p/one.tmq", StartedAt: now.Add(-50 * time.Minute), SizeBytes: 3 << 20, DurationMillis: 5000,
		},
	}
	failed := schema.BackupSchedule{
		Destination: "s3://c/", EverySeconds: 86400, Nodes: []string{"c"}, NextAt: now.Add(-time.Minute),
		LastFailure: &schema.BackupFailure{At: now.Add(-time.Minute), Node: "c", Error: "denied", Attempts: 3, Since: now.Add(-time.Hour)},
	}
	s := backupStatus{now: now, Backups: schema.Backups{
		Schedules: []schema.BackupSchedule{good, failed}, NodesWithout: []string{"d"}, NodesDown: []string{"e"},
	}}
	var out strings.Builder
	s.print(&out)
	const want = `Destination    s3://b/p/
Schedule       every 1h, keeps 7 backups, encrypted
Nodes          a, b
Last success   2030-01-02 11:10:00 (50m0s ago), 3 MiB, took 5s
Last backup    s3://b/p/one.tmq
Last failure   none
Next backup    2030-01-02 12:10:00 (in 10m0s)

Destination    s3://c/
Schedule       every 1d, keeps all backups, not encrypted
Nodes          c
Last success   none
Last failure   2030-01-02 11:59:00 (1m0s ago) on c; 3 attempts have failed since 2030-01-02 11:00:00
Error          denied
Next backup    due since 2030-01-02 11:59:00 (1m0s ago)

The last backup failed. See docs/operations/backup.md.

These nodes have no --backup-to, and take no backups: d

These nodes did not answer, so their backups are unknown: e
`
	if out.String() != want {
		t.Errorf("the status is\n%s\nwant\n%s", &out, want)
	}
}

func TestBackupStatusExitCode(t *testing.T) {
	now := time.Now()
	const day = 24 * time.Hour
	for _, c := range []struct {
		schedule schema.BackupSchedule
		code     int
		want     string
	}{
		{schema.BackupSchedule{}, exit.OK, "Next backup as soon as a node is ready"},
		{schema.BackupSchedule{NextAt: now.Add(-day / 2), Running: true}, exit.OK, "Next backup running now"},
		{schema.BackupSchedule{NextAt: now.Add(-10 * time.Minute)}, exit.OK, "Next backup due since"},
		{schema.BackupSchedule{NextAt: now.Add(-day / 2)}, exit.Unhealthy, "The next backup is overdue."},
		{schema.BackupSchedule{NextAt: now.Add(-2 * day), Running: true}, exit.Unhealthy, "The next backup is overdue."},
		{
			schema.BackupSchedule{LastSuccess: &schema.BackupSuccess{CleanupError: "denied"}},
			exit.OK, "0 B Last backup - Cleanup error denied",
		},
		{
			schema.BackupSchedule{LastFailure: &schema.BackupFailure{Node: "a", Error: "denied", Attempts: 1}},
			exit.Unhealthy, "on a Error denied",
		},
	} {
		c.schedule.EverySeconds = int64(day.Seconds())
		url := nodeAnswering(t, http.StatusOK, schema.Backups{Configured: true, Schedules: []schema.BackupSchedule{c.schedule}})
		expectRun(t, url, "backup status", c.code, c.want)
		expectRun(t, url, "backup status --json", c.code, `"every_seconds": 86400`)
	}
}

func TestBackupStatusWithoutSchedule(t *testing.T) {
	b, _ := brokerWith(t, "a")
	var out strings.Builder
	code, stderr := runAt(t, b, nil, &out, "backup", "status")
	if code != exit.Unhealthy || !strings.HasPrefix(out.String(), "No backups are scheduled.\nTo schedule them,") {
		t.Errorf("exit code %d, output %q%s; want 4 and advice", code, &out, stderr)
	}
	if strings.Contains(out.String(), "These nodes") {
		t.Errorf("the output names nodes, although none has a schedule: %s", &out)
	}
}

func TestBackupStatusErrors(t *testing.T) {
	older := nodeAnswering(t, http.StatusNotFound, map[string]string{"error": "Object Not Found", "reason": "Not Found"})
	expectRun(t, older, "backup status", exit.Refused, "too old to report the status of scheduled backups")
	denying := nodeAnswering(t, http.StatusUnauthorized, map[string]string{"error": "not_authorised", "reason": "Not monitor user"})
	expectRun(t, denying, "backup status", exit.Refused, "monitor")
	expectRun(t, nodeAnswering(t, http.StatusOK, []int{}), "backup status", exit.Failed, "unexpected response")
}

func TestMembersShowKafkaAddresses(t *testing.T) {
	with := map[string]any{"id": "a", "kafka": "a:9092", "kafka_tls": "a:9093"}
	without := map[string]any{"id": "b"}
	url := nodeAnswering(t, http.StatusOK, map[string]any{"nodes": []any{with, without}, "quorum": map[string]any{}})
	for _, line := range []string{"cluster members", "cluster status"} {
		expectRun(t, url, line, exit.OK, "KAFKA", " a:9092,tls://a:9093 b ")
	}
	url = nodeAnswering(t, http.StatusOK, map[string]any{"nodes": []any{without}})
	if got := run(t, nil, "cluster", "members", "--url", url); got.code != exit.OK || strings.Contains(got.stdout, "KAFKA") {
		t.Errorf("cluster members = %+v, want no column for Kafka", got)
	}
}
