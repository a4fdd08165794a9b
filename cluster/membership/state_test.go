package membership

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/cluster/datadir"
)

// voter returns a voter that has not responded for the duration silent. It is alive if silent is 0.
func voter(id string, silent time.Duration) Server {
	return Server{id: id, name: datadir.NameOf(id), address: id + ":1", peer: id + ":1", voter: true, alive: silent == 0, silentFor: silent, aliveInGossip: silent == 0}
}

// nonVoter is like voter, but returns a non-voter. A stable one has kept up long enough to be
// promoted.
func nonVoter(id string, silent time.Duration, stable bool) Server {
	x := voter(id, silent)
	x.voter, x.Stable = false, stable
	return x
}

// TestNextStep checks the autopilot's next step. Each case gives the servers in the configuration,
// the servers that want to join, and the expected step and its server. The IDs n3-a and n3-b are
// two servers with the node name n3, as after a lost disk.
func TestNextStep(t *testing.T) {
	t.Parallel()
	day := 24 * time.Hour
	old, fresh := voter("n3-a", time.Minute), nonVoter("n3-b", 0, false)
	stable, moved := nonVoter("n3-b", 0, true), voter("n2-a", 0)
	moved.newAddress = "n2-a:2"
	gossiping := old
	gossiping.aliveInGossip = true
	killed := voter("n3-a", 600*time.Millisecond) // gossip has not noticed yet
	killed.aliveInGossip = true
	atAddressOf := func(x, place Server) Server { x.peer = place.peer; return x }
	longer := killed
	longer.silentFor = GoneAfter
	alive := voter("n3-a", 0)
	backingOff := stable
	backingOff.inBackoff = true
	for _, test := range []struct {
		name    string
		servers []Server
		joiners []Server
		do      Kind
		server  string
	}{
		{"all voters are healthy", []Server{voter("n1-a", 0), voter("n2-a", 0), voter("n3-a", 0)}, nil, DoNothing, ""},
		{"a joiner", []Server{voter("n1-a", 0)}, []Server{fresh}, DoAdd, "n3-b"},
		{"a joiner with the name of a live member", []Server{voter("n1-a", 0), voter("n3-a", 0)}, []Server{fresh}, DoNothing, ""},
		{"a joiner with the name of a dead member", []Server{voter("n1-a", 0), voter("n2-a", 0), old}, []Server{fresh}, DoAdd, "n3-b"},
		{"a joiner while gossip still shows that member alive", []Server{voter("n1-a", 0), voter("n2-a", 0), killed}, []Server{fresh}, DoNothing, ""},
		{"a joiner at that member's address", []Server{voter("n1-a", 0), voter("n2-a", 0), killed}, []Server{atAddressOf(fresh, killed)}, DoAdd, "n3-b"},
		{"a joiner at the address of a live member", []Server{voter("n1-a", 0), voter("n2-a", 0), alive}, []Server{atAddressOf(fresh, alive)}, DoNothing, ""},
		{"a non-voter that is not stable yet", []Server{voter("n1-a", 0), fresh}, nil, DoNothing, ""},
		{"a stable non-voter that would be the second voter", []Server{voter("n1-a", 0), stable}, nil, DoNothing, ""},
		{"two stable non-voters", []Server{voter("n1-a", 0), stable, nonVoter("n2-b", 0, true)}, nil, DoPromote, "n3-b"},
		{"a stable non-voter that would be the third voter", []Server{voter("n1-a", 0), voter("n2-a", 0), stable}, nil, DoPromote, "n3-b"},
		{"a fourth server while one of three voters is dead", []Server{voter("n1-a", 0), voter("n2-a", 0), old, nonVoter("n4-a", 0, true)}, nil, DoNothing, ""},
		{"a fourth and a fifth server while one of three voters is dead", []Server{voter("n1-a", 0), voter("n2-a", 0), old, nonVoter("n4-a", 0, true), nonVoter("n5-a", 0, true)}, nil, DoPromote, "n4-a"},
		{"a fourth server while one of three voters has been dead for a day", []Server{voter("n1-a", 0), voter("n2-a", 0), voter("n3-a", day), nonVoter("n4-a", 0, true)}, nil, DoClean, "n3-a"},
		{"a stable non-voter in backoff", []Server{voter("n1-a", 0), voter("n2-a", 0), backingOff}, nil, DoNothing, ""},
		{"replaced by a non-voter", []Server{voter("n1-a", 0), voter("n2-a", 0), old, fresh}, nil, DoNothing, ""},
		{"replaced by a non-voter that keeps up", []Server{voter("n1-a", 0), voter("n2-a", 0), old, stable}, nil, DoReplace, "n3-a"},
		{"replaced by a voter", []Server{voter("n1-a", 0), voter("n2-a", 0), old, voter("n3-b", 0)}, nil, DoReplace, "n3-a"},
		{"replaced by a dead voter", []Server{voter("n1-a", 0), voter("n2-a", 0), old, voter("n3-b", time.Second)}, nil, DoNothing, ""},
		{"replaced, but still alive in gossip", []Server{voter("n1-a", 0), voter("n2-a", 0), gossiping, voter("n3-b", 0)}, nil, DoNothing, ""},
		{"replaced at the same address", []Server{voter("n1-a", 0), voter("n2-a", 0), longer, atAddressOf(voter("n3-b", 0), longer)}, nil, DoReplace, "n3-a"},
		{"replaced at the same address, but in contact recently", []Server{voter("n1-a", 0), voter("n2-a", 0), killed, atAddressOf(voter("n3-b", 0), killed)}, nil, DoNothing, ""},
		{"replaced at the same address by a dead server", []Server{voter("n1-a", 0), voter("n2-a", 0), longer, atAddressOf(voter("n3-b", time.Second), longer)}, nil, DoNothing, ""},
		{"replaced at the same address by a non-voter", []Server{voter("n1-a", 0), voter("n2-a", 0), longer, atAddressOf(fresh, longer)}, nil, DoNothing, ""},
		{"a non-voter that lost its disk twice", []Server{voter("n1-a", 0), nonVoter("n3-a", time.Minute, false), fresh}, nil, DoReplace, "n3-a"},
		{"a voter with a new address", []Server{voter("n1-a", 0), moved}, nil, DoMove, "n2-a"},
		{"dead for a day, three voters", []Server{voter("n1-a", 0), voter("n2-a", 0), voter("n3-a", day)}, nil, DoNothing, ""},
		{"dead for a day, four voters", []Server{voter("n1-a", 0), voter("n2-a", 0), voter("n4-a", 0), voter("n3-a", day)}, nil, DoClean, "n3-a"},
		{"a non-voter dead for a day", []Server{voter("n1-a", 0), nonVoter("n3-a", day, false)}, nil, DoClean, "n3-a"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := ClusterState{Servers: test.servers, joiners: test.joiners, deadAfter: day}.Next()
			if got.Do != test.do || got.Server != test.server {
				t.Errorf("Next() = %q for server %q, want %q for server %q", got.Do, got.Server, test.do, test.server)
			}
		})
	}
}

