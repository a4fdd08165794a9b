package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/membership"
)

// autopilotDelegate gives the autopilot, which adds, promotes and removes servers automatically,
// access to this leader. It implements membership.Leader, where its methods are documented.
type autopilotDelegate struct{ ls *leaderState }

func (d autopilotDelegate) Leads() bool                       { return d.ls.isReady() }
func (d autopilotDelegate) Since() time.Time                  { return d.ls.startedAt }
func (d autopilotDelegate) Servers() []raft.Server            { return d.ls.servers() }
func (d autopilotDelegate) Alive(server string) bool          { return d.ls.isAlive(server) }
func (d autopilotDelegate) LastHeard(server string) time.Time { return d.ls.lastContactWith(server) }
func (d autopilotDelegate) Known(server string) bool          { return d.ls.g.machine.Known(server) }
func (d autopilotDelegate) Self() string                      { return d.ls.g.self }
func (d autopilotDelegate) Applied() uint64                   { return d.ls.raft.AppliedIndex() }
func (d autopilotDelegate) Drained() bool                     { return d.ls.g.machine.Drained() }

func (d autopilotDelegate) Layout() *replicated.Layout {
	if d.ls.g.checkLayoutLevel() != nil {
		return nil
	}
	return d.ls.g.machine.Layout()
}

func (d autopilotDelegate) SetLayout(ctx context.Context, layout replicated.Layout) error {
	return d.ls.setLayout(ctx, layout)
}

func (d autopilotDelegate) Transfer(ctx context.Context, server string) error {
	return d.ls.transferLeadership(ctx, server)
}

func (d autopilotDelegate) FitsLevel(newcomer gossip.Meta) error {
	return d.ls.g.checkJoinerLevel(newcomer)
}
func (d autopilotDelegate) Remove(ctx context.Context, server string) error {
	return d.ls.removeServer(ctx, server, removeOptions{})
}

func (d autopilotDelegate) ClaimChanges(ctx context.Context) (release func(), err error) {
	return d.ls.lockConfig(ctx)
}

func (d autopilotDelegate) Amend(begin func(*raft.Raft, []raft.Server) raft.Future) error {
	return d.ls.updateConfig(begin)
}

func (d autopilotDelegate) Behind(ctx context.Context, server string) (entries uint64, voted bool, err error) {
	position, err := d.ls.g.fetchPosition(ctx, server, adminRequest{})
	applied := d.ls.raft.AppliedIndex()
	return applied - min(applied, position.Applied), position.Voted, err
}

// termAutopilot is the latest autopilot of a term. Only the goroutine of the current leaderState
// uses it.
type termAutopilot struct {
	term      uint64
	autopilot *membership.Autopilot
}

// continueAutopilot returns an autopilot that keeps the timers of its predecessor in the same term.
func (ls *leaderState) continueAutopilot() *membership.Autopilot {
	cfg := ls.autopilotConfig()
	if last := ls.g.lastAutopilot; last.term == ls.term {
		cfg.Previous = last.autopilot
	}
	ls.g.lastAutopilot = termAutopilot{ls.term, membership.New(cfg)}
	return ls.g.lastAutopilot.autopilot
}

func (ls *leaderState) autopilotConfig() membership.Config {
	g := ls.g
	return membership.Config{
		Leader: autopilotDelegate{ls}, Gossip: g.gossip, Logger: g.log,
		StableFor: g.cfg.StableFor, DeadAfter: g.cfg.DeadServerAfter, Stored: ls.storedBy,
	}
}

// changer returns the only means by which this leader may change the Raft configuration.
func (ls *leaderState) changer() membership.Changer {
	return membership.Changer{Leader: autopilotDelegate{ls}, Stored: ls.storedBy}
}

func (ls *leaderState) storedBy(server string) uint64 {
	return ls.g.progress.storedBy(raft.ServerID(server), ls.term)
}

// positionTimeout is how long a server may take to respond to opPosition.
const positionTimeout = time.Second

// fetchPosition asks a server for its applied index, and for its disk's write time if req.Disk is
// set. The request goes to the server's peer port (its listener for other nodes), whose handshake
// also verifies the server's identity.
func (g *Group) fetchPosition(ctx context.Context, server string, req adminRequest) (adminResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, positionTimeout)
	defer cancel()
	req.Op = opPosition
	return g.sendAdmin(ctx, server, req)
}
