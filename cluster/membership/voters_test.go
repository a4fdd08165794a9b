package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/broker/replicated"
)

// describe builds a state from words such as "E1*", one for each server. The letter is the site,
// of which "e" is active, and a capital is a voter. The suffixes are * for the leader, ! for a
// server that has been silent for a minute, ? for a second, and @ZONE.
func describe(votersMax int, servers string) ClusterState {
	s := ClusterState{layout: &replicated.Layout{Version: 1, Active: "e", VotersMax: votersMax}, deadAfter: time.Hour}
	for word := range strings.FieldsSeq(servers) {
		word, zone, _ := strings.Cut(word, "@")
		id := strings.ToLower(word[:2])
		x := voter(id, map[string]time.Duration{"!": silentVoterAfter, "?": time.Second}[word[2:]])
		x.leader, x.voter = word[2:] == "*", word[:2] != id
		x.Stable = x.alive && !x.voter
		s.Servers = append(s.Servers, x)
		s.layout.Members = append(s.layout.Members, replicated.Placement{Server: id, Site: id[:1], Zone: zone})
	}
	return s
}

func (s ClusterState) describeVoters() string {
	var words []string
	for _, x := range s.voters() {
		words = append(words, strings.ToUpper(x.id)+map[bool]string{true: "*"}[x.leader])
	}
	return strings.Join(words, " ")
}

// settle takes steps until there are none, and returns every state on the way.
func (s ClusterState) settle(t interface{ Fatalf(string, ...any) }) []ClusterState {
	states := []ClusterState{s}
	for st := s.Next(); st.Do != DoNothing; st = s.Next() {
		if len(states) > 50 {
			t.Fatalf("the steps do not end: %+v in %s", st, s.describeVoters())
		}
		s = s.after(st)
		states = append(states, s)
	}
	return states
}

func TestVoters(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name           string
		votersMax      int
		switchTo       string
		servers, after string
	}{
		{"the default cap", 0, "", "E1* E2 E3 e4 e5 e6 e7", "E1* E2 E3 E4 E5"},
		{"an upgrade demotes nobody", 0, "", "E1* E2 E3 E4 E5 E6 E7", "E1* E2 E3 E4 E5 E6 E7"},
		{"a lower cap demotes the dead first", 3, "", "E1* E2 E3 E4? E5", "E1* E3 E5"},
		{"a lower cap without a live voter to spare", 3, "", "E1* E2 E3 E4? E5?", "E1* E2 E3"},
		{"a spare waits for a restart", 3, "", "E1* E2 E3? e4", "E1* E2 E3"},
		{"a spare replaces a silent voter", 3, "", "E1* E2 E3! e4", "E1* E2 E4"},
		{"no spare", 3, "", "E1* E2 E3! e4?", "E1* E2 E3"},
		{"a spare from the zone of the silent voter", 3, "", "E1*@a E2@b E3!@c e4@a e5@c", "E1* E2 E5"},
		{"voters spread over zones", 3, "", "E1*@a E2@a E3@a e4@b e5@b e6@c", "E1* E4 E6"},
		{"spread zones stay", 3, "", "E1*@a E2@a E3@b e4@b", "E1* E2 E3"},
		{"no spreading while a voter is down", 3, "", "E1*@a E2@a E3?@a e4@b", "E1* E2 E3"},
		{"a spare without a zone spreads nothing", 3, "", "E1*@a E2@a E3@a e4", "E1* E2 E3"},
		{"no spreading without a recorded cap", 0, "", "E1*@a E2@a E3@a E4@a E5@a e6@b", "E1* E2 E3 E4 E5"},
		{"standbys fill no vacancy", 5, "", "E1* w1 w2 w3", "E1*"},
		{"a standby replaces no voter", 3, "", "E1* E2 E3! w1", "E1* E2 E3"},
		{"a switch", 5, "w", "E1* E2 E3 w1 w2 w3", "W1* W2 W3"},
		{"a switch from five", 5, "w", "E1* E2 E3 E4 E5 w1 w2 w3", "W1* W2 W3"},
		{"a switch from one", 5, "w", "E1* w1 w2 w3", "W1* W2 W3"},
		{"a switch to one", 5, "w", "E1* E2 E3 w1", "W1*"},
		{"a switch with a dead voter", 5, "w", "E1* E2! E3 w1 w2 w3", "W1* W2 W3"},
		{"a switch waits for a complete site", 5, "w", "E1* E2 E3 w1 w2 w3?", "E1* E2 E3"},
		{"a dead voter does not complete a site", 5, "w", "E1* E2 E3 W1? w2 w3", "E1* E2 E3 W1"},
		{"an undo keeps a vote that the quorum needs", 3, "", "E1* E2 E3? E4? W1", "E1* E2 E3 E4 W1"},
		{"a switch continues with a majority", 5, "w", "E1 E2 e3 W1* W2 w3?", "E2 W1* W2"},
		{"an undo", 5, "", "E1* E2 e3 W1 W2 w3", "E1* E2 E3"},
		{"an undo by a leader in the new site", 5, "", "E1 E2 e3 W1* W2 w3", "E1* E2 E3"},
		{"an undo without the new site", 5, "", "E1* E2 e3 W1? w2? w3?", "E1* E2 E3"},
	} {
		s := describe(test.votersMax, test.servers)
		if test.switchTo != "" {
			s.layout.Switch = &replicated.Switch{To: test.switchTo}
		}
		states := s.settle(t)
		if got := states[len(states)-1].describeVoters(); got != test.after {
			t.Errorf("%s: the voters are %s, want %s", test.name, got, test.after)
		}
	}
}

