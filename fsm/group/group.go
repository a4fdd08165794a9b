package group

import (
	"errors"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// SessionMillisMin is the shortest session timeout, as in Kafka's default configuration.
	SessionMillisMin = 6_000
	// SessionMillisMax is the longest one.
	SessionMillisMax = 1_800_000

	// InitialDelayMillis is how long an empty group waits for further members after the first one,
	// so that consumers that start together need only one rebalance.
	InitialDelayMillis = 500

	// BytesMax limits the SizeBytes of a group.
	BytesMax = 4 << 20

	// These are estimates of the memory that a member or a pending ID takes besides its contents.
	memberBytes   = 256
	protocolBytes = 48
	pendingBytes  = 64
)

// State is the phase of a group. The numbers are stored in snapshots.
type State uint8

// These are the states of a group.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
)

// String returns Kafka's name for the state.
func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}[s]
}

// Group is one consumer group. The zero value is an empty group. The fields are exported for
// snapshots and views, and only the methods may change them.
type Group struct {
	State        State
	Generation   int32
	ProtocolType string    // such as "consumer"; it is kept when the group becomes empty
	Protocol     string    // chosen for the current generation
	Leader       string    // the ID of the member that computes the assignments
	Members      []*Member // sorted by ID
	Pending      []Pending // oldest first

	// TimeoutMillis is when the members that have not joined, or have not asked for their
	// assignments, are removed. It is 0 if the group waits for neither.
	TimeoutMillis int64
	// DelayMillis is when the initial delay ends, or 0 outside of it.
	DelayMillis int64
}

// Member is a member of a group. It belongs to no connection.
type Member struct {
	ID, InstanceID                 string
	Serial                         uint64 // identifies the member in the whole cluster
	ClientID, ClientHost           string
	User                           User // of its last join
	SessionMillis, RebalanceMillis uint32

	// The contents of these slices never change, so views may share them.
	Protocols  []command.NamedBytes
	Assignment []byte

	Joined bool // it waits for the end of PreparingRebalance
	Synced bool // it has asked for its assignment in this generation
}

// Pending is a member ID that a client has been given, and has not yet joined with.
type Pending struct {
	ID          string
	UntilMillis int64
	User        User
}

func (p Pending) sizeBytes() int { return pendingBytes + len(p.ID) + p.User.sizeBytes() }

// Member returns the member with the given ID, or nil.
func (g *Group) Member(id string) *Member {
	if i, found := g.search(id); found {
		return g.Members[i]
	}
	return nil
}

func (g *Group) search(id string) (i int, found bool) {
	return slices.BinarySearchFunc(g.Members, id, func(m *Member, id string) int { return strings.Compare(m.ID, id) })
}

// instance returns the static member with the given instance ID, or nil.
func (g *Group) instance(instanceID string) *Member {
	if instanceID == "" {
		return nil
	}
	for _, m := range g.Members {
		if m.InstanceID == instanceID {
			return m
		}
	}
	return nil
}

// identify returns the member that sent a request. A static member is fenced if another process has
// joined with its instance ID since.
func (g *Group) identify(who command.GroupMember) (*Member, Code) {
	m := g.Member(who.MemberID)
	switch {
	case m != nil && (who.InstanceID == "" || who.InstanceID == m.InstanceID):
		return m, OK
	case g.instance(who.InstanceID) != nil:
		return nil, FencedInstance
	}
	return nil, UnknownMember
}

// identifyIn is like identify for a request that belongs to a generation.
func (g *Group) identifyIn(generation int64, who command.GroupMember) (*Member, Code) {
	m, code := g.identify(who)
	if code == OK && generation != int64(g.Generation) {
		return nil, IllegalGeneration
	}
	return m, code
}

// Heartbeat answers a heartbeat. The member is alive if the code is OK or RebalanceInProgress.
func (g *Group) Heartbeat(generation int64, who command.GroupMember) Code {
	_, code := g.identifyIn(generation, who)
	if code == OK && g.State == PreparingRebalance {
		return RebalanceInProgress
	}
	return code
}

// CheckCommit decides whether a client may commit offsets. Members may still commit during
// PreparingRebalance, because they do so before they give up their partitions.
func (g *Group) CheckCommit(generation int64, who command.GroupMember) Code {
	if generation < 0 && g.State == Empty {
		return OK
	}
	_, code := g.identifyIn(generation, who)
	if code == OK && g.State == CompletingRebalance {
		return RebalanceInProgress
	}
	return code
}

// CheckMember decides whether a client is a member of the current generation.
func (g *Group) CheckMember(generation int64, who command.GroupMember) Code {
	_, code := g.identifyIn(generation, who)
	return code
}

// Waits reports whether a member waits for the answer to a JoinGroup or a SyncGroup. Such a member
// sends no heartbeats, and counts as alive.
func (g *Group) Waits(m *Member) bool {
	return m.Joined || m.Synced && g.State == CompletingRebalance
}

// SizeBytes estimates the memory that the members and the pending IDs take.
func (g *Group) SizeBytes() (total int) {
	for _, m := range g.Members {
		total += m.sizeBytes()
	}
	for _, p := range g.Pending {
		total += p.sizeBytes()
	}
	return total
}

func (m *Member) sizeBytes() int {
	names := len(m.ID) + len(m.InstanceID) + len(m.ClientID) + len(m.ClientHost) + m.User.sizeBytes()
	return memberBytes + names + protocolsBytes(m.Protocols) + len(m.Assignment)
}

func protocolsBytes(protocols []command.NamedBytes) (total int) {
	for _, p := range protocols {
		total += protocolBytes + len(p.Name) + len(p.Data)
	}
	return total
}

// Check verifies the invariants of a group.
func (g *Group) Check() error {
	switch {
	case g.State > Stable || g.Generation < 0:
		return errors.New("the state or the generation is out of range")
	case (g.State == Empty) != (len(g.Members) == 0):
		return errors.New("only an empty group has no members")
	case g.State != Empty && g.Member(g.Leader) == nil:
		return errors.New("the leader is not a member")
	case g.State != Empty && len(g.commonProtocols()) == 0:
		return errors.New("the members have no protocol in common")
	case g.TimeoutMillis == 0 && (g.State == PreparingRebalance || g.State == CompletingRebalance):
		return errors.New("a rebalance has no timeout")
	case g.DelayMillis != 0 && g.State != PreparingRebalance:
		return errors.New("the initial delay outlasts its rebalance")
	}
	previous := ""
	for _, m := range g.Members {
		if m.ID <= previous {
			return errors.New("the members are out of order")
		}
		if m.Joined && g.State != PreparingRebalance {
			return errors.New("a member waits for a rebalance that has ended")
		}
		previous = m.ID
	}
	return nil
}
