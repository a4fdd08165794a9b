package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
)

func TestBackupFindings(t *testing.T) {
	type status = broker.BackupStatus
	midnight := time.Date(2027, time.March, 2, 0, 0, 0, 0, time.UTC)
	yesterday := broker.BackupResult{Started: midnight.Add(-23 * time.Hour), URL: "s3://b/p/old"}
	today := broker.BackupResult{Started: midnight, URL: "s3://b/p/new"}
	failure := func(after time.Duration, text string) broker.BackupFailure {
		return broker.BackupFailure{Count: 1, First: midnight, Latest: midnight.Add(after), Error: text}
	}
	unclean := broker.BackupResult{Started: midnight, Duration: time.Second, CleanupError: "denied"}
	for name, c := range map[string]struct {
		nodes []*status
		after time.Duration
		want  []string
	}{
		"no schedule":           {nodes: []*status{nil, nil}},
		"one node has a backup": {nodes: []*status{{Last: yesterday}, {Last: today}}, after: 20 * time.Hour},
		"a little late":         {nodes: []*status{{Last: yesterday}}, after: 59 * time.Minute},
		"a node is starting":    {nodes: []*status{{}}, after: time.Hour},
		"a long backup":         {nodes: []*status{{Last: yesterday, Running: true}}, after: 5 * time.Hour},
		"overdue": {
			nodes: []*status{{Last: yesterday}}, after: 61 * time.Minute,
			want: []string{"backup_overdue warning", "the last one is from 2027-03-01 01:00:00 UTC"},
		},
		"an endless backup": {
			nodes: []*status{{Last: yesterday, Running: true}}, after: 25 * time.Hour,
			want: []string{"backup_overdue", "check the speed"},
		},
		"never": {
			nodes: []*status{{Since: midnight.Add(time.Hour)}, {Since: midnight}}, after: 61 * time.Minute,
			want: []string{"backup_overdue", "no complete backup is known"},
		},
		"never, and other nodes have restarted": {
			nodes: []*status{{Since: midnight}, {}, {Since: midnight.Add(time.Hour)}}, after: 61 * time.Minute, want: []string{"backup_overdue"},
		},
		"failures on two nodes": {
			nodes: []*status{{Failure: failure(time.Second, "first")}, {Failure: failure(time.Minute, "second")}},
			after: time.Minute, want: []string{"backup_failed warning", "on node n2: second"},
		},
		"a failed cleanup": {
			nodes: []*status{{Last: today}, {Last: unclean}, {Last: today}},
			want:  []string{"backup_cleanup_failed", "denied"},
		},
		"a node without a schedule": {
			nodes: []*status{{Last: today}, nil}, want: []string{"backup_settings_differ", "no backups on n2"},
		},
		"a node without encryption": {
			nodes: []*status{{Last: today, Recipients: "ab"}, {Last: today}},
			want:  []string{"backup_settings_differ", "key set ab) on n1", "not encrypted) on n2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			details := []broker.NodeDetails{{Name: "unreachable"}}
			for i, s := range c.nodes {
				if s != nil {
					s.To, s.Every = "s3://b/p/", 24*time.Hour
				}
				details = append(details, broker.NodeDetails{Name: fmt.Sprint("n", i+1), Running: true, Backups: s})
			}
			r := &round{now: midnight.Add(c.after)}
			checkBackups(r, details)
			list := r.finish()
			expectOne(t, list, c.want...)
			for _, f := range list.All() {
				if f.Kind != KindCluster {
					t.Errorf("%s is about a %s, want the cluster", f.Code, f.Kind)
				}
				if !f.MonitorsOnly {
					t.Errorf("%s names the bucket, but every user sees it", f.Code)
				}
			}
		})
	}
}

func TestBackupStaysOverdueWhileTheNextAttemptRuns(t *testing.T) {
	status := &broker.BackupStatus{To: "s3://b/p/", Every: 24 * time.Hour, Since: testTime.Add(-2 * time.Hour)}
	var list *List
	for _, status.Running = range []bool{false, true} {
		r := &round{now: testTime, previous: list}
		checkBackups(r, []broker.NodeDetails{{Name: "n1", Running: true, Backups: status}})
		list = r.finish()
		expectOne(t, list, "backup_overdue")
	}
}