func TestAbsentVoterIsDemotedFirst(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ servers, absent, want string }{
		{"E1* E2 E3 E4 E5", "", "e2"},
		{"E1* E2 E3 E4 E5", "e4 e5", "e4"},
		{"E1* E2 E3 E4 E5?", "e4 e5", "e5"},
		{"E1*@a E2@a E3@a E4@b", "e4", "e4"},
	} {
		st := describe(3, test.servers).withAbsent(strings.Fields(test.absent)).Next()
		if st.Do != DoDemote || st.Server != test.want {
			t.Errorf("%s without %q: the step is %+v, want the demotion of %s", test.servers, test.absent, st, test.want)
		}
	}
}

// TestZonesOfTheOldSiteDoNotCount has two sites that both call a zone a.
func TestZonesOfTheOldSiteDoNotCount(t *testing.T) {
	t.Parallel()
	s := describe(3, "E1*@a E2@a W1@b w2@b w3@a")
	s.layout.Switch = &replicated.Switch{To: "w"}
	if st := s.Next(); st.Do != DoPromote || st.Server != "w3" {
		t.Errorf("Next() = %+v, want the promotion of w3", st)
	}
}

func TestSwitchNeedsTheLinkForOnlyOneConfiguration(t *testing.T) {
	t.Parallel()
	s := describe(5, "E1* E2 E3 w1 w2 w3")
	s.layout.Switch = &replicated.Switch{To: "w"}
	var got []string
	for _, state := range s.settle(t) {
		got = append(got, state.describeVoters())
	}
	want := []string{
		"E1* E2 E3", "E1* E2 E3 W1", "E1* E3 W1", "E1* E3 W1 W2", "E1 E3 W1* W2", "E3 W1* W2", "E3 W1* W2 W3", "W1* W2 W3",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the configurations are %q, want %q", got, want)
	}
}

func TestDeadStandbyIsNeverRemoved(t *testing.T) {
	t.Parallel()
	for servers, want := range map[string]Kind{"E1* E2 E3 w1!": DoNothing, "E1* E2 E3 e4! w1": DoClean} {
		s := describe(5, servers)
		s.deadAfter = silentVoterAfter
		if st := s.Next(); st.Do != want {
			t.Errorf("%s: Next() = %+v, want %q", servers, st, want)
		}
	}
}

// TestRolesConverge takes steps in random clusters with two sites and three zones.
func TestRolesConverge(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := drawSites(t)
		if tolerance(s.Servers) < 0 {
			t.Skip("there is no quorum")
		}
		states := s.settle(t)
		for i, state := range states[1:] {
			if tolerance(state.Servers) < 0 {
				t.Fatalf("a step from %s to %s loses the quorum", states[i].describeVoters(), state.describeVoters())
			}
			if len(state.misplacedVoters()) > len(states[i].misplacedVoters()) {
				t.Fatalf("a standby got a vote: %s", state.describeVoters())
			}
			if !strings.Contains(state.describeVoters(), "*") {
				t.Fatalf("the leader lost its vote: %s", state.describeVoters())
			}
		}
		last := states[len(states)-1]
		if countAlive(s.Servers) < len(s.Servers) {
			return
		}
		if len(last.misplacedVoters()) > 0 || len(last.voters()) > s.layout.Cap() {
			t.Fatalf("a healthy cluster ends with the voters %s", last.describeVoters())
		}
	})
}

func drawSites(t *rapid.T) ClusterState {
	suffixes := rapid.SampledFrom([][]string{{""}, {"", "", "", "?", "!"}}).Draw(t, "failures")
	words := []string{rapid.SampledFrom([]string{"E0*@a", "W0*@a"}).Draw(t, "leader")}
	for _, letters := range [][]string{{"e", "E"}, {"w", "w", "W"}} {
		for i := range rapid.IntRange(1, 6).Draw(t, "servers") {
			letter, suffix := rapid.SampledFrom(letters).Draw(t, "vote"), rapid.SampledFrom(suffixes).Draw(t, "state")
			words = append(words, fmt.Sprint(letter, i+1, suffix, "@", rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "zone")))
		}
	}
	s := describe(rapid.SampledFrom([]int{3, 5}).Draw(t, "cap"), strings.Join(words, " "))
	if rapid.Bool().Draw(t, "switches") {
		s.layout.Switch = &replicated.Switch{To: "w"}
	}
	return s
}
