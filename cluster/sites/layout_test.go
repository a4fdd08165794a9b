package sites

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// viewOf returns the view of a leader in the active site e. The first letter of a member is its
// site, and is a capital for a voter. The suffix ! marks a member that is silent.
func viewOf(members string, inProgress *replicated.Switch) LeaderView {
	view := LeaderView{Layout: replicated.Layout{Active: "e", Switch: inProgress}, Silent: map[string]bool{}}
	for _, word := range strings.Fields(members) {
		name := strings.ToLower(word[:2])
		m := replicated.Member{Node: name + "-id", Name: name, Site: name[:1], Voter: name != word[:2]}
		view.Members = append(view.Members, m)
		view.Layout.Members = append(view.Layout.Members, replicated.Placement{Server: m.Node, Site: m.Site})
		view.Silent[m.Node] = word[2:] == "!"
	}
	return view
}

func checkLayout(t *testing.T, got, want *replicated.Layout) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the next layout is %+v, want %+v", got, want)
	}
}

func TestSetVoters(t *testing.T) {
	view := viewOf("E1 w1", nil)
	next, err := view.SetVoters(7)
	checkRefusal(t, err, "")
	checkLayout(t, next, &replicated.Layout{Active: "e", Members: view.Layout.Members, VotersMax: 7})

	next, err = viewOf("E1 w1", &replicated.Switch{To: "w"}).SetVoters(7)
	checkRefusal(t, err, "a switch to the site w is in progress")
	checkLayout(t, next, nil)
}

func TestBeginSwitch(t *testing.T) {
	const twoSites = "E1 E2 E3 w1 w2 w3"
	for name, test := range map[string]struct {
		members, to   string
		inProgress    *replicated.Switch
		force, begins bool
		refusal       string
	}{
		"to a complete site":         {members: twoSites, to: "w", begins: true},
		"to the active site":         {members: twoSites, to: "e"},
		"to an unknown site":         {members: twoSites, to: "x", refusal: `no node is in the site "x"; the sites are e, w`},
		"the same switch again":      {members: twoSites, to: "w", inProgress: &replicated.Switch{To: "w"}},
		"back during a switch":       {members: twoSites, to: "e", inProgress: &replicated.Switch{To: "w"}, refusal: "in progress"},
		"to a silent future voter":   {members: "E1 E2 E3 w1 w2! w3", to: "w", force: true, refusal: "do not respond: w2"},
		"to a silent spare":          {members: "E1 E2 E3 w1 w2 w3 w4!", to: "w", begins: true},
		"from a silent voter":        {members: "E1 E2 E3! w1 w2 w3", to: "w", begins: true},
		"to a small site":            {members: "E1 E2 E3 w1 w2", to: "w", refusal: "would tolerate no failure"},
		"to a small site by force":   {members: "E1 E2 E3 w1 w2", to: "w", force: true, begins: true},
		"between sites of one voter": {members: "E1 e2 w1", to: "w", begins: true},
	} {
		t.Run(name, func(t *testing.T) {
			view := viewOf(test.members, test.inProgress)
			request := replicated.SwitchRequest{To: test.to, Drain: time.Second, Timeout: time.Minute, Force: test.force}
			next, err := view.BeginSwitch(request)
			checkRefusal(t, err, test.refusal)
			var want *replicated.Layout
			if test.begins {
				want = &view.Layout
				want.Switch = &replicated.Switch{To: test.to, DrainMillis: 1000, TimeoutMillis: 60_000}
			}
			checkLayout(t, next, want)
		})
	}
}

func TestAbortSwitch(t *testing.T) {
	undone := viewOf("E1 w1", nil).Layout
	undone.LastSwitch = &replicated.SwitchResult{From: "e", To: "w", AtMillis: 5, Error: "an operator aborted it"}
	for name, test := range map[string]struct {
		inProgress *replicated.Switch
		want       *replicated.Layout
		refusal    string
	}{
		"without a switch":     {nil, nil, ""},
		"while the votes move": {&replicated.Switch{To: "w"}, &undone, ""},
		"during the drain":     {&replicated.Switch{To: "w", Draining: true}, nil, "the site w already has the votes"},
	} {
		t.Run(name, func(t *testing.T) {
			next, err := viewOf("E1 w1", test.inProgress).AbortSwitch(time.UnixMilli(5))
			checkRefusal(t, err, test.refusal)
			checkLayout(t, next, test.want)
		})
	}
}

func TestRenameSite(t *testing.T) {
	renamed := viewOf("E1 w1", nil).Layout
	renamed.Members[1].Site = "x"
	for name, test := range map[string]struct {
		members string
		want    *replicated.Layout
		refusal string
	}{
		"a running site":     {"E1 w1", &renamed, ""},
		"a silent standby":   {"E1 w1!", nil, "the standby w1 does not respond"},
		"a repeated request": {"E1 x1", nil, ""},
		"an unknown site":    {"E1", nil, "no node is in the site"},
	} {
		t.Run(name, func(t *testing.T) {
			next, err := viewOf(test.members, nil).RenameSite("w", "x")
			checkRefusal(t, err, test.refusal)
			checkLayout(t, next, test.want)
		})
	}
}

// TestNewLeaderWaitsForSilentNodes checks for an error after which the request is repeated.
func TestNewLeaderWaitsForSilentNodes(t *testing.T) {
	for members, want := range map[string]error{"E1 w1": nil, "E1 w1!": replicated.ErrNotNow} {
		view := viewOf(members, nil)
		view.JustElected = true
		if _, err := view.BeginSwitch(replicated.SwitchRequest{To: "w"}); !errors.Is(err, want) {
			t.Errorf("%s: BeginSwitch() = %v, want %v", members, err, want)
		}
		if _, err := view.RenameSite("w", "x"); !errors.Is(err, want) {
			t.Errorf("%s: RenameSite() = %v, want %v", members, err, want)
		}
	}
}
