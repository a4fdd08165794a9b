package checker

import (
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// groupOrderChecker checks the order of the groups of a FIFO queue. A message may be received only
// if each older message of its group has been deleted, or precedes it in the same response.
//
// Only the last receiver of a message can delete it, so the message is in its queue at least until
// that receiver sends its delete. This does not depend on any clock.
//
// A message is certainly older than another if it was confirmed, and the same producer sent the
// other later. An indeterminate send may arrive at any time.
type groupOrderChecker struct {
	findings
	queue string
	log   leaseLog
}

// predecessorsMax is the number of older messages with which a message is compared. It is twice
// what one response can hold.
const predecessorsMax = 20

// groupMember is a message of a group, with its leases in order.
type groupMember struct {
	id     uint64
	leases []lease
}

func newGroupOrderChecker(w *history.Workload) *groupOrderChecker {
	return &groupOrderChecker{findings: newFindings("group-order", w.Name), queue: w.Queues[0], log: newLeaseLog()}
}

// Observe implements Checker.
func (g *groupOrderChecker) Observe(e *history.Event) {
	if e.Workload == g.workload {
		g.log.observe(e)
	}
}

// Finish implements Checker.
func (g *groupOrderChecker) Finish() Result {
	type source struct {
		group    string
		producer int
	}
	confirmed, compared, retried := map[source][]groupMember{}, 0, 0
	for id, m := range g.log.messages.all() {
		from, member := source{m.group, m.producer}, groupMember{id, m.leasesIn(g.queue)}
		if older := confirmed[from]; len(older) > 0 {
			compared += len(member.leases)
			g.checkMember(m.group, member, older[max(0, len(older)-predecessorsMax):])
		}
		if m.confirmed {
			if confirmed[from] = append(confirmed[from], member); m.attempts > 1 {
				retried++
			}
		}
	}
	if compared == 0 {
		g.markUnknown("there were no receives to compare")
	}
	return g.result("%d receives of %d groups checked for order; %d sends were confirmed after a retry", compared, len(confirmed), retried)
}

// checkMember reports the first lease of m that an older message should have prevented.
func (g *groupOrderChecker) checkMember(group string, m groupMember, older []groupMember) {
	for i := range m.leases {
		l := &m.leases[i]
		for _, o := range older {
			if o.admits(l) {
				continue
			}
			a := Anomaly{Kind: Reordered, ID: m.id, Index: l.received.index}
			if len(o.leases) == 0 || o.leases[0].received.index > l.received.index {
				g.addAnomaly(a, "was received before message %d of its group %s, which was sent earlier", o.id, group)
				return
			}
			a.Kind = Overlapped
			g.addAnomaly(a, "was received before message %d of its group %s was deleted", o.id, group)
			return
		}
	}
}

// admits reports whether m may have allowed the lease of a newer message of its group.
func (m groupMember) admits(newer *lease) bool {
	if len(m.leases) == 0 {
		return false
	}
	if deleted := m.leases[len(m.leases)-1].deleteSent; deleted.index != 0 && deleted.index < newer.received.index {
		return true
	}
	return slices.ContainsFunc(m.leases, func(l lease) bool {
		return l.requested == newer.requested && l.received.index < newer.received.index
	})
}
