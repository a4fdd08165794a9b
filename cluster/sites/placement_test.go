package sites

import (
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestNamedSite(t *testing.T) {
	const joining, joined = 1, replicated.LayoutLevel
	for name, test := range map[string]struct {
		flag, rejoinedAs string
		level            uint32
		want             string
	}{
		"no site":                            {"", "", joining, ""},
		"a new node":                         {"east", "", joining, "east"},
		"a rejoin with a mistyped flag":      {"esat", "east", joining, "east"},
		"a rejoin that names a default site": {"east", replicated.DefaultSite, joining, "east"},
		"a new flag after the rejoin":        {"rome", "east", joined, "rome"},
		"no flag after the rejoin":           {"", "east", joined, "east"},
	} {
		if got := NamedSite(test.flag, test.rejoinedAs, test.level); got != test.want {
			t.Errorf("%s: NamedSite() = %q, want %q", name, got, test.want)
		}
	}
}

func TestOwnSite(t *testing.T) {
	layout := &replicated.Layout{Active: "east", Members: []replicated.Placement{{Server: "recorded", Site: "west"}}}
	for _, test := range []struct{ server, named, want string }{
		{"recorded", "east", "west"},
		{"unrecorded", "west", "west"},
		{"unrecorded", "", "east"},
	} {
		if got := OwnSite(layout, test.server, test.named); got != test.want {
			t.Errorf("OwnSite(%s, %q) = %q, want %q", test.server, test.named, got, test.want)
		}
	}
}

func TestStandbyJoinsOnlyALeaderThatKnowsSites(t *testing.T) {
	const old = replicated.LayoutLevel - 1
	for name, test := range map[string]struct {
		site    string
		level   uint32
		refusal string
	}{
		"a node without a site":       {"", old, ""},
		"a node of the leader's site": {"east", old, ""},
		"a standby":                   {"west", replicated.LayoutLevel, ""},
		"a standby of an old cluster": {"west", old, "can join only when the cluster has reached feature level 5"},
	} {
		t.Run(name, func(t *testing.T) { checkRefusal(t, CheckJoin(test.site, "east", test.level), test.refusal) })
	}
}

func TestPassiveStandbys(t *testing.T) {
	members := []replicated.Placement{{Server: "e", Site: "east"}, {Server: "w", Site: "west"}}
	steady := &replicated.Layout{Active: "east", Members: members}
	switching := &replicated.Layout{Active: "east", Members: members, Switch: &replicated.Switch{To: "west"}}
	for name, c := range map[string]struct {
		layout        *replicated.Layout
		server        string
		isVoter, want bool
	}{
		"standby":                         {steady, "w", false, true},
		"spare":                           {steady, "e", false, false},
		"standby that still votes":        {steady, "w", true, false},
		"target of a switch":              {switching, "w", false, false},
		"serving node that lost its vote": {switching, "e", false, false},
	} {
		if got := IsPassive(c.layout, c.server, c.isVoter); got != c.want {
			t.Errorf("%s: IsPassive() = %v, want %v", name, got, c.want)
		}
	}
}
