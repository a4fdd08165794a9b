package membership

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestPlace gives each server as a word "ID=RECORDED/FLAG". An ID that begins with v is a voter,
// one with j is a joiner, and any other is a non-voter. An ID that ends in ! is dead, and has the
// name of the joiner with its number. The result lists the active site, and then the site of each
// server.
func TestPlace(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, active, servers, want string }{
		{"an ordinary cluster records nothing", "", "v1=/ v2=/ j1=/", "unchanged"},
		{"a named cluster", "", "v1=/e v2=/e j1=/w", "e: j1=w v1=e v2=e"},
		{"a standby of an unnamed cluster", "", "v1=/ j1=/w", "default: j1=w v1=default"},
		{"one voter names nothing", "", "v1=default/x v2=default/ v3=default/", "default: v1=default v2=default v3=default"},
		{"nor do half of the voters", "", "v1=default/x v2=default/", "default: v1=default v2=default"},
		{"a majority names the default site", "", "v1=default/x v2=default/e v3=default/e n1=w/w", "e: n1=w v1=e v2=e v3=e"},
		{"a majority takes the name of a standby site", "", "v1=default/w v2=default/w v3=default/ n1=w/w", "default: n1=w v1=default v2=default v3=default"},
		{"nodes with a name that is not decided yet", "", "v1=default/e v2=default/ n1=default/e j1=/e", "default: j1=default n1=default v1=default v2=default"},
		{"a joiner with the flag of a standby site and a voter", "", "v1=default/w v2=default/ n1=w/w j1=/w", "default: j1=w n1=w v1=default v2=default"},
		{"a joiner with the mistyped flag of a voter", "e", "v1=e/x v2=e/e j1=/x", "e: j1=x v1=e v2=e"},
		{"a replacement with another flag", "e", "v1=e/x v2!=e/x j2=/x", "e: j2=e v1=e v2=e"},
		{"a replacement without a flag", "e", "v1=e/e n2!=w/w j2=/", "e: j2=w n2=w v1=e"},
		{"a replacement in another site", "e", "v1=e/e v2!=e/e n1=w/w j2=/w", "e: j2=w n1=w v1=e v2=e"},
		{"a voter takes the name of a standby site", "", "v1=default/w v2=default/ n1=w/w", "default: n1=w v1=default v2=default"},
		{"a spare was named first", "", "v1=default/e v2=default/e n1=e/e", "e: n1=e v1=e v2=e"},
		{"an unnamed non-voter becomes a standby", "", "v1=default/ n1=default/w", "default: n1=w v1=default"},
		{"a voter with a mistyped flag", "e", "v1=e/x v2=e/e", "e: v1=e v2=e"},
		{"a standby without its flag", "e", "v1=e/e n1=w/", "e: n1=w v1=e"},
		{"a standby with the flag of the active site", "e", "v1=e/e n1=w/e", "e: n1=w v1=e"},
		{"an unnamed joiner of a single site", "e", "v1=e/e j1=/", "e: j1=e v1=e"},
		{"an unnamed joiner of a recorded cluster", "", "v1=default/ j1=/", "default: j1=default v1=default"},
		{"a standby that still votes names no site", "", "v1=w/w n1=default/", "default: n1=default v1=w"},
		{"an unnamed joiner of two sites", "e", "v1=e/e n1=w/w j1=/", "e: j1=default n1=w v1=e"},
		{"the default site has become the standby", "w", "v1=w/w n1=default/e n2=default/", "w: n1=e n2=default v1=w"},
	} {
		s := ClusterState{layout: &replicated.Layout{Active: test.active}}
		for word := range strings.FieldsSeq(test.servers) {
			id, sites, _ := strings.Cut(word, "=")
			recorded, flag, _ := strings.Cut(sites, "/")
			id, isReplaced := strings.CutSuffix(id, "!")
			x := voter(id, 0)
			if isReplaced {
				x = voter(id, replaceAfter)
				x.name, x.aliveInGossip = voter("j"+id[1:], 0).name, false
			}
			x.voter, x.site = id[0] == 'v', flag
			if recorded != "" {
				s.layout.Version = 1
				s.layout.Members = append(s.layout.Members, replicated.Placement{Server: id, Site: recorded})
			}
			if id[0] == 'j' {
				s.joiners = append(s.joiners, x)
			} else {
				s.Servers = append(s.Servers, x)
			}
		}
		if got := describeSites(s.place()); got != test.want {
			t.Errorf("%s: the sites are %q, want %q", test.name, got, test.want)
		}
	}
}

func TestZoneAloneIsRecorded(t *testing.T) {
	t.Parallel()
	s := ClusterState{layout: &replicated.Layout{}, Servers: []Server{voter("v1", 0)}}
	s.Servers[0].zone = "a"
	layout := s.place()
	if p, _ := layout.Placement("v1"); p.Zone != "a" {
		t.Errorf("the zone is %q, want a", p.Zone)
	}
}

// TestUnnamedJoinerAfterAPromotion has a joiner that may be in the site that was lost.
func TestUnnamedJoinerAfterAPromotion(t *testing.T) {
	t.Parallel()
	s := describe(3, "E1*")
	s.layout.Forks, s.joiners = []replicated.Fork{{Site: "w"}}, []Server{nonVoter("j1", 0, false)}
	if got, want := describeSites(s.place()), "e: e1=e j1=default"; got != want {
		t.Errorf("the sites are %q, want %q", got, want)
	}
}

func TestDefaultSiteIsNotNamedDuringASwitch(t *testing.T) {
	t.Parallel()
	s := describe(3, "E1* w1")
	s.layout.Active, s.layout.Members[0].Site, s.Servers[0].site = "", replicated.DefaultSite, "e"
	s.layout.Switch = &replicated.Switch{To: "w"}
	if got, want := describeSites(s.place()), "default: e1=default w1=w"; got != want {
		t.Errorf("the sites are %q, want %q", got, want)
	}
}

func describeSites(l replicated.Layout) string {
	if len(l.Members) == 0 {
		return "unchanged"
	}
	text := l.ActiveSite() + ":"
	for _, p := range l.Members {
		text += " " + p.Server + "=" + p.Site
	}
	return text
}

func TestUpgradedClusterRecordsItsVotersAsTheCap(t *testing.T) {
	t.Parallel()
	s := describe(0, "E1* E2 E3 E4 E5 E6 E7")
	s.layout = &replicated.Layout{}
	if got := s.place().VotersMax; got != 7 {
		t.Errorf("the cap is %d, want 7", got)
	}
}
