package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// GroupView describes a Kafka consumer group.
type GroupView struct {
	VHost, Name            string
	State                  group.State
	Generation             int32
	ProtocolType, Protocol string
	MemberCount            int
	Topics                 []string // on which it has offsets, sorted
	Lag                    uint64   // the sum over its offsets
	EmptyMillis            int64    // since when it has had no members, or 0
}

// GroupDetail describes a group with its members and offsets.
type GroupDetail struct {
	GroupView
	Members []GroupMemberView // sorted by ID
	Offsets []GroupOffsetView // sorted by topic and partition
}

// GroupMemberView describes a member of a group.
type GroupMemberView struct {
	command.GroupMember
	ClientID, ClientHost           string
	SessionMillis, RebalanceMillis uint32
	Leader                         bool
	// Metadata and Assignment are set only while the group is stable, and must not be modified.
	// group.AssignedPartitions decodes the assignment of a consumer.
	Metadata, Assignment []byte
}

// GroupOffsetView describes the offset of a group on one partition.
type GroupOffsetView struct {
	command.GroupOffset        // as committed
	End                 uint64 // the offset that the partition's next record will get
	Lag                 uint64 // number of records that the partition has from the offset on
	Missed              uint64 // number of records that retention removed before they were read
	MovedMillis         int64  // when the offset was last committed or reset
}

// GroupNames returns the groups of a virtual host, or of all if vhost is empty. They are sorted by
// virtual host and name.
func (s *State) GroupNames(vhost string) (names []ObjectName) {
	groups := s.groups.sorted
	if vhost != "" {
		groups = s.groups.in(vhost)
	}
	for _, g := range groups {
		names = append(names, ObjectName{VHost: g.vhost.name, Name: g.name, Serial: g.serial})
	}
	return names
}

// HasGroup reports whether a group exists.
func (s *State) HasGroup(vhost, name string) bool { return s.groups.named(vhost, name) != nil }

// Group returns a group, without a check of permissions.
func (s *State) Group(vhost, name string) (GroupView, bool) {
	g := s.groups.named(vhost, name)
	if g == nil {
		return GroupView{}, false
	}
	return g.view(), true
}

// GroupDetail is like Group, but includes the members and the offsets.
func (s *State) GroupDetail(vhost, name string) (GroupDetail, bool) {
	g := s.groups.named(vhost, name)
	if g == nil {
		return GroupDetail{}, false
	}
	d := GroupDetail{GroupView: g.view()}
	for _, m := range g.Members {
		d.Members = append(d.Members, g.viewMember(m))
	}
	d.Offsets = slices.Collect(g.offsetViews)
	return d, true
}

// CheckGroup returns group.OK if a group exists and the principal may use it.
func (s *State) CheckGroup(who Principal, name string) group.Code {
	_, code := s.groupFor(who, name)
	return code
}

func (s *State) groupFor(who Principal, name string) (*consumerGroup, group.Code) {
	p := s.resolve(who)
	if p == nil {
		return nil, group.GroupAccessRefused
	}
	return s.findGroup(p, name)
}

func (g *consumerGroup) view() GroupView {
	v := GroupView{
		VHost: g.vhost.name, Name: g.name, State: g.State, Generation: g.Generation,
		ProtocolType: g.ProtocolType, Protocol: g.Protocol, MemberCount: len(g.Members),
	}
	if g.State == group.Empty {
		v.EmptyMillis = g.emptyMillis
	}
	for o := range g.offsetViews {
		v.Lag += o.Lag
		if len(v.Topics) == 0 || o.Topic != v.Topics[len(v.Topics)-1] {
			v.Topics = append(v.Topics, o.Topic)
		}
	}
	return v
}

func (g *consumerGroup) viewMember(m *group.Member) GroupMemberView {
	v := GroupMemberView{
		GroupMember: command.GroupMember{MemberID: m.ID, InstanceID: m.InstanceID},
		ClientID:    m.ClientID, ClientHost: m.ClientHost, Leader: m.ID == g.Leader,
		SessionMillis: m.SessionMillis, RebalanceMillis: m.RebalanceMillis,
	}
	if g.State == group.Stable {
		v.Metadata, v.Assignment = m.Metadata(g.Protocol), m.Assignment
	}
	return v
}

// offsetViews yields the offsets from which a group would continue on its topics. Like
// FetchGroupOffsets, it includes those that an operator or an AMQP consumer has stored.
func (g *consumerGroup) offsetViews(yield func(GroupOffsetView) bool) {
	for i, o := range g.offsets {
		if i > 0 && o.Topic == g.offsets[i-1].Topic {
			continue
		}
		for number, q := range o.partition.topic().partitions {
			stored, _ := q.stream.findOffset(g.name)
			partition := command.GroupPartition{Topic: o.Topic, Partition: uint32(number)}
			if stored != nil && !yield(stored.viewForGroup(q, partition)) {
				return
			}
		}
	}
}

func (o *storedOffset) viewForGroup(q *queue, partition command.GroupPartition) GroupOffsetView {
	end := q.stream.log.View().Next
	v := GroupOffsetView{End: end, Lag: end - o.position.Offset, Missed: o.missed, MovedMillis: o.movedMillis}
	v.GroupOffset = command.GroupOffset{GroupPartition: partition, Offset: int64(o.position.Offset), LeaderEpoch: -1}
	if o.committed != nil {
		v.GroupOffset = o.committed.GroupOffset
	}
	return v
}

// FetchedOffset is the answer to an OffsetFetch for one partition. Offset is -1 if there is none.
type FetchedOffset struct {
	command.GroupOffset
	TopicID [16]byte
	Code    group.Code
}

// FetchGroupOffsets returns a group's offsets on some partitions, or all its offsets if partitions
// is nil. A stored offset that an AMQP consumer or an operator has left under the group's name
// counts too, so that the group continues from there.
func (s *State) FetchGroupOffsets(
	who Principal, name string, partitions []command.GroupPartition,
) (offsets []FetchedOffset, code group.Code) {
	g, code := s.groupFor(who, name)
	if code == group.GroupAccessRefused {
		return nil, code
	}
	if partitions == nil && g != nil {
		for o := range g.offsetViews {
			id := g.vhost.topic(o.Topic).topicID()
			offsets = append(offsets, FetchedOffset{GroupOffset: o.GroupOffset, TopicID: id})
		}
	}
	p := s.resolve(who)
	for _, partition := range partitions {
		offsets = append(offsets, p.fetchOffset(name, partition))
	}
	return offsets, group.OK
}

func (p *principal) fetchOffset(name string, partition command.GroupPartition) FetchedOffset {
	f := FetchedOffset{GroupOffset: command.GroupOffset{GroupPartition: partition, Offset: -1, LeaderEpoch: -1}}
	if topic := p.vhost.topic(partition.Topic); topic != nil {
		f.TopicID = topic.topicID()
	}
	q, code := p.readablePartition(partition)
	if code == group.TopicAccessRefused {
		f.Code = code
	}
	if q == nil {
		return f // As in Kafka, a partition that does not exist only has no offset.
	}
	if stored, _ := q.stream.findOffset(name); stored != nil {
		f.GroupOffset = stored.viewForGroup(q, partition).GroupOffset
	}
	return f
}
