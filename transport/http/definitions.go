package http

import (
	"context"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// This file exports definitions, which are everything except messages, in RabbitMQ's format. An
// export omits exclusive queues, which belong to their connections, and the objects that every
// virtual host has by default.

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

func (h *definitionHandlers) exportDefinitions(r *request) (response, error) {
	o := append(object{{"rabbit_version", rabbitVersion}}, h.overview.productFields()...)
	var users, vhosts, permissions, topics []object
	for _, u := range h.broker.Users() {
		users = append(users, userObject(&u))
	}
	for _, v := range h.broker.VHosts() {
		kind := defaultQueueType(&v)
		vhosts = append(vhosts, object{
			{"name", v.Name}, {"description", v.Description}, {"tags", orEmpty(v.Tags)}, {"default_queue_type", kind}, {"tracing", r.tracingEnabled(v.Name)},
			{"metadata", object{{"description", v.Description}, {"tags", orEmpty(v.Tags)}, {"default_queue_type", kind}}},
		})
	}
	for _, p := range h.broker.Permissions() {
		permissions = append(permissions, permissionObject(&p))
	}
	for _, p := range h.broker.TopicPermissions() {
		topics = append(topics, topicPermissionObject(&p))
	}
	o = append(o, field{"users", users}, field{"vhosts", vhosts}, field{"permissions", permissions}, field{"topic_permissions", topics})
	o = append(o, h.parameters.exportParameters("")...)
	o = append(o, r.exportDefaults("")...)
	o = append(o, r.exportQuotas("")...)
	o = append(o, r.exportJobKeeping("")...)
	o = append(o, h.exportTopology("")...)
	o = append(o, r.exportFeeds("")...)
	return ok(append(o, r.exportSchedules("")...))
}

// exportVHostDefinitions exports one virtual host. It omits users and the "vhost" fields, so that
// the result can be imported into another virtual host.
func (h *definitionHandlers) exportVHostDefinitions(r *request) (response, error) {
	o := append(object{{"rabbit_version", rabbitVersion}}, h.overview.productFields()...)
	o = append(o, h.parameters.exportParameters(r.vhost())...)
	o = append(o, r.exportDefaults(r.vhost())...)
	o = append(o, r.exportQuotas(r.vhost())...)
	o = append(o, r.exportJobKeeping(r.vhost())...)
	o = append(o, h.exportTopology(r.vhost())...)
	o = append(o, r.exportFeeds(r.vhost())...)
	o = append(o, r.exportSchedules(r.vhost())...)
	for _, f := range o {
		if items, isList := f.value.([]object); isList {
			for i := range items {
				items[i] = slices.DeleteFunc(items[i], func(f field) bool { return f.name == "vhost" })
			}
		}
	}
	return ok(o)
}

func (h *definitionHandlers) exportTopology(vhost string) object {
	// Exclusive and built-in queues are omitted, and so are their bindings.
	omitted := map[[2]string]bool{}
	queues, exchanges, bindings := []object{}, []object{}, []object{}
	var topics []object
	streamsByDefault := map[string]bool{}
	for _, v := range h.broker.VHosts() {
		streamsByDefault[v.Name] = v.DefaultQueueType == queueTypeStream
	}
	for _, q := range h.broker.QueueDetails(h.broker.QueueNames(vhost)) {
		if q.Exclusive || fsm.IsOwnQueue(q.Name) {
			omitted[[2]string{q.VHost, q.Name}] = true
			continue
		}
		topic, isTopicOnly := topicEntry(&q)
		if topic != nil {
			topics = append(topics, topic)
		}
		if isTopicOnly {
			continue
		}
		o := object{{"name", q.Name}, {"vhost", q.VHost}, {"durable", q.Durable}, {"auto_delete", q.AutoDelete}, {"arguments", tableJSON(q.Arguments)}}
		if streamsByDefault[q.VHost] {
			// Otherwise an import would turn a queue that is older than the default into a stream.
			o = append(o, field{"type", queueType(&q)})
		}
		queues = append(queues, append(o, attributeFields(q.Attributes, q.Tags)...))
	}
	for _, x := range h.broker.Exchanges(vhost) {
		if x.Name == "" || strings.HasPrefix(x.Name, "amq.") {
			continue
		}
		exchanges = append(exchanges, append(object{
			{"name", x.Name}, {"vhost", x.VHost}, {"type", x.Type}, {"durable", x.Durable}, {"auto_delete", x.AutoDelete}, {"internal", x.Internal},
			{"arguments", tableJSON(x.Arguments)},
		}, attributeFields(x.Attributes, x.Tags)...))
	}
	for _, b := range h.broker.Bindings(vhost) {
		if b.ToExchange || !omitted[[2]string{b.VHost, b.Destination}] {
			o := bindingObject(&b)
			bindings = append(bindings, o[:len(o)-1]) // drop properties_key
		}
	}
	topology := object{{"queues", queues}, {"exchanges", exchanges}, {"bindings", bindings}}
	if topics != nil {
		topology = append(topology, field{topicsSection, topics})
	}
	return topology
}
