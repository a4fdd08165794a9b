package group

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// Sync records that a member has asked for its assignment, and stores the assignments if they come
// from the leader. If it succeeds, SyncResult has the answer, at once or when the leader has
// sent them.
func (g *Group) Sync(c *command.SyncGroup, env Env) Code {
	m, code := g.identifyIn(c.Generation, c.GroupMember)
	switch {
	case code != OK:
		return code
	case c.ProtocolType != "" && c.ProtocolType != g.ProtocolType, c.Protocol != "" && c.Protocol != g.Protocol:
		return InconsistentProtocol
	case g.State == PreparingRebalance:
		return RebalanceInProgress
	}
	m.Synced = true
	if g.State == CompletingRebalance && m.ID == g.Leader && !g.assign(c.Assignments, env) {
		g.rebalance(env.NowMillis)
		return UnknownServerError
	}
	if !slices.ContainsFunc(g.Members, func(m *Member) bool { return !m.Synced }) {
		g.TimeoutMillis = 0
	}
	return OK
}

// assign stores the assignments and reports whether they fit. A member that has none gets an empty
// one, and the assignments of unknown members are ignored.
func (g *Group) assign(assignments []command.NamedBytes, env Env) bool {
	sizeBytes := 0
	for _, a := range assignments {
		sizeBytes += len(a.Data)
	}
	if sizeBytes > max(min(env.RoomBytes, BytesMax-g.SizeBytes()), 0) {
		return false
	}
	for _, a := range assignments {
		if m := g.Member(a.Name); m != nil {
			m.Assignment = append([]byte(nil), a.Data...)
		}
	}
	g.State = Stable
	return true
}

// SyncResult is the answer to a SyncGroup.
type SyncResult struct {
	Code                   Code
	Wait                   bool // there is no answer yet
	ProtocolType, Protocol string
	Assignment             []byte
}

// SyncResult returns the answer for a member whose Sync in the given generation has succeeded.
func (g *Group) SyncResult(generation int64, who command.GroupMember) SyncResult {
	m, code := g.identify(who)
	switch {
	case code != OK:
		return SyncResult{Code: code}
	case generation != int64(g.Generation) || g.State == PreparingRebalance:
		return SyncResult{Code: RebalanceInProgress}
	case g.State == CompletingRebalance:
		return SyncResult{Wait: true}
	}
	return SyncResult{ProtocolType: g.ProtocolType, Protocol: g.Protocol, Assignment: m.Assignment}
}
