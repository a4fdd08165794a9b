package guard

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestVouchForCandidate(t *testing.T) {
	t.Parallel()
	servers := []raft.Server{{ID: "spare", Suffrage: raft.Nonvoter}, {ID: "a"}, {ID: "b"}}
	lastEntry := func() (term, index uint64) { return 5, 10 }
	for _, test := range []struct {
		name, candidate string
		servers         []raft.Server
		term, index     uint64
		want            string
	}{
		{"a voter", "b", servers, 5, 11, "b"},
		{"a missed promotion", "spare", servers, 5, 11, "a"},
		{"a missed addition", "new", servers, 6, 9, "a"},
		{"an equal log", "spare", servers, 5, 10, "spare"},
		{"a longer log of an older term", "spare", servers, 4, 11, "spare"},
		{"no configuration", "new", nil, 5, 11, "new"},
	} {
		header := raft.RPCHeader{ID: []byte(test.candidate)}
		for _, request := range []raft.WithRPCHeader{
			&raft.RequestVoteRequest{RPCHeader: header, LastLogTerm: test.term, LastLogIndex: test.index},
			&raft.RequestPreVoteRequest{RPCHeader: header, LastLogTerm: test.term, LastLogIndex: test.index},
		} {
			vouched := VouchForCandidate(request, test.servers, lastEntry).(raft.WithRPCHeader)
			if got := string(vouched.GetRPCHeader().ID); got != test.want {
				t.Errorf("%s: the ID in a %T is %s, want %s", test.name, request, got, test.want)
			}
			if string(request.GetRPCHeader().ID) != test.candidate {
				t.Errorf("%s: the original %T was changed", test.name, request)
			}
		}
	}
}

// deposedLeader is a LocalRaft with which every wait fails. Its only voter is "promoted".
type deposedLeader struct {
	raft.ConfigurationFuture
	state raft.RaftState
	term  uint64
}

func (d deposedLeader) State() raft.RaftState                      { return d.state }
func (d deposedLeader) CurrentTerm() uint64                        { return d.term }
func (d deposedLeader) CommitIndex() uint64                        { return 10 }
func (d deposedLeader) GetConfiguration() raft.ConfigurationFuture { return d }

func (d deposedLeader) Configuration() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: "promoted"}}}
}

func TestAwaitDemotion(t *testing.T) {
	t.Parallel()
	data := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{
		{ID: "voter"}, {ID: "demoted", Suffrage: raft.Nonvoter}, {ID: "promoted", Suffrage: raft.Nonvoter},
	}})
	for _, test := range []struct {
		name        string
		to          raft.ServerID
		kind        raft.LogType
		term, index uint64
		waits       bool
	}{
		{"a command", "demoted", raft.LogCommand, 5, 11, false},
		{"a voter", "voter", raft.LogConfiguration, 5, 11, false},
		{"a demotion", "demoted", raft.LogConfiguration, 5, 11, true},
		{"a removal", "removed", raft.LogConfiguration, 5, 11, true},
		{"a committed demotion", "demoted", raft.LogConfiguration, 5, 10, false},
		{"a demotion by an earlier leader", "demoted", raft.LogConfiguration, 4, 11, true},
		{"a demotion that was undone", "promoted", raft.LogConfiguration, 4, 11, false},
		{"a demotion that raft does not report yet", "promoted", raft.LogConfiguration, 5, 11, true},
	} {
		entry := &raft.Log{Type: test.kind, Term: test.term, Index: test.index, Data: data}
		req := &raft.AppendEntriesRequest{Term: 5, Entries: []*raft.Log{entry}}
		for _, r := range []deposedLeader{{state: raft.Follower, term: 5}, {state: raft.Leader, term: 6}} {
			if err := AwaitDemotion(r, test.to, req); errors.Is(err, raft.ErrLeadershipLost) != test.waits {
				t.Errorf("%s: AwaitDemotion() = %v, want a wait: %v", test.name, err, test.waits)
			}
		}
	}
}
