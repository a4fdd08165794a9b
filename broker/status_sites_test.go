package broker

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// twoSites adds the standby w1, which is Nodes[3], to a healthy cluster in the site east.
func twoSites() *ClusterStatus {
	c := healthyCluster()
	c.ActiveSite, c.FeatureLevel = "east", 5
	for i := range c.Nodes {
		c.Nodes[i].Site, c.Nodes[i].Role, c.Nodes[i].Supported = "east", RoleVoter, 6
	}
	c.FeatureLevelMax = 5
	c.Nodes = append(c.Nodes, NodeStatus{
		ID: "w1", Server: "w1-x", State: "follower", Site: "west", Role: RoleStandby, Supported: 5, Lag: &StandbyLag{},
	})
	return c
}

func TestSiteProblems(t *testing.T) {
	now := time.UnixMilli(1e12)
	strand := func(c *ClusterStatus, w *NodeStatus) {
		c.Asked, c.Leader, w.State = "w1", "", "candidate"
		for i := range 3 {
			c.Nodes[i].State = "unreachable"
		}
	}
	undo := func(age time.Duration) func(*ClusterStatus, *NodeStatus) {
		return func(c *ClusterStatus, _ *NodeStatus) {
			c.LastSwitch = &replicated.SwitchResult{To: "west", AtMillis: now.Add(-age).UnixMilli(), Error: "timeout"}
		}
	}
	unnamed := func(flags ...string) func(*ClusterStatus, *NodeStatus) {
		return func(c *ClusterStatus, _ *NodeStatus) {
			c.ActiveSite = replicated.DefaultSite
			for i, flag := range flags {
				c.Nodes[i].Site, c.Nodes[i].SiteFlag = replicated.DefaultSite, flag
			}
		}
	}
	for name, test := range map[string]struct {
		change func(c *ClusterStatus, w *NodeStatus)
		want   WarningCode
	}{
		"healthy":     {func(*ClusterStatus, *NodeStatus) {}, ""},
		"unreachable": {func(_ *ClusterStatus, w *NodeStatus) { w.State = "unreachable" }, WarnStandbyUnreachable},
		"alarm":       {func(_ *ClusterStatus, w *NodeStatus) { w.Alarms = []string{"disk"} }, WarnStandbyAlarm},
		"lag":         {func(_ *ClusterStatus, w *NodeStatus) { w.Lag.Millis = 10_000 }, WarnStandbyLag},
		"no room":     {func(_ *ClusterStatus, w *NodeStatus) { w.NoRoom = "3 MiB are free" }, WarnStandbyLag},
		"many entries on their way": {
			func(_ *ClusterStatus, w *NodeStatus) { w.Behind = 2 * lagWarningEntries }, "",
		},
		"snapshots":        {func(_ *ClusterStatus, w *NodeStatus) { w.Lag.RecentSnapshots = 3 }, NoticeSnapshots},
		"active site lost": {strand, WarnStandbyNoContact},
		"election": {func(c *ClusterStatus, w *NodeStatus) {
			c.Asked, c.Leader, w.State, w.LeaderContactMillis = "w1", "", "candidate", new(int64(900))
		}, ""},
		"fenced": {func(c *ClusterStatus, _ *NodeStatus) { c.Leader, c.Fence = "", &replicated.Fence{} }, WarnFenced},
		"superseded": {func(c *ClusterStatus, w *NodeStatus) {
			c.Leader, w.State = "", "unreachable"
			c.Fence = &replicated.Fence{Successor: &replicated.Successor{Site: "west"}}
		}, WarnSuperseded},
		"votes divided": {func(_ *ClusterStatus, w *NodeStatus) { w.Voter = true }, WarnVotesDivided},
		"switch": {func(c *ClusterStatus, w *NodeStatus) {
			w.Voter, c.Switch = true, &replicated.Switch{To: "west"}
		}, NoticeSwitching},
		"switch undone":          {undo(time.Minute), NoticeSwitchUndone},
		"switch undone long ago": {undo(2 * time.Hour), ""},
		"other flag":             {func(_ *ClusterStatus, w *NodeStatus) { w.SiteFlag = "north" }, NoticeSiteFlag},
		"a voter's flag":         {func(c *ClusterStatus, _ *NodeStatus) { c.Nodes[0].SiteFlag = "esat" }, WarnSiteMismatch},
		"first named voter":      {unnamed("east", "", ""), NoticeSiteFlag},
		"flag of the standbys":   {unnamed("west", "", ""), WarnSiteMismatch},
		"old version":            {func(c *ClusterStatus, _ *NodeStatus) { c.FeatureLevelMax = 0 }, NoticeStandbyLevel},
		"no standby":             {func(c *ClusterStatus, _ *NodeStatus) { c.Nodes = c.Nodes[:3] }, NoticeNoStandby},
	} {
		c := twoSites()
		test.change(c, &c.Nodes[3])
		c.assessHealth()
		c.addNotices(now)
		var got, want []WarningCode
		for _, p := range c.standbyStatus().Problems {
			got = append(got, p.Code)
			if p.Do == "" {
				t.Errorf("%s: %s has no remedy", name, p.Code)
			}
		}
		if test.want != "" {
			want = append(want, test.want)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the problems are %v, want %v", name, got, want)
		}
	}
}

func TestVotersDisagreeOnTheNameOfTheDefaultSite(t *testing.T) {
	c := twoSites()
	for i, flag := range []string{"esat", "east", ""} {
		c.Nodes[i].Site, c.Nodes[i].SiteFlag = replicated.DefaultSite, flag
	}
	c.assessHealth()
	if len(c.Warnings) != 2 || c.Warnings[0].Code != WarnSiteMismatch {
		t.Errorf("the warnings are %v, want site_mismatch for both named voters", c.Warnings)
	}
}

func TestSwitchThatHasLostItsLink(t *testing.T) {
	c := twoSites()
	c.Leader, c.Switch = "", &replicated.Switch{To: "west"}
	c.Nodes[2].Voter, c.Nodes[2].Role = false, RoleSpare
	c.Nodes[3].Voter, c.Nodes[3].State = true, "unreachable"
	c.Nodes = append(c.Nodes, c.Nodes[3])
	c.Nodes[4].ID = "w2"
	c.assessHealth()
	c.addNotices(time.Now())
	problems := append(c.Warnings, c.Notices...)
	if len(problems) != 1 || !strings.Contains(problems[0].Do, "standby promote") {
		t.Errorf("the problems are %+v, want only one, which names the promotion", problems)
	}
}

func TestStandbyWithoutALeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		standby := makeStandby(t, c)
		standby.setPartitioned(true)
		time.Sleep(2 * cutOffAfter)
		if connected, _ := standby.node.Connected(); connected {
			t.Fatal("the standby is still connected")
		}
		if !standby.node.KnowsUsers() {
			t.Error("the standby does not decide logins")
		}
		if _, err := standby.node.OpenBackup(t.Context()); !errors.Is(err, ErrBackupMayBeStale) {
			t.Errorf("OpenBackup() = %v, want ErrBackupMayBeStale", err)
		}
		b, err := standby.node.OpenBackupAllowingStale(t.Context())
		must(t, err)
		defer b.Close()
		if !b.MayBeStale || !b.Header.MayBeStale || b.Header.StateTime.IsZero() {
			t.Error("the backup is not marked as possibly out of date")
		}
		_, err = b.WriteTo(io.Discard)
		must(t, err)
	})
}
