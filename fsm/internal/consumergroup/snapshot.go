package consumergroup

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// These are the fields of a group from feature level 6 on.
const (
	fieldUsers      record.Tag = 1
	fieldFirstTopic record.Tag = 2
)

// fieldOffsetSerial is the optional field of an offset from feature level 6 on.
const fieldOffsetSerial record.Tag = 1

// GroupObjects returns the groups, sorted by virtual host and name.
func (t *Table) GroupObjects() []kernel.Object { return kernel.AsObjects(t.groups) }

// OffsetObjects returns the offsets, group by group.
func (t *Table) OffsetObjects() (offsets []kernel.Object) {
	for _, g := range t.groups {
		for _, o := range g.Offsets {
			offsets = append(offsets, o)
		}
	}
	return offsets
}

// Encode implements kernel.Object.
func (g *Group) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindGroup), g.serial)
	dst = record.PutText(record.PutText(dst, g.VHost), g.Name)
	dst = record.PutInt(record.PutInt(dst, g.DeadlineMillis), g.emptyMillis)
	dst = record.PutUint(record.PutUint(dst, uint64(g.State)), uint64(g.Generation))
	dst = record.PutText(record.PutText(record.PutText(dst, g.ProtocolType), g.Protocol), g.Leader)
	dst = record.PutInt(record.PutInt(dst, g.TimeoutMillis), g.DelayMillis)
	dst = record.PutUint(dst, uint64(len(g.Members)))
	for _, m := range g.Members {
		dst = encodeMember(dst, m)
	}
	dst = record.PutUint(dst, uint64(len(g.Pending)))
	for _, p := range g.Pending {
		dst = record.PutInt(record.PutText(dst, p.ID), p.UntilMillis)
	}
	dst = record.PutField(dst, fieldUsers, g.encodeUsers())
	return record.PutField(dst, fieldFirstTopic, []byte(g.firstTopic))
}

// users returns the users of the members, and then those of the pending IDs.
func (g *Group) users() (users []*group.User) {
	for _, m := range g.Members {
		users = append(users, &m.User)
	}
	for i := range g.Pending {
		users = append(users, &g.Pending[i].User)
	}
	return users
}

// encodeUsers returns the value of fieldUsers, which is empty if no user is known.
func (g *Group) encodeUsers() (value []byte) {
	users := g.users()
	if !slices.ContainsFunc(users, func(u *group.User) bool { return u.Known }) {
		return nil
	}
	for _, u := range users {
		value = record.PutText(record.PutText(append(value, record.Bits(u.Known)), u.Name), u.Scopes)
	}
	return value
}

func (g *Group) readUsers(r *record.Reader) {
	for _, u := range g.users() {
		*u = group.User{Known: r.Flags()(0), Name: r.Text(), Scopes: r.Text()}
	}
}

func encodeMember(dst []byte, m *group.Member) []byte {
	dst = record.PutUint(record.PutText(record.PutText(dst, m.ID), m.InstanceID), m.Serial)
	dst = record.PutText(record.PutText(dst, m.ClientID), m.ClientHost)
	dst = record.PutUint(record.PutUint(dst, uint64(m.SessionMillis)), uint64(m.RebalanceMillis))
	dst = append(dst, record.Bits(m.Joined, m.Synced))
	dst = record.PutUint(dst, uint64(len(m.Protocols)))
	for _, p := range m.Protocols {
		dst = record.PutText(record.PutText(dst, p.Name), p.Data)
	}
	return record.PutText(dst, m.Assignment)
}

// Encode implements kernel.Object.
func (o *Offset) Encode(dst []byte) []byte {
	dst = record.PutText(record.PutText(append(dst, record.KindGroupOffset), o.Group.VHost), o.Group.Name)
	dst = record.PutUint(record.PutText(dst, o.Topic), uint64(o.Partition))
	dst = record.PutText(record.PutInt(record.PutInt(dst, o.Offset), o.LeaderEpoch), o.Metadata)
	return record.PutUintField(dst, fieldOffsetSerial, o.serial)
}

// RestoreGroup reads a group from a snapshot.
func (t *Table) RestoreGroup(r *record.Reader) {
	r.Kind(record.KindGroup)
	g := &Group{serial: r.Serial(), Key: kernel.Key{VHost: kernel.ReadVHost(r, t.host), Name: r.Text()}}
	g.vhost = t.host.GroupVHost(g.VHost)
	g.DeadlineMillis, g.emptyMillis = r.Int(), r.Int()
	g.State, g.Generation = group.State(r.Uint(uint64(group.Stable))), int32(r.Uint(math.MaxInt32))
	g.ProtocolType, g.Protocol, g.Leader = r.Text(), r.Text(), r.Text()
	g.TimeoutMillis, g.DelayMillis = r.Int(), r.Int()
	r.Each(func() { g.Members = append(g.Members, readMember(r)) })
	r.Each(func() { g.Pending = append(g.Pending, group.Pending{ID: r.Text(), UntilMillis: r.Int()}) })
	r.Field(fieldUsers, func() { g.readUsers(r) })
	r.Field(fieldFirstTopic, func() { g.firstTopic, r.Rest = string(r.Rest), nil })
	switch {
	case r.Err != nil:
	case t.groups.Named(g.VHost, g.Name) != nil:
		r.Fail(record.ErrReference)
	case g.Name == "" || g.Check() != nil:
		r.Fail(record.ErrValue)
	default:
		t.add(g)
		if g.DeadlineMillis != 0 {
			t.env.PushTimer(g)
		}
	}
}

func readMember(r *record.Reader) *group.Member {
	m := &group.Member{ID: r.Text(), InstanceID: r.Text(), Serial: r.Serial(), ClientID: r.Text(), ClientHost: r.Text()}
	m.SessionMillis, m.RebalanceMillis = r.Uint32(), r.Uint32()
	flag := r.Flags()
	m.Joined, m.Synced = flag(0), flag(1)
	r.Each(func() {
		m.Protocols = append(m.Protocols, command.NamedBytes{Name: r.Text(), Data: append([]byte(nil), r.Bytes()...)})
	})
	m.Assignment = append([]byte(nil), r.Bytes()...)
	return m
}

// RestoreOffset reads an offset from a snapshot, after its group and its partition.
func (t *Table) RestoreOffset(r *record.Reader) {
	r.Kind(record.KindGroupOffset)
	o := &Offset{Group: t.groups.Named(r.Text(), r.Text())}
	o.Topic, o.Partition = r.Text(), r.Uint32()
	o.Offset, o.LeaderEpoch, o.Metadata = r.Int(), r.Int(), r.Text()
	o.serial = r.UintField(fieldOffsetSerial)
	if r.Err == nil && o.Group != nil {
		o.partition = findPartition(o.Group.vhost, o.GroupPartition)
	}
	if o.partition == nil {
		r.Fail(record.ErrReference)
		return
	}
	stored, found := o.partition.StoredOffset(o.Group.Name)
	if !found || stored.Committed != nil || stored.HasConsumers {
		r.Fail(record.ErrReference)
		return
	}
	t.addOffset(o)
}
