package http

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// warnOfMessageLoss adds a warning for each existing queue whose messages the file's policies,
// defaults and overrides put at risk. It reads the real cluster through r.
func (in *importer) warnOfMessageLoss(r *request) {
	changes := in.settingsChanges(r)
	exchanges := map[fsm.ObjectName]bool{}
	for item := range in.doc.entries("exchanges") {
		vhost, _ := in.vhostOf(item)
		exchanges[fsm.ObjectName{VHost: vhost, Name: item.textOrEmpty("name")}] = true
	}
	for _, vhost := range slices.Sorted(maps.Keys(changes)) {
		current := r.settingsTrial(vhost)
		next, overridden := current.Clone(), map[string]bool{}
		for _, c := range changes[vhost] {
			fault := next.Apply(c) // The import reports the fault.
			if override, ok := c.(*command.OverrideQueue); ok && fault == "" {
				overridden[override.Name] = true
			}
		}
		willExist := func(exchange string) bool {
			return exchanges[fsm.ObjectName{VHost: vhost, Name: exchange}] || r.hasExchange(vhost, exchange)
		}
		for _, loss := range r.lossesBetween(vhost, current, next, willExist) {
			subject := "settings"
			if overridden[loss.queue] {
				subject = "overrides of queue '" + loss.queue + "'"
			}
			in.report.warnOfLoss("%s in vhost '%s': %s", subject, vhost, loss.warning)
		}
	}
}

// settingsChanges returns the commands of the import that can change the settings of a queue, by
// virtual host. It skips entries that cannot be parsed, and overrides that a check has refused.
func (in *importer) settingsChanges(r *request) map[string][]command.Command {
	changes := map[string][]command.Command{}
	add := func(section string, parse func(vhost string, item fields) (command.Command, error)) {
		for item := range in.doc.entries(section) {
			vhost, _ := in.vhostOf(item)
			if c, err := parse(vhost, item); err == nil && c != nil {
				changes[vhost] = append(changes[vhost], c)
			}
		}
	}
	add("parameters", func(vhost string, item fields) (command.Command, error) {
		if item["component"] != componentOperatorPolicy {
			return nil, nil
		}
		value, _ := item.object("value")
		return r.parsePolicy(vhost, item.textOrEmpty("name"), true, value)
	})
	add("policies", func(vhost string, item fields) (command.Command, error) {
		return r.parsePolicy(vhost, item.textOrEmpty("name"), false, item)
	})
	add(defaultsSection, func(vhost string, item fields) (command.Command, error) {
		return parseDefaults(vhost, item)
	})
	add(overridesSection, func(vhost string, item fields) (command.Command, error) {
		name := item.textOrEmpty("name")
		if in.plan != nil && in.plan.refusedOverrides[fsm.ObjectName{VHost: vhost, Name: name}] {
			return nil, nil
		}
		encoded, err := r.overrideChanges(item)
		return &command.OverrideQueue{Name: name, Replace: true, Changes: encoded}, err
	})
	return changes
}
