package http

import (
	"bytes"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// planAction is what an import would do with one entry of a definitions file.
type planAction uint8

const (
	actionCreate planAction = iota
	actionChange
	actionKeep
	actionRefuse

	planActions = iota
)

var planActionNames = [planActions]string{"create", "change", "unchanged", "refuse"}

// planListedMax limits the entries that a plan names for each action.
const planListedMax = 1000

// importPlan is the result of a check. A nil plan, which a real import has, records nothing.
type importPlan struct {
	counts  [planActions]int
	entries [planActions][]schema.PlanEntry

	topics []plannedEntry
	// refusedOverrides has the queues whose overrides were refused, for example for a missing
	// permission.
	refusedOverrides map[fsm.ObjectName]bool
}

// plannedEntry is an entry that a check has accepted, and that changes the settings of a topic.
type plannedEntry struct {
	name  string // of the entry
	queue fsm.ObjectName
}

// add records an entry. detail says what would change, or why the entry would be refused.
func (p *importPlan) add(action planAction, name, detail string) {
	if p == nil {
		return
	}
	p.counts[action]++
	if p.counts[action] > planListedMax {
		return
	}
	p.entries[action] = append(p.entries[action], schema.PlanEntry{
		Action: planActionNames[action], Definition: shorten(name, 1<<10), Detail: shorten(detail, 1<<10),
	})
}

// addSaved records an entry by the settings that its object had before and after it was saved.
// before is nil if the object did not exist.
func (p *importPlan) addSaved(name string, before, after object) {
	changed := changedFields(before, after)
	switch {
	case before == nil:
		p.add(actionCreate, name, "")
	case len(changed) == 0:
		p.add(actionKeep, name, "")
	default:
		p.add(actionChange, name, strings.Join(changed, ", "))
	}
}

func (p *importPlan) object(report *importReport) object {
	counts := schema.PlanCounts{
		Create: p.counts[actionCreate], Change: p.counts[actionChange],
		Unchanged: p.counts[actionKeep], Refuse: p.counts[actionRefuse],
	}
	plan := schema.ImportPlan{
		Counts: counts, Entries: []schema.PlanEntry{}, Warnings: orEmpty(report.warnings), RisksLoss: report.risksLoss,
	}
	for _, entries := range p.entries {
		plan.Entries = append(plan.Entries, entries...)
	}
	return objectOf(plan)
}

// changedFields returns the dotted paths of the fields that differ between two objects. It returns
// no values, because they can be large or secret.
func changedFields(before, after object) (paths []string) {
	old := make(map[string]any, len(before))
	for _, f := range before {
		old[f.name] = f.value
	}
	for _, f := range after {
		oldValue, existed := old[f.name]
		delete(old, f.name)
		oldObject, wasObject := oldValue.(object)
		newObject, isObject := f.value.(object)
		switch {
		case wasObject && isObject:
			for _, path := range changedFields(oldObject, newObject) {
				paths = append(paths, f.name+"."+path)
			}
		case !existed || !bytes.Equal(appendJSON(nil, oldValue), appendJSON(nil, f.value)):
			paths = append(paths, f.name)
		}
	}
	for _, f := range before {
		if _, removed := old[f.name]; removed {
			paths = append(paths, f.name)
		}
	}
	return paths
}
