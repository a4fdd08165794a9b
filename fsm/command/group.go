package command

// These are the kinds of the commands for Kafka's consumer groups. They need feature level 5. All
// but ExpireGroupMembers are requests, whose replies carry Kafka's error codes.
const (
	KindJoinGroup          Kind = 100
	KindSyncGroup          Kind = 101
	KindLeaveGroup         Kind = 102
	KindExpireGroupMembers Kind = 103
	KindDeleteGroup        Kind = 104
)

// These constants limit the lists in the commands. Callers must check them before Append.
const (
	GroupMembersMax   = 1000
	GroupProtocolsMax = 16
)

// GroupMember identifies a member of a group. Only a static member has an InstanceID.
type GroupMember struct {
	MemberID, InstanceID string
}

func (m *GroupMember) fields(f *codec) {
	f.short(&m.MemberID)
	f.short(&m.InstanceID)
}

// NamedBytes is a protocol with a member's metadata, or a member ID with that member's assignment.
// Data aliases the payload after Decode.
type NamedBytes struct {
	Name string
	Data []byte
}

func namedBytesList(f *codec, list *[]NamedBytes, lengthMax int) {
	listLength(f, list, lengthMax)
	for i := range *list {
		f.short(&(*list)[i].Name)
		f.longBytes(&(*list)[i].Data)
	}
}

// JoinGroup adds a member to a group, or makes a member take part in a rebalance. It creates the
// group if MemberID is empty. The reply does not wait for the rebalance to end.
type JoinGroup struct {
	Ref     Ref
	Request uint64
	Group   string
	GroupMember
	// NewMemberID is the ID that the member gets if MemberID is empty. The sender makes it unique.
	NewMemberID string
	// RequireKnownID makes a new dynamic member learn its ID first, and join with a second request.
	RequireKnownID                 bool
	ClientID, ClientHost           string
	SessionMillis, RebalanceMillis uint32
	ProtocolType                   string
	Protocols                      []NamedBytes // in the member's order of preference
}

// RequestNumber implements Request.
func (c *JoinGroup) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *JoinGroup) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindJoinGroup, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *JoinGroup) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindJoinGroup)
}

func (c *JoinGroup) fields(f codec) codec {
	f.flags(&c.RequireKnownID)
	f.uint64(&c.Request)
	f.short(&c.Group)
	c.GroupMember.fields(&f)
	f.short(&c.NewMemberID)
	f.short(&c.ClientID)
	f.short(&c.ClientHost)
	f.uint32(&c.SessionMillis)
	f.uint32(&c.RebalanceMillis)
	f.short(&c.ProtocolType)
	namedBytesList(&f, &c.Protocols, GroupProtocolsMax)
	return f
}

// SyncGroup records that a member has asked for its assignment. If the member leads the group, it
// also stores the assignments of all members. The reply does not wait for the leader.
type SyncGroup struct {
	Ref     Ref
	Request uint64
	Group   string
	GroupMember
	Generation             int64
	ProtocolType, Protocol string       // checked unless they are empty
	Assignments            []NamedBytes // by member ID
}

// RequestNumber implements Request.
func (c *SyncGroup) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *SyncGroup) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSyncGroup, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *SyncGroup) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSyncGroup)
}

func (c *SyncGroup) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Group)
	c.GroupMember.fields(&f)
	f.int64(&c.Generation)
	f.short(&c.ProtocolType)
	f.short(&c.Protocol)
	namedBytesList(&f, &c.Assignments, GroupMembersMax)
	return f
}

// LeaveGroup removes members from a group. A static member can be named by its InstanceID alone.
// The reply has a code for each member.
type LeaveGroup struct {
	Ref     Ref
	Request uint64
	Group   string
	Members []GroupMember
}

// RequestNumber implements Request.
func (c *LeaveGroup) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *LeaveGroup) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindLeaveGroup, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *LeaveGroup) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindLeaveGroup)
}

func (c *LeaveGroup) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Group)
	listLength(&f, &c.Members, GroupMembersMax)
	for i := range c.Members {
		c.Members[i].fields(&f)
	}
	return f
}

// ExpireGroupMembers removes the members whose heartbeats have stopped. It is an administrative
// command that the leader proposes. It does nothing if the group has another generation by now, and
// skips the members that have begun to wait for a rebalance.
type ExpireGroupMembers struct {
	Ref          Ref
	VHost, Group string
	Generation   int64
	MemberIDs    []string
}

// Append implements Command.
func (c *ExpireGroupMembers) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindExpireGroupMembers, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ExpireGroupMembers) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindExpireGroupMembers)
}

func (c *ExpireGroupMembers) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Group)
	f.int64(&c.Generation)
	f.shorts(&c.MemberIDs)
	f.limit(len(c.MemberIDs), GroupMembersMax)
	return f
}

// DeleteGroup deletes a group that has no members, together with its offsets.
type DeleteGroup struct {
	Ref     Ref
	Request uint64
	Group   string
}

// RequestNumber implements Request.
func (c *DeleteGroup) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *DeleteGroup) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteGroup, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteGroup) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteGroup)
}

func (c *DeleteGroup) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Group)
	return f
}
