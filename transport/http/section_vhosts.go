package http

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
)

func exportVHosts(e *exporter) (items []object) {
	for _, v := range e.handlers.broker.VHosts() {
		metadata := object{
			{"description", v.Description}, {"tags", orEmpty(v.Tags)}, {"default_queue_type", defaultQueueType(&v)},
		}
		switches := object{{"tracing", e.tracingEnabled(v.Name)}, {"job_headers", e.jobHeadersEnabled(v.Name)}}
		items = append(items, slices.Concat(
			object{{"name", v.Name}}, metadata, switches, object{{"metadata", metadata}},
		))
	}
	return items
}

func (in *importer) importVHost(_ string, item fields) error {
	name, err := item.shortString("name")
	if err != nil {
		return err
	}
	if !in.vhostExists(name) {
		in.createdVHosts[name] = true
	}
	return in.handlers.vhosts.saveVHost(in.request, name, item)
}

func storedVHost(s *fsm.State, _ string, item fields) object {
	name := item.textOrEmpty("name")
	v, found := s.VHost(name)
	if !found {
		return nil
	}
	return object{
		{"description", v.Description}, {"tags", orEmpty(v.Tags)},
		{"default_queue_type", defaultQueueType(&v)}, {"tracing", s.Tracing(name)},
		{"job_headers", !s.JobHeadersOff(name)},
	}
}

// vhostExchanges is the number of exchanges that a new virtual host has.
const vhostExchanges = 6

func vhostNeeds(c *checkNeeds, _ string, _ fields) { c.added.Exchanges += vhostExchanges }
