package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/membership"
)

// memberStatus is a server's membership status as reported by the leader.
type memberStatus string

const (
	statusMember  memberStatus = "member"
	statusJoining memberStatus = "newcomer" // not a member yet; the autopilot will add it
	statusRemoved memberStatus = "removed"
)

const (
	statusCheckInterval = time.Second
	leaderSilenceLimit  = 3 * time.Second // without contact from a leader
	statusTimeout       = 5 * time.Second
)

// memberStatus returns the membership status of a server. voted reports whether that server has
// ever seen itself as a voter.
//
// Before it reports a removal, the leader commits a barrier, which proves that its configuration is
// committed and current. A deposed leader therefore cannot report a removal by mistake:
//  1. Leader A is paused.
//  2. B is elected and adds X.
//  3. A resumes, and X asks A for its status. A's configuration lacks X, but A's barrier never
//     commits.
//
// A server that has Raft state but is not in the configuration was not necessarily removed. It may
// have been joining when the leader died, so that the entry that added it never reached a quorum. A
// former member has either registered with the state machine, which remembers that permanently
// (Machine.Known), or has seen itself as a voter.
func (ls *leaderState) memberStatus(server string, voted bool) (memberStatus, error) {
	if ls.isMember(server) {
		return statusMember, nil
	}
	if !voted && !ls.g.machine.Known(server) {
		return statusJoining, nil
	}
	if err := ls.runAsLeader(func(x *raft.Raft) raft.Future { return x.Barrier(membership.ChangeBound) }); err != nil {
		return "", err
	}
	if !ls.isReady() || ls.isMember(server) {
		return "", ErrNotLeader
	}
	return statusRemoved, nil
}

// Departed returns a channel that is closed when this node has left its cluster, has learned that
// it was removed, or has failed to leave. The process should then exit. The method How
// distinguishes these cases.
func (g *Group) Departed() <-chan struct{} { return g.departed }

// How returns the reason why this node is no longer a member: it left or was removed. It returns ""
// if the node has not departed or has failed to leave.
func (g *Group) How() datadir.Departure {
	id, _ := g.dir.Identity()
	return id.Departed
}

// depart records the departure in the data directory and closes the Departed channel.
func (g *Group) depart(how datadir.Departure) error {
	err := g.dir.NoteDeparted(how)
	g.departOnce.Do(func() { close(g.departed) })
	return err
}

// watchMemberStatus detects that this node has been removed. It asks for the node's status whenever
// mayBeRemoved is true.
func (g *Group) watchMemberStatus() {
	tick := time.NewTicker(statusCheckInterval)
	defer tick.Stop()
	for {
		voted := g.wasEverVoter()
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
		if !g.mayBeRemoved() {
			continue
		}
		if g.fetchMemberStatus(voted) == statusRemoved && !g.leaving.Load() {
			g.log.Error("this node was removed from its cluster and is shutting down; the other nodes have its messages. "+
				"To join again as a new node, move the data directory aside and start with --join", "data_dir", g.cfg.DataDir)
			if err := g.depart(datadir.DepartedRemoved); err != nil {
				g.log.Error("cannot record in the data directory that this node is no longer a member", "error", err)
			}
			return
		}
	}
}

// mayBeRemoved reports whether this node has Raft state, but is missing from its own configuration
// or has lost contact with the leader.
func (g *Group) mayBeRemoved() bool {
	in := g.instance()
	if !g.hasState() || in.raft.State() == raft.Leader {
		return false
	}
	return !g.inOwnConfiguration() || time.Since(g.LeaderContact()) > leaderSilenceLimit
}

func (g *Group) inOwnConfiguration() bool {
	for _, s := range g.configuration() {
		if string(s.ID) == g.self {
			return true
		}
	}
	return false
}

// wasEverVoter reports whether this node has ever seen itself as a voter. It records that in the
// data directory, because the last entry that the node receives may be the one that removes it.
func (g *Group) wasEverVoter() bool {
	for _, s := range g.configuration() {
		if string(s.ID) == g.self && s.Suffrage == raft.Voter {
			if err := g.dir.NoteVoted(); err != nil {
				g.log.Error("cannot record in the data directory that this node is a voter", "error", err)
			}
			return true
		}
	}
	id, _ := g.dir.Identity()
	return id.Voted
}

// fetchMemberStatus asks each live server for this node's status until the leader responds. It
// returns "" if no leader responded.
func (g *Group) fetchMemberStatus(voted bool) memberStatus {
	ctx, cancel := context.WithTimeout(g.ctx, statusTimeout)
	defer cancel()
	_, others := g.gossip.Snapshot()
	req := adminRequest{Op: opMemberStatus, Server: g.self, Voted: voted}
	for _, peer := range others {
		if resp, err := g.sendAdmin(ctx, peer.Server, req); err == nil {
			return resp.Status
		}
	}
	return ""
}