// tolerance returns how many more voters can fail. It is negative if there is no quorum.
func tolerance(servers []Server) int {
	live, votes := 0, 0
	for _, x := range servers {
		if x.voter {
			votes++
			if x.alive {
				live++
			}
		}
	}
	return live - (votes/2 + 1)
}

// TestStepsKeepTheQuorum applies steps to random clusters until none is left. No step may lower the
// failure tolerance, and after a promotion the cluster must tolerate a failure.
func TestStepsKeepTheQuorum(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := ClusterState{deadAfter: time.Hour}
		s.Servers = append(s.Servers, voter("n0-leader", 0))
		silences := []time.Duration{0, 0, 0, time.Second, time.Minute, 2 * time.Hour}
		for i := range rapid.IntRange(0, 8).Draw(t, "servers") {
			id := fmt.Sprintf("n%d-%d", rapid.IntRange(0, 5).Draw(t, "name"), i)
			x := voter(id, rapid.SampledFrom(silences).Draw(t, "silent"))
			if x.voter = rapid.Bool().Draw(t, "voter"); !x.voter {
				x.Stable = x.alive && rapid.Bool().Draw(t, "stable")
			}
			x.aliveInGossip = x.alive || rapid.Bool().Draw(t, "gossips")
			s.Servers = append(s.Servers, maybeShareAddress(t, x))
		}
		for i := range rapid.IntRange(0, 3).Draw(t, "newcomers") {
			x := nonVoter(fmt.Sprintf("n%d-new%d", rapid.IntRange(0, 5).Draw(t, "name"), i), 0, false)
			s.joiners = append(s.joiners, maybeShareAddress(t, x))
		}
		for steps := 0; ; steps++ {
			if steps > 100 {
				t.Fatal("Next() still returns steps after 100 of them")
			}
			before := tolerance(s.Servers)
			st := s.Next()
			if st.Do == DoNothing {
				return
			}
			s = s.after(st)
			after := tolerance(s.Servers)
			if after < before {
				t.Fatalf("step %+v lowered the failure tolerance from %d to %d", st, before, after)
			}
			if st.Do == DoPromote && after < 1 {
				t.Fatalf("%+v: the cluster would not survive losing the promoted server", st)
			}
		}
	})
}

// maybeShareAddress randomly gives a server the address that other servers with its name can have
// too.
func maybeShareAddress(t *rapid.T, x Server) Server {
	if rapid.Bool().Draw(t, "in place") {
		x.peer = x.name + ":1"
	}
	return x
}

// after returns the state after a step. An added server is immediately stable.
func (s ClusterState) after(st Step) ClusterState {
	if st.followUp != nil {
		with := *st.followUp
		st.followUp = nil
		return s.after(st).after(with)
	}
	var servers, joiners []Server
	for _, x := range s.Servers {
		switch {
		case x.id != st.Server:
		case st.Do == DoReplace || st.Do == DoClean:
			continue
		case st.Do == DoPromote:
			x.voter, x.Stable = true, false
		case st.Do == DoDemote:
			x.voter, x.Stable = false, x.alive
		}
		if st.Do == DoTransfer {
			x.leader = x.id == st.Server
		}
		servers = append(servers, x)
	}
	for _, x := range s.joiners {
		if x.id == st.Server {
			x.Stable = true
			servers = append(servers, x)
			continue
		}
		joiners = append(joiners, x)
	}
	s.Servers, s.joiners = servers, joiners
	return s
}
