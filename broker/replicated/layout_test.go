package replicated

import (
	"slices"
	"testing"
)

func TestOperatorsMayChooseThreeFiveOrSevenVoters(t *testing.T) {
	var allowed []int
	for count := -1; count <= 9; count++ {
		if CheckVotersMax(count) == nil {
			allowed = append(allowed, count)
		}
	}
	if want := []int{3, 5, 7}; !slices.Equal(allowed, want) {
		t.Errorf("the allowed numbers of voters are %v, want %v", allowed, want)
	}
}

func TestRolesFollowFromTheLayout(t *testing.T) {
	type roles struct {
		votersMax      int
		active, voting string
		isStandby      bool // of the server w1
	}
	members := []Placement{{Server: "w1", Site: "west"}}
	for name, c := range map[string]struct {
		layout Layout
		want   roles
	}{
		"nothing is recorded":      {Layout{}, roles{5, "default", "default", false}},
		"a server has no record":   {Layout{VotersMax: 3, Active: "east"}, roles{3, "east", "east", false}},
		"a server in another site": {Layout{Active: "east", Members: members}, roles{5, "east", "east", true}},
		"a switch moves the votes first": {
			Layout{Active: "east", Members: members, Switch: &Switch{To: "west"}}, roles{5, "east", "west", true},
		},
		"the switch has finished": {Layout{Active: "west", Members: members}, roles{5, "west", "west", false}},
	} {
		l := &c.layout
		if got := (roles{l.Cap(), l.ActiveSite(), l.VotingSite(), l.IsStandby("w1")}); got != c.want {
			t.Errorf("%s: the roles are %+v, want %+v", name, got, c.want)
		}
	}
}
