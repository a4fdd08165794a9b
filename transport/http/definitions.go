package http

import (
	"context"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/fsm"
)

// This file exports definitions, which are everything except messages, in RabbitMQ's format. An
// export omits exclusive queues, which belong to their connections, and the objects that every
// virtual host has by default. section.go has the table of the sections.

// definitionBackend is the part of the broker that definitionHandlers uses.
type definitionBackend interface {
	QueueNames(vhost string) []fsm.ObjectName
	QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail
	Exchanges(vhost string) []fsm.ExchangeView
	Bindings(vhost string) []fsm.BindingView
	Users() []fsm.UserView
	PutUserLimits(ctx context.Context, user string, connectionsMax, channelsMax int64) error
	Permissions() []fsm.PermissionView
	TopicPermissions() []fsm.TopicPermissionView
	VHosts() []fsm.VHostView
	Policies(vhost string, operator bool) []fsm.PolicyView
	MemoryBelowWatermark() (freeBytes int64, known bool)
}

// definitionHandlers serves /api/definitions.
type definitionHandlers struct {
	broker      definitionBackend
	overview    *overviewHandlers
	parameters  *parameterHandlers
	users       *userHandlers
	vhosts      *vhostHandlers
	permissions *permissionHandlers
}

// exportDefinitions exports the virtual host in the path, or else the whole cluster. The entries of
// one virtual host have no "vhost" fields, so that they can be imported into another one.
func (h *definitionHandlers) exportDefinitions(r *request) (response, error) {
	e := &exporter{request: r, handlers: h, vhost: r.vhost()}
	e.queues = sync.OnceValue(func() []fsm.QueueDetail { return h.broker.QueueDetails(h.broker.QueueNames(e.vhost)) })
	o := append(object{{"rabbit_version", rabbitVersion}}, objectOf(h.overview.product())...)
	for _, s := range sectionsBy(exportOrder) {
		if e.vhost != "" && s.scope == clusterScope {
			continue
		}
		items := s.export(e)
		if len(items) == 0 && s.omitEmpty {
			continue
		}
		if e.vhost != "" {
			dropVHostFields(items)
		}
		o = append(o, field{s.key, items})
	}
	return ok(o)
}

func dropVHostFields(items []object) {
	for i := range items {
		items[i] = slices.DeleteFunc(items[i], func(f field) bool { return f.name == "vhost" })
	}
}

// exporter has what the sections of one export share.
type exporter struct {
	*request
	handlers *definitionHandlers
	vhost    string // "" for the whole cluster
	// queues reads the queues only once, so that the sections that depend on them agree.
	queues func() []fsm.QueueDetail
}

// vhostNames returns the virtual hosts that the export covers.
func (e *exporter) vhostNames() (names []string) {
	if e.vhost != "" {
		return []string{e.vhost}
	}
	e.view(func(s *fsm.State) { names = s.VHostNames() })
	return names
}
