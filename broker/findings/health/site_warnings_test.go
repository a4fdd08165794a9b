package health

import (
	"fmt"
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
			func(_ *ClusterStatus, w *NodeStatus) { w.Behind = 2 * LagWarningEntries }, "",
		},
		"snapshots":        {func(_ *ClusterStatus, w *NodeStatus) { w.Lag.RecentSnapshots = 3 }, NoticeSnapshots},
		"active site lost": {strand, WarnStandbyNoContact},
		"election": {func(c *ClusterStatus, w *NodeStatus) {
			c.Asked, c.Leader, w.State, w.LeaderContactMillis = "w1", "", "candidate", new(int64(900))
		}, ""},
		"the standby has lost the leader": {func(_ *ClusterStatus, w *NodeStatus) {
			w.State, w.LeaderContactMillis = "candidate", new(int64(10_000))
		}, WarnStandbyNoContact},
		"fenced during a switch, with a voter's flag and no standby": {func(c *ClusterStatus, _ *NodeStatus) {
			c.Leader, c.Fence, c.Switch = "", &replicated.Fence{}, &replicated.Switch{To: "west"}
			c.Nodes[0].SiteFlag, c.Nodes = "esat", c.Nodes[:3]
		}, WarnFenced},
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
		for _, p := range StandbyProblems(c) {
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

func TestFlagOfAStandbyDoesNotContradictTheVoters(t *testing.T) {
	c := twoSites()
	c.Nodes[0].Site, c.Nodes[0].SiteFlag = replicated.DefaultSite, "main"
	c.Nodes[3].SiteFlag = "north"
	c.checkSiteFlags()
	if len(c.Warnings) > 0 {
		t.Errorf("the warnings are %v, want none", c.Warnings)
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

// Each row lists the members as site/role/state. The first one is asked.
func TestWhichLossOfTheQuorumIsReported(t *testing.T) {
	const stuck, noQuorum, divided = "a switch has divided the votes", "but a quorum needs", "the votes are divided"
	for name, row := range map[string]struct{ members, leader, want string }{
		"one site":                  {"east/voter/up east/voter/down east/voter/down", "", noQuorum},
		"neither site has a quorum": {"east/voter/up east/voter/up west/voter/down west/voter/down", "", stuck},
		"a spare does not count": {
			"east/voter/up east/voter/up east/voter/down west/voter/down west/spare/down", "", noQuorum,
		},
		"the other site may be serving": {"west/voter/up east/voter/down east/voter/down", "", divided},
		"the sites reach each other": {
			"east/voter/up east/voter/up west/voter/up west/voter/up", "n0", divided,
		},
		"a standby hears a leader that does not answer": {"west/spare/up east/voter/down", "n1", noQuorum},
	} {
		c := &ClusterStatus{Asked: "n0", Leader: row.leader, SiteState: SiteState{ActiveSite: "east"}}
		for i, member := range strings.Fields(row.members) {
			parts := strings.Split(member, "/")
			s := NodeStatus{ID: fmt.Sprint("n", i), Site: parts[0], Role: Role(parts[1]), Voter: parts[1] == "voter"}
			s.State = map[string]string{"up": "candidate", "down": "unreachable"}[parts[2]]
			if s.Site != c.ActiveSite {
				s.Role = RoleStandby
			}
			c.Nodes = append(c.Nodes, s)
		}
		c.assessHealth()
		if len(c.Warnings) == 0 || !strings.Contains(c.Warnings[0].Text, row.want) {
			t.Errorf("%s: the warnings are %+v, want the first to contain %q", name, c.Warnings, row.want)
		}
	}
}

func TestTextsOfStandbyWarnings(t *testing.T) {
	for want, change := range map[string]func(w *NodeStatus){
		"is unreachable from n1":    func(w *NodeStatus) { w.State, w.Lag.Millis = "unreachable", 999 },
		"w1 is unreachable from n1": func(w *NodeStatus) { w.State, w.Lag = "unreachable", nil },
		"behind":                    func(w *NodeStatus) { w.State, w.Lag.Millis = "unreachable", 5000 },
		"east since it started":     func(w *NodeStatus) { w.State = "candidate" },
	} {
		c := twoSites()
		change(&c.Nodes[3])
		c.assessHealth()
		if len(c.Warnings) != 1 || !strings.HasSuffix(c.Warnings[0].Text, want) {
			t.Errorf("the warnings are %+v, want one that ends with %q", c.Warnings, want)
		}
	}
}

func TestOwnStatusIsNotThatOfAReplacedNodeWithTheSameName(t *testing.T) {
	c := twoSites()
	c.Asked = "w1"
	c.Nodes[2].ID, c.Nodes[2].State = "w1", "unreachable"
	if got := c.Own().Server; got != "w1-x" {
		t.Errorf("Own() is the server %s, want w1-x", got)
	}
}

func TestOnlyAFencedClusterHasASuccessor(t *testing.T) {
	if got := twoSites().Successor(); got != nil {
		t.Errorf("Successor() = %+v, want nil", got)
	}
}
