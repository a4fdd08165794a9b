package autobackup

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
)

func TestWhoTakesTheNextBackup(t *testing.T) {
	const url = "s3://bucket/shop/"
	now := time.Date(2026, time.March, 4, 5, 30, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		change func(leader, follower *broker.NodeDetails)
		want   string
	}{
		"a follower spares the leader": {func(_, _ *broker.NodeDetails) {}, "follower"},
		"the follower is not ready":    {func(_, f *broker.NodeDetails) { f.Ready = false }, "leader"},
		"no node is ready":             {func(l, f *broker.NodeDetails) { l.Ready, f.Ready = false, false }, ""},
		"the follower has no schedule": {func(_, f *broker.NodeDetails) { f.Backups = nil }, "leader"},
		"a backup is in progress":      {func(l, _ *broker.NodeDetails) { l.Backups.Running = true }, ""},
		"the follower has just failed": {func(_, f *broker.NodeDetails) {
			f.Backups.Failure = broker.BackupFailure{Count: 1, Latest: now.Add(-time.Second)}
		}, ""},
		"the follower failed a while ago": {func(_, f *broker.NodeDetails) {
			f.Backups.Failure = broker.BackupFailure{Count: 1, Latest: now.Add(-retryDelayMin)}
		}, "leader"},
		"a wrong clock dated the failure": {func(_, f *broker.NodeDetails) {
			f.Backups.Failure = broker.BackupFailure{Count: 1, Latest: now.Add(time.Hour)}
		}, "leader"},
	} {
		members := []broker.NodeDetails{{Name: "leader", Leader: true}, {Name: "follower"}}
		for i := range members {
			members[i].Ready, members[i].Backups = true, &broker.BackupStatus{To: url, Every: time.Hour}
		}
		c.change(&members[0], &members[1])
		if got := chooseNode(withDestination(members, url), now); got != c.want {
			t.Errorf("%s: the chosen node is %q, want %q", name, got, c.want)
		}
	}
}
