package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// These views answer the requests of members that need no log entry, and let the leader find the
// members whose heartbeats have stopped.

// GroupHeartbeat answers a heartbeat.
func (s *State) GroupHeartbeat(who Principal, name string, generation int64, m command.GroupMember) group.Code {
	g, code := s.groupFor(who, name)
	if code == group.OK {
		code = g.Heartbeat(generation, m)
	}
	return asMemberCode(code)
}

// GroupJoinResult returns the answer for a member whose JoinGroup has been applied.
func (s *State) GroupJoinResult(vhost, name string, m command.GroupMember) group.JoinResult {
	g := s.groups.named(vhost, name)
	if g == nil {
		return group.JoinResult{Code: group.UnknownMember}
	}
	return g.JoinResult(m)
}

// GroupSyncResult returns the answer for a member whose SyncGroup has been applied.
func (s *State) GroupSyncResult(vhost, name string, generation int64, m command.GroupMember) group.SyncResult {
	g := s.groups.named(vhost, name)
	if g == nil {
		return group.SyncResult{Code: group.UnknownMember}
	}
	return g.SyncResult(generation, m)
}

// GroupMemberSerial returns the serial of a member, or 0 if there is no such member.
func (s *State) GroupMemberSerial(vhost, name, memberID string) uint64 {
	g := s.groups.named(vhost, name)
	if g == nil {
		return 0
	}
	if m := g.Member(memberID); m != nil {
		return m.Serial
	}
	return 0
}

// GroupSession is what the leader needs to know to expire a member.
type GroupSession struct {
	VHost, Group, MemberID string
	Serial                 uint64
	Generation             int32
	TimeoutMillis          uint32
	Waiting                bool // for the answer to a JoinGroup or a SyncGroup
}

// GroupSessions iterates over the members of all groups, group by group.
func (s *State) GroupSessions(yield func(GroupSession) bool) {
	for _, g := range s.groups.sorted {
		for _, m := range g.Members {
			session := GroupSession{
				VHost: g.vhost.name, Group: g.name, MemberID: m.ID, Serial: m.Serial,
				Generation: g.Generation, TimeoutMillis: m.SessionMillis, Waiting: g.Waits(m),
			}
			if !yield(session) {
				return
			}
		}
	}
}

// HasGroupMembers reports whether any group has a member.
func (s *State) HasGroupMembers() bool {
	for range s.GroupSessions {
		return true
	}
	return false
}
