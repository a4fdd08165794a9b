package membership

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
)

// ClusterState is the view of the cluster from which the autopilot chooses its next membership
// change. It is the only input to Next. Its joiners are the running servers that are waiting to be
// added to the configuration.
type ClusterState struct {
	Servers   []Server // the servers in the configuration, including the leader
	joiners   []Server
	deadAfter time.Duration // 0 means never

	// layout is nil below replicated.LayoutLevel, where every stable server gets a vote.
	layout     *replicated.Layout
	movesVotes bool // see isMovingVotes
}

// Server is the leader's view of one server.
type Server struct {
	id, name, address string
	peer              string // last known address of its peer port
	site, zone        string // as the server gossips them; the layout has the ones that count
	voter             bool
	leader            bool
	alive             bool          // the server has responded to the leader recently
	silentFor         time.Duration // time since its last response; 0 while alive
	absent            bool          // the server has just missed a roll call
	aliveInGossip     bool          // delays a removal, but does not prove that the server is alive
	// The server is a non-voter that has been caught up for StableFor.
	Stable     bool
	newAddress string // address that should replace the configured one, or ""
	inBackoff  bool   // a step for the server has failed recently
}

// Step is one change to the Raft configuration.
type Step struct {
	Do        Kind
	Server    string
	Address   string
	Voter     bool
	silentFor time.Duration
	followUp  *Step // executed immediately afterward; see promote
	// layoutVersion is that of the layout on which the step is based.
	layoutVersion uint64
}

// Timeouts that also apply to requests from operators.
const (
	// GoneAfter is how long a server must be unresponsive before it can be removed. A server that
	// is still running must leave instead.
	GoneAfter = 2 * time.Second
	// ChangeBound is how long a configuration change may wait for Raft to accept it.
	ChangeBound = 5 * time.Second
)

// Kind is the type of a Step.
type Kind string

// The values of Kind.
const (
	DoNothing  Kind = ""
	DoReplace  Kind = "remove replaced" // another server has taken over its name
	DoPromote  Kind = "promote"
	DoDemote   Kind = "demote"
	DoTransfer Kind = "transfer leadership"
	DoAdd      Kind = "add"
	DoMove     Kind = "move" // update its address
	DoClean    Kind = "remove dead"
	DoRemove   Kind = "remove" // the change of the configuration with which any removal ends
)

// appliesTo reports whether a step that adds, promotes, demotes, moves or removes a server is still
// valid for the configuration.
func (st Step) appliesTo(servers []raft.Server) bool {
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == st.Server })
	switch {
	case st.Do == DoAdd:
		return i < 0
	case i < 0:
		return false
	case st.Do == DoRemove:
		return true
	case st.Do == DoDemote:
		return servers[i].Suffrage == raft.Voter
	case st.Do == DoPromote:
		return servers[i].Suffrage == raft.Nonvoter
	}
	return (servers[i].Suffrage == raft.Voter) == st.Voter
}

// Next returns the most urgent step. Removing a replaced server comes first, because that restores
// the cluster's failure tolerance. Changes of the voters and additions follow. Address updates are
// less urgent, because they matter only when gossip is down, and removing dead servers comes last.
func (s ClusterState) Next() Step {
	st := s.mostUrgent()
	if s.layout != nil {
		st.layoutVersion = s.layout.Version
	}
	return st
}

// withAbsent returns the state after a roll call that the given servers have missed.
func (s ClusterState) withAbsent(absent []string) ClusterState {
	s.Servers = slices.Clone(s.Servers)
	for i, x := range s.Servers {
		s.Servers[i].absent = slices.Contains(absent, x.id)
	}
	return s
}

