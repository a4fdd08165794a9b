package transaction

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

const (
	// TimeoutMillisMax is Kafka's default for transaction.max.timeout.ms. It must not be longer
	// than the time after which a partition may forget an idle producer. A transaction has then
	// timed out before any of its partitions forgets its sequence numbers.
	TimeoutMillisMax = min(15*60*1000, kafkaproducer.EvictMillis)
	// ExpiryMillis is how long an ID stays without a transaction, as in Kafka.
	ExpiryMillis = 7 * 24 * 3600 * 1000
	// EvictMillis is the idle time after which an ID makes way for a new one of the same user, if
	// there is no room. Flink, for example, uses a new ID for each checkpoint.
	EvictMillis = 3600 * 1000
)

// These limits bound the work of ending one transaction, together with
// command.TransactionPartitionsMax.
const (
	OffsetsMax = 1024
	GroupsMax  = 64
)

// These limits bound the memory of all IDs, and of the partitions and groups of open transactions.
const (
	CountMax        = 20_000
	PerVHostMax     = 10_000
	MembersMax      = 200_000
	VHostMembersMax = 100_000
)

// These constants estimate memory, not counting the names of IDs and groups. That of an ID includes
// the names of its owner and its last group.
const (
	idBytes     = 768
	memberBytes = 128
)

// These are the costs of the commands, in the units of kernel.Env.Work.
const (
	workCommand       = 200 // for any command
	workLookup        = 40  // to find an ID and one of its partitions
	workJoin          = 60  // to add a partition or an offset to a sorted list
	workMarker        = 600 // to append a marker, which is a write to another file each time
	idsShiftedPerWork = 32  // to keep the list of IDs sorted
)

// CountLimit returns the limit on the number of IDs.
func (*Table) CountLimit() kernel.SharedLimit {
	return kernel.SharedLimit{Cluster: CountMax, VHost: PerVHostMax}
}

// MembersLimit returns the limit on the partitions and groups of all open transactions.
func (*Table) MembersLimit() kernel.SharedLimit {
	return kernel.SharedLimit{Cluster: MembersMax, VHost: VHostMembersMax}
}

// CountIn returns the number of IDs in a virtual host.
func (t *Table) CountIn(vhost string) int { return len(t.ids.In(vhost)) }

// MembersIn returns the number of partitions and groups in a virtual host's open transactions.
func (t *Table) MembersIn(vhost string) int { return t.vhostMembers[vhost] }

func idMemory(name string) int { return idBytes + len(name) }

// Cost reports the memory of each ID with its transaction. The groups count the staged offsets.
func (t *Table) Cost(add kernel.Tally) {
	for _, id := range t.ids {
		sizeBytes := idMemory(id.Name) + memberBytes*len(id.partitions)
		for _, name := range id.groups {
			sizeBytes += memberBytes + len(name)
		}
		add(t.host.Meter(id.VHost), kernel.Transactions, sizeBytes)
	}
}

// countMember adds a group, or a partition if groupName is empty, to the totals if sign is 1. It
// subtracts it if sign is -1.
func (t *Table) countMember(vhost, groupName string, sign int) {
	t.members += sign
	t.vhostMembers[vhost] += sign
	if t.vhostMembers[vhost] == 0 {
		delete(t.vhostMembers, vhost)
	}
	t.host.Meter(vhost).Add(kernel.Transactions, sign*(memberBytes+len(groupName)))
}

// makeRoomForID refuses a new ID if there is no room, and no idle one can make way for it.
func (t *Table) makeRoomForID(from Caller, name string) *kernel.Refusal {
	r := t.host.Meter(from.VHost).Check(kernel.Transactions, idMemory(name)).As(kernel.TopicPolicyViolation)
	if count := t.CountIn(from.VHost); t.CountLimit().Room(t.env.Level, len(t.ids), count) <= 0 {
		r = refuse(kernel.ResourceError, kernel.TopicPolicyViolation,
			"vhost '%s' has %d transactional IDs, and has no room for another", from.VHost, count)
	}
	if r == nil {
		return nil
	}
	idle := t.longestIdle(from)
	if idle == nil {
		return r
	}
	t.drop(idle)
	return nil
}

// longestIdle returns the caller's least recently used ID if it may be evicted, or nil.
func (t *Table) longestIdle(from Caller) (idle *ID) {
	owner, ids := from.Actor(), t.ids.In(from.VHost)
	t.env.Work += kernel.WorkDestination * len(ids)
	for _, id := range ids {
		if id.state != Open && id.owner == owner && (idle == nil || id.changedMillis < idle.changedMillis) {
			idle = id
		}
	}
	if idle == nil || kernel.AddMillis(t.host.IdleSince(from.VHost, idle.changedMillis), EvictMillis) > t.env.NowMillis {
		return nil
	}
	return idle
}

// checkRoomToJoin checks that a transaction can get a number of further partitions, and a group
// unless groupName is empty.
func (t *Table) checkRoomToJoin(id *ID, partitions int, groupName string) *kernel.Refusal {
	groups, growthBytes := 0, memberBytes*partitions
	if groupName != "" && !id.hasGroup(groupName) {
		groups = 1
		growthBytes += memberBytes + len(groupName)
	}
	used := t.MembersIn(id.VHost)
	switch {
	case len(id.partitions)+partitions > command.TransactionPartitionsMax:
		return refuse(kernel.ResourceError, kernel.TopicPolicyViolation,
			"a transaction can write to at most %d partitions", command.TransactionPartitionsMax)
	case len(id.groups)+groups > GroupsMax:
		return refuse(kernel.ResourceError, kernel.TopicPolicyViolation, "a transaction can have offsets of at most %d groups", GroupsMax)
	case partitions+groups > t.MembersLimit().Room(t.env.Level, t.members, used):
		return refuse(kernel.ResourceError, kernel.TopicPolicyViolation,
			"the open transactions of vhost '%s' have %d partitions and groups, and have no room for more", id.VHost, used)
	}
	return t.host.Meter(id.VHost).Check(kernel.Transactions, growthBytes).As(kernel.TopicPolicyViolation)
}
