package http

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// The overrides of queues and streams are a section of their own, which RabbitMQ ignores. Unlike
// the section "queues", it also changes queues that exist already.

const overridesSection = "queue_overrides"

func exportOverrides(e *exporter) (items []object) {
	for _, q := range e.queues() {
		if q.Overrides != nil && !isOmittedQueue(&q) {
			items = append(items, overridesEntry(&q.QueueView))
		}
	}
	return items
}

func overridesEntry(q *fsm.QueueView) object {
	return object{{"name", q.Name}, {"vhost", q.VHost}, {"value", tableJSON(q.Overrides)}}
}

func storedOverrides(s *fsm.State, vhost string, item fields) object {
	return settingsOf(overridesEntry)(s.Queue(vhost, item.textOrEmpty("name")))
}

// addOverridesEarly gives queues their new overrides before the deferred policies are saved, so
// that a policy does not drop messages that an override exempts. It leaves a queue's other
// overrides, because the old policy would apply in their place. The section is still imported in
// its turn, which removes those and reports the entries that are refused.
func (in *importer) addOverridesEarly() error {
	if in.plan != nil {
		return nil // A check has no messages, and must see the overrides as they were.
	}
	for item, err := range in.doc.entries(overridesSection) {
		if err != nil {
			continue
		}
		early, ok := in.earlyOverrides(item)
		if !ok {
			continue
		}
		err = in.saveOverridesEntry(early, false)
		if err != nil && stopsImport(err) {
			return err
		}
	}
	return nil
}

// lengthKeys are the keys that together decide whether a queue drops the messages that it holds.
var lengthKeys = []string{"max-length", "max-length-bytes", "overflow"}

// liftedLimit is a length limit that no queue reaches.
const liftedLimit = json.Number("1000000000000000")

// earlyOverrides returns what addOverridesEarly saves for an entry. ok is false if the entry is
// invalid or its queue does not exist.
//
// A mix of old and new settings can drop messages that both would keep, as a new max-length does
// before the policy that sets overflow. So if the entry changes one of lengthKeys, the queue has no
// length limits of its own until the section is imported.
func (in *importer) earlyOverrides(item fields) (early fields, ok bool) {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return nil, false
	}
	changes, err := in.overrideChanges(item)
	if err != nil {
		return nil, false
	}
	name := fsm.ObjectName{VHost: vhost, Name: item.textOrEmpty("name")}
	var q fsm.QueueView
	var next arguments.Queue
	var fault string
	in.view(func(s *fsm.State) {
		q, _ = s.Queue(vhost, name.Name)
		next, fault = s.PreviewOverrides(name, changes)
	})
	if fault != "" {
		return nil, false
	}
	if next.Stream.On || !differIn(q.Overrides, changes, lengthKeys...) {
		return item, true
	}
	in.limitsLifted = true
	given, _ := item.object("value")
	value := map[string]any{}
	maps.Copy(value, given)
	value["max-length"], value["max-length-bytes"] = liftedLimit, liftedLimit
	if value["overflow"] == nil || value["overflow"] == "drop-head" {
		value["overflow"] = "reject-publish" // The limits of operator policies cannot be lifted.
	}
	early = maps.Clone(item)
	early["value"] = value
	return early, true
}

// differIn reports whether two encoded tables differ in one of the keys.
func differIn(a, b []byte, keys ...string) bool {
	first, _, _ := content.DecodeTable(a)
	second, _, _ := content.DecodeTable(b)
	return slices.ContainsFunc(keys, func(key string) bool {
		x, _ := first.Get(key)
		y, _ := second.Get(key)
		return !content.Equal(x, y)
	})
}

// importOverrides replaces all overrides of the queue that an entry names.
func (in *importer) importOverrides(_ string, item fields) error {
	err := in.saveOverridesEntry(item, true)
	if err != nil && in.plan != nil {
		vhost, _ := in.vhostOf(item)
		in.plan.refusedOverrides[fsm.ObjectName{VHost: vhost, Name: item.textOrEmpty("name")}] = true
	}
	return err
}

func (in *importer) saveOverridesEntry(item fields, replace bool) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	name, err := item.shortString("name")
	if err != nil {
		return err
	}
	if !in.vhostExists(vhost) {
		return vhostNotFound(vhost)
	}
	if in.grantAccess != nil {
		if err := in.grantAccess(in.ctx(), vhost); err != nil {
			return err
		}
	}
	return in.saveOverrides(vhost, command.OverrideQueue{Name: name, Replace: replace}, item)
}

func overridesNeeds(c *checkNeeds, _ string, item fields) { c.scope.AddQueue(item.textOrEmpty("name")) }

// restoreLiftedLimits runs after the overrides, which have restored the limits of queues. It
// restores those of topics.
func (in *importer) restoreLiftedLimits() error {
	for _, t := range in.liftedTopics {
		err := in.saveTopic(t.change, in.partitionCount(t.change.vhost, t.change.name), false)
		if err := in.recordRefusal(t.entry, err); err != nil {
			return err
		}
	}
	in.limitsLifted = false
	return nil
}

// textLimitsLifted ends the error of an import that stopped before restoreLiftedLimits.
const textLimitsLifted = "the import has lifted the limits of some queues or topics, " +
	"and they stay lifted until the import is repeated"
