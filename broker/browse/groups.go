package browse

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// Group is the dead letters of one queue that died of one cause.
type Group struct {
	Death
	In          fsm.ObjectName // the queue where they are now
	Count       int
	FirstMillis int64 // when the first and the last of them died, in Unix milliseconds, to a second
	LastMillis  int64
	Example     store.ID // the last
}

// groupsMax bounds a Groups. Dead letters beyond it are counted by queue and reason alone, with the failure "…".
const groupsMax = 1000

// Groups collects dead letters. The zero value is ready for use.
type Groups struct {
	groups map[groupKey]*Group
}

type groupKey struct {
	in uint64 // serial
	Death
}

// Add takes in a message of a queue; what is no dead letter does not count.
func (g *Groups) Add(in fsm.ObjectName, m *fsm.MessageView) {
	if !IsDead(m) {
		return
	}
	if g.groups == nil {
		g.groups = map[groupKey]*Group{}
	}
	headers := headersOf(m.Properties)
	key := groupKey{in.Serial, deathOf(m, headers)}
	group := g.groups[key]
	if group == nil && len(g.groups) >= groupsMax {
		key.Failure = "…"
		group = g.groups[key]
	}
	if group == nil {
		group = &Group{Death: key.Death, In: in}
		g.groups[key] = group
	}
	died := diedMillis(headers)
	if group.Count == 0 || died < group.FirstMillis {
		group.FirstMillis = died
	}
	if died >= group.LastMillis {
		group.LastMillis, group.Example = died, m.ID
	}
	group.Count++
}

// diedMillis is when a message died last.
func diedMillis(headers []byte) int64 {
	deaths, _ := content.Find(headers, "x-death")
	last, _ := deaths.FirstTable()
	at, _ := content.Find(last, "time")
	seconds, _ := at.Timestamp()
	return int64(seconds) * 1000
}

// All returns the groups, the largest first.
func (g *Groups) All() []Group {
	all := make([]Group, 0, len(g.groups))
	for _, group := range g.groups {
		all = append(all, *group)
	}
	slices.SortFunc(all, func(a, b Group) int {
		return cmp.Or(-cmp.Compare(a.Count, b.Count), cmp.Compare(a.In.VHost, b.In.VHost), cmp.Compare(a.In.Name, b.In.Name), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Failure, b.Failure))
	})
	return all
}
