package http

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
)

// exportParameters returns the stored parameters, the limits of virtual hosts and the operator
// policies.
func exportParameters(e *exporter) []object {
	items := e.handlers.parameters.parameterList(e.vhost, "")
	for _, p := range e.handlers.broker.Policies(e.vhost, true) {
		value := object{{"pattern", p.Pattern}, {"apply-to", p.ApplyTo}, {"definition", tableJSON(p.Definition)}, {"priority", p.Priority}}
		items = append(items, object{{"value", value}, {"vhost", p.VHost}, {"component", componentOperatorPolicy}, {"name", p.Name}})
	}
	return items
}

func (in *importer) importParameter(entry string, item fields) error {
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	if item["component"] == componentOperatorPolicy {
		return in.importOperatorPolicy(entry, vhost, item)
	}
	// Earlier versions accepted such a file, and a node must still start with it.
	component, _ := item["component"].(string)
	if err := checkLimitsParameter(component, item); err != nil {
		in.report.warn("ignored a limit in vhost '%s': %s", vhost, toAPIError(err).text())
	}
	return in.handlers.parameters.saveComponentParameter(in.request, vhost, item)
}

func (in *importer) importOperatorPolicy(entry, vhost string, item fields) error {
	name, err := item.shortString("name")
	if err != nil {
		return err
	}
	value, err := item.object("value")
	if err != nil {
		return err
	}
	c, err := in.parsePolicy(vhost, name, true, value)
	if err != nil {
		return err
	}
	return in.savePolicyEntry(deferredPolicy{section: "parameters", name: entry, command: c})
}

func storedParameter(s *fsm.State, vhost string, item fields) object {
	component, name := item.textOrEmpty("component"), item.textOrEmpty("name")
	switch component {
	case componentOperatorPolicy:
		return settingsOf(policyObject)(s.Policy(vhost, name, true))
	case componentVHostLimits:
		v, _ := s.VHost(vhost)
		quotas, _ := s.QuotaLimits(vhost)
		return slices.Concat(object{{"vhost", vhost}}, vhostLimits(&v), quotasObject(quotas))
	}
	return settingsOf(parameterObject)(s.Parameter(vhost, component, name))
}

func parameterNeeds(c *checkNeeds, vhost string, item fields) {
	if item["component"] == componentVHostLimits {
		c.scope.AddVHost(vhost) // The limit counts all queues.
	}
}
