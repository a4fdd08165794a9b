package http

import "github.com/triagemq/triagemq/fsm"

func exportPolicies(e *exporter) (items []object) {
	for _, p := range e.handlers.broker.Policies(e.vhost, false) {
		items = append(items, policyObject(&p))
	}
	return items
}

func (in *importer) importPolicy(entry string, item fields) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	name, err := item.shortString("name")
	if err != nil {
		return err
	}
	c, err := in.parsePolicy(vhost, name, false, item)
	if err != nil {
		return err
	}
	return in.savePolicyEntry(deferredPolicy{section: "policies", name: entry, command: c})
}

func storedPolicy(s *fsm.State, vhost string, item fields) object {
	return settingsOf(policyObject)(s.Policy(vhost, item.textOrEmpty("name"), false))
}
