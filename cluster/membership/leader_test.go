package membership

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/gossip"
)

// fakeLeader is a Leader for tests under simulated time. It keeps its configuration in a real Raft
// instance, whose requests always succeed. That instance has a hidden ID of its own, so that the
// described leader can change. The fields say how the servers appear to the leader.
type fakeLeader struct {
	raft   *raft.Raft
	self   string
	since  time.Time
	layout *replicated.Layout

	down    []string // these servers do not respond to Raft
	slow    string   // this server responds, but stores nothing
	lagging string   // this server is far behind
	deposed bool
	// refusesLayout makes SetLayout fail, and behindErr is the error of Behind.
	refusesLayout bool
	behindErr     error

	history []string // the configuration after each change
	asked   int      // counts the calls of Behind
}

const hiddenID = "hidden"

// newFakeLeader returns a leader that was elected an hour ago. See describe for the arguments.
func newFakeLeader(t *testing.T, votersMax int, servers string) *fakeLeader {
	t.Helper()
	state := describe(votersMax, servers)
	l := &fakeLeader{layout: state.layout}
	members := []raft.Server{{ID: hiddenID, Address: hiddenID}}
	for _, x := range state.Servers {
		member := raft.Server{ID: raft.ServerID(x.id), Address: raft.ServerAddress(x.address), Suffrage: raft.Nonvoter}
		if x.voter {
			member.Suffrage = raft.Voter
		}
		members = append(members, member)
		if x.leader {
			l.self = x.id
		}
		if !x.alive {
			l.down = append(l.down, x.id)
		}
	}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = hiddenID, hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = time.Hour, time.Hour, time.Hour
	conf.CommitTimeout, conf.SnapshotInterval = time.Hour, time.Hour
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	_, inner := raft.NewInmemTransport(hiddenID)
	err := raft.BootstrapCluster(conf, store, store, snapshots, inner, raft.Configuration{Servers: members})
	if err != nil {
		t.Fatal(err)
	}
	if l.raft, err = raft.NewRaft(conf, &raft.MockFSM{}, store, store, snapshots, agreeingPeers{inner}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.raft.Shutdown().Error() })
	<-l.raft.LeaderCh()
	l.since = time.Now().Add(-time.Hour)
	return l
}

// agreeingPeers is a Raft transport on which every vote is granted and every entry is accepted.
type agreeingPeers struct{ *raft.InmemTransport }

func (agreeingPeers) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (agreeingPeers) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	resp.Term, resp.Success = req.Term, true
	return nil
}

func (agreeingPeers) RequestVote(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	resp.Term, resp.Granted = req.Term, true
	return nil
}

func (agreeingPeers) RequestPreVote(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	resp.Term, resp.Granted = req.Term, true
	return nil
}

// autopilot returns an Autopilot of this leader, to which gossip reports nothing.
func (l *fakeLeader) autopilot(stableFor time.Duration) *Autopilot {
	return New(Config{
		Leader: l, Gossip: &gossip.Members{}, StableFor: stableFor, Logger: hclog.NewNullLogger(), Stored: l.stored,
	})
}

// String describes the configuration as describe does. An unusual address follows an equals sign.
func (l *fakeLeader) String() string {
	var words []string
	for _, s := range l.Servers() {
		word := string(s.ID)
		if s.Suffrage == raft.Voter {
			word = strings.ToUpper(word)
		}
		if string(s.ID) == l.self {
			word += "*"
		}
		if string(s.Address) != string(s.ID)+":1" {
			word += "=" + string(s.Address)
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// stores reports whether a server is a follower that stores new entries.
func (l *fakeLeader) stores(server string) bool {
	return server != l.self && server != l.slow && l.Alive(server)
}

func (l *fakeLeader) stored(server string) uint64 {
	if !l.stores(server) {
		return 0
	}
	return l.raft.LastIndex()
}

func (l *fakeLeader) LastHeard(server string) time.Time {
	if !l.stores(server) {
		return time.Time{}
	}
	return time.Now()
}

func (l *fakeLeader) Alive(server string) bool {
	isMember := slices.ContainsFunc(l.Servers(), func(s raft.Server) bool { return string(s.ID) == server })
	return isMember && !slices.Contains(l.down, server)
}

func (l *fakeLeader) Behind(_ context.Context, server string) (entries uint64, voted bool, err error) {
	l.asked++
	if server == l.lagging {
		entries = maxLagEntries + 1
	}
	return entries, false, l.behindErr
}

func (l *fakeLeader) Servers() []raft.Server {
	return slices.Clone(l.raft.GetConfiguration().Configuration().Servers[1:])
}

func (l *fakeLeader) Amend(begin func(*raft.Raft, []raft.Server) raft.Future) error {
	before := l.String()
	future := begin(l.raft, l.Servers())
	if future == nil {
		return nil
	}
	err := future.Error()
	if after := l.String(); after != before {
		l.history = append(l.history, after)
	}
	return err
}

func (l *fakeLeader) Transfer(_ context.Context, server string) error {
	l.self = server
	l.history = append(l.history, l.String())
	return nil
}

func (l *fakeLeader) SetLayout(_ context.Context, layout replicated.Layout) error {
	if l.refusesLayout {
		return errors.New("the layout is not stored")
	}
	layout.Version++
	l.layout = &layout
	return nil
}

func (l *fakeLeader) ClaimChanges(context.Context) (func(), error) { return func() {}, nil }
func (l *fakeLeader) Remove(context.Context, string) error         { return errors.ErrUnsupported }
func (l *fakeLeader) Leads() bool                                  { return !l.deposed }
func (l *fakeLeader) Since() time.Time                             { return l.since }
func (l *fakeLeader) Known(string) bool                            { return false }
func (l *fakeLeader) FitsLevel(gossip.Meta) error                  { return nil }
func (l *fakeLeader) Self() string                                 { return l.self }
func (l *fakeLeader) Applied() uint64                              { return 0 }
func (l *fakeLeader) Layout() *replicated.Layout                   { return l.layout }
func (l *fakeLeader) Drained() bool                                { return true }

// checkHistory checks the configurations so far, which are separated by commas.
func (l *fakeLeader) checkHistory(t *testing.T, name, want string) {
	t.Helper()
	if got := strings.Join(l.history, ", "); got != want {
		t.Errorf("%s: the new configurations are %q, want %q", name, got, want)
	}
}