func (s ClusterState) mostUrgent() Step {
	if st := firstStep(s.Servers, s.removeReplaced); st.Do != DoNothing {
		return st
	}
	if st := s.changeVoters(); st.Do != DoNothing {
		return st
	}
	if st := firstStep(s.joiners, s.add); st.Do != DoNothing {
		return st
	}
	for _, decide := range []func(Server) Step{s.move, s.removeDead} {
		if st := firstStep(s.Servers, decide); st.Do != DoNothing {
			return st
		}
	}
	return Step{}
}

func firstStep(servers []Server, decide func(Server) Step) Step {
	for _, x := range servers {
		if x.inBackoff {
			continue
		}
		if st := decide(x); st.Do != DoNothing {
			return st
		}
	}
	return Step{}
}

// isDisplaced reports whether x is unresponsive and a server with the same name responds at its
// address. Two processes cannot listen on one address, so x has exited, whatever gossip says. x
// must be unresponsive because it could have restarted at another address.
func (s ClusterState) isDisplaced(x Server) bool { return !x.alive && s.hasReplacementAtAddress(x) }

func (s ClusterState) hasReplacementAtAddress(x Server) bool {
	replaces := func(other Server) bool {
		return other.id != x.id && other.name == x.name && other.peer == x.peer && other.alive
	}
	return slices.ContainsFunc(s.Servers, replaces) || slices.ContainsFunc(s.joiners, replaces)
}

// isUndecided reports whether a joiner responds at the address of a member with the same name that
// still counts as alive. That member will soon either become unresponsive or report a new address.
func (s ClusterState) isUndecided() bool {
	return len(s.joiners) > 0 && slices.ContainsFunc(s.Servers, func(x Server) bool { return x.alive && s.hasReplacementAtAddress(x) })
}

// removeReplaced removes an unresponsive server whose name another live server has. It removes a
// non-voter right away, and a voter once the replacement is a voter or is ready to become one.
func (s ClusterState) removeReplaced(x Server) Step {
	if s.isDisplaced(x) {
		if x.silentFor < GoneAfter {
			return Step{}
		}
	} else if x.alive || x.aliveInGossip || x.silentFor < replaceAfter {
		return Step{}
	}
	replaced := slices.ContainsFunc(s.Servers, func(other Server) bool {
		takesOver := other.voter || other.Stable && s.mayVote(other) || !x.voter
		return other.id != x.id && other.name == x.name && other.alive && takesOver
	})
	if !replaced {
		return Step{}
	}
	return Step{Do: DoReplace, Server: x.id, silentFor: x.silentFor}
}

// add adds a joiner as a non-voter, unless the cluster is full or a live member has its name.
func (s ClusterState) add(x Server) Step {
	if len(s.Servers) >= maxServers || s.isNameTaken(x) {
		return Step{}
	}
	return Step{Do: DoAdd, Server: x.id, Address: x.address}
}

func (s ClusterState) isNameTaken(x Server) bool {
	return slices.ContainsFunc(s.Servers, func(other Server) bool {
		return other.name == x.name && (other.alive || other.aliveInGossip && !s.isDisplaced(other))
	})
}

func (s ClusterState) move(x Server) Step {
	if x.newAddress == "" {
		return Step{}
	}
	return Step{Do: DoMove, Server: x.id, Address: x.newAddress, Voter: x.voter}
}

// removeDead removes a server that has been unresponsive for deadAfter. Stable non-voters count
// toward minVoters, because they are promoted after the removal. A standby is never removed,
// because it is probably only its link that is down.
func (s ClusterState) removeDead(x Server) Step {
	if s.layout != nil && s.layout.IsStandby(x.id) {
		return Step{}
	}
	if s.deadAfter == 0 || x.alive || x.aliveInGossip || x.silentFor < s.deadAfter {
		return Step{}
	}
	voters := 0
	for _, other := range s.Servers {
		if other.voter || other.Stable && s.mayVote(other) {
			voters++
		}
	}
	if x.voter && voters <= minVoters {
		return Step{}
	}
	return Step{Do: DoClean, Server: x.id, silentFor: x.silentFor}
}
