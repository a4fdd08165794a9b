package broker

import (
	"time"

	"github.com/triagemq/triagemq/broker/internal/alarm"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Nodes block their publishers outside the log. The work that the state machine starts by itself,
// such as dead-lettering, must wait on all replicas at the same entry. From feature level 5 on, the
// leader therefore records the alarms and the stream ceiling in the log.

// resourceRecorder is the leader's state for recording the alarms in the log.
type resourceRecorder struct {
	// logged is what the state has once this term's proposals are applied. An item that the log has
	// admitted is lost only if the term ends, so none has to be repeated.
	logged       alarm.Resources
	since        time.Time // the start of the term
	heardFromAll bool      // see alarm.Tracker.HeardFromAll; stays set for the rest of the term
}

func (n *Node) newResourceRecorder() resourceRecorder {
	var logged command.Resources
	n.replica.view(func(s *fsm.State) { logged = s.Resources() })
	r := resourceRecorder{since: time.Now()}
	r.logged.StreamCeilingBytes = logged.StreamCeilingBytes
	if logged.MemoryAlarm {
		r.logged.Alarms |= alarm.Memory
	}
	if logged.DiskAlarm {
		r.logged.Alarms |= alarm.Disk
	}
	return r
}

// recordResources proposes a Resources item if the log no longer matches the nodes' reports.
func (l *leaderState) recordResources() {
	n, r := l.node, &l.resources
	if n.FeatureLevel() < feature.Level5 {
		return
	}
	if !r.heardFromAll {
		r.heardFromAll = n.alarms.HeardFromAll(n.otherMembers(), time.Since(r.since))
	}
	var writtenBytes uint64
	n.replica.view(func(s *fsm.State) { writtenBytes = s.StreamBytesWritten() })
	next := n.alarms.NextResources(r.logged, writtenBytes, r.heardFromAll)
	if next == r.logged {
		return
	}
	item := command.AppendResources(nil, command.Resources{
		MemoryAlarm:        next.Alarms&alarm.Memory != 0,
		DiskAlarm:          next.Alarms&alarm.Disk != 0,
		StreamCeilingBytes: next.StreamCeilingBytes,
	})
	if l.propose(item, "resources") {
		r.logged = next
	}
}

// otherMembers returns the server IDs of all members except this node and the standbys.
func (n *Node) otherMembers() (nodes []string) {
	for _, m := range n.log.Members() {
		if m.Node != n.self && !n.Layout().IsStandby(m.Node) {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}
