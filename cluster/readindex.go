package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"
)

// ReadIndex returns the end of the log of a leader that a majority has confirmed after the call began. Calls coalesce, see package readindex. State applied up to it reflects
// everything confirmed before the call. It is the index of a command, so that Machine.Apply gets there; where that command is lost with its leader, it gets past it with the
// next leader's first. ErrNoLeader.
func (g *Group) ReadIndex(ctx context.Context) (uint64, error) { return g.reads.Await(ctx) }

// askIndex asks the leader, here or elsewhere.
func (g *Group) askIndex(ctx context.Context) (uint64, error) {
	l, _ := g.Leadership()
	switch l.Node {
	case "":
		return 0, ErrNoLeader
	case g.self:
		return g.confirms.Await(ctx)
	}
	ctx, stop := g.whileLeads(ctx, l.Node)
	defer stop()
	answer, err := g.call(ctx, l.Node, callReadIndex, nil)
	if err != nil {
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	if len(answer) != 8 {
		return 0, errFrame
	}
	return binary.BigEndian.Uint64(answer), nil
}

// leaderIndex is the leader's part. The log is read before the majority confirms this leader: it has what was confirmed until then, under this leader or an earlier one. The
// commit index would not do, since a follower may be ahead of it:
//
//	A leads and sends B an entry, which B stores, applies and confirms to its client. B's answer is still on its way when that client asks A.
func (g *Group) leaderIndex(ctx context.Context) (uint64, error) {
	r := g.readyReign()
	if r == nil {
		return 0, ErrNoLeader
	}
	index := g.lastCommand(r.raft.LastIndex())
	if !r.confirm(ctx) {
		return 0, ErrNoLeader
	}
	return index, nil
}

// confirm reports whether a majority follows this reign. Raft's VerifyLeader also counts answers to what it had
// sent before it was called. A leader that was paused finds such answers in its sockets when it wakes up, from before the others chose another one:
//
//	A leads, B acknowledges an entry, A is stopped with that answer unread. B and C elect B, which confirms more. A goes on; a client asks A for
//	a read index; the old answer is read, and counts.
func (r *reign) confirm(ctx context.Context) bool {
	return r.followers.Confirm(ctx, r.g.otherVoters()) && r.raft.CurrentTerm() == r.term && r.raft.State() == raft.Leader
}

// follows asks a server by a heartbeat.
func (r *reign) follows(server string) bool {
	resp, err := r.g.tell(raft.ServerID(server), raft.AppendEntriesRequest{Term: r.term})
	return err == nil && resp.Success
}

// lastCommand is the index of the last command that is not behind end: raft's own entries never reach the Machine, and who waited for the index of one
// would wait for ever.
func (g *Group) lastCommand(end uint64) uint64 {
	applied := g.fsm.applied.Load()
	for i := end; i > applied; i-- {
		var l raft.Log
		err := g.stores.Logs.GetLog(i, &l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound): // compacted behind a snapshot since, so applied
			return max(applied, g.fsm.applied.Load())
		case err == nil && l.Type == raft.LogCommand:
			return i
		}
	}
	return applied
}
