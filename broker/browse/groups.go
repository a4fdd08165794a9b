package browse

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// Group summarizes the dead letters in one queue that have the same cause.
type Group struct {
	Death
	In    fsm.ObjectName // the queue that holds them now
	Count int
	// FirstMillis and LastMillis are the earliest and latest dead-letter times in Unix
	// milliseconds, with a resolution of one second.
	FirstMillis int64
	LastMillis  int64
	Example     store.ID // the most recent message
}

// groupsMax limits the number of groups. Further dead letters are grouped only by queue and reason,
// with the failure OtherFailures.
const groupsMax = 1000

// OtherFailures is the failure of a group that combines several, because there are too many groups.
const OtherFailures = "…"

// Groups sorts dead letters into groups. The zero value is ready to use.
type Groups struct {
	groups map[groupKey]*Group
}

type groupKey struct {
	in uint64 // the queue's serial (unique ID)
	Death
}

// Add counts message m, which is in the given queue. It ignores messages that are not dead letters.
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
		key.Failure = OtherFailures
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

// diedMillis returns the time in the most recent x-death entry.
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
