package http

import (
	"context"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// vhostBackend is the part of the broker that vhostHandlers uses.
type vhostBackend interface {
	VHosts() []fsm.VHostView
	VHost(name string) (fsm.VHostView, bool)
	PutVHost(ctx context.Context, v broker.VHostSpec) error
	DeleteVHost(ctx context.Context, name string) error
	Rates() *broker.RateTable
	Usage(vhost string) (broker.VHostUsage, bool)
}

// vhostHandlers serves /api/vhosts.
type vhostHandlers struct {
	broker vhostBackend
	nodes  *nodeHandlers
}

func (h *vhostHandlers) vhostObject(r *request, v *fsm.VHostView, nodes *memberList) object {
	counts := fsm.VHostCounts{}
	r.view(func(s *fsm.State) { counts, _ = s.VHostCounts(v.Name) })
	var serial uint64
	r.view(func(s *fsm.State) { serial = s.VHostSerial(v.Name) })
	rates, tally := h.broker.Rates().Of(serial), h.nodes.clusterTallies(r.ctx())[serial]
	state := object{}
	for _, name := range nodes.members {
		status := "stopped"
		if slices.Contains(nodes.online, name) {
			status = "running"
		}
		state = append(state, field{name, status})
	}
	metadata := schema.VHostMetadata{Description: v.Description, Tags: orEmpty(v.Tags), DefaultQueueType: defaultQueueType(v)}
	out := schema.VHost{
		Name: v.Name, VHostMetadata: metadata, Metadata: metadata, Tracing: r.tracingEnabled(v.Name), ClusterState: state,
		JobHeaders: r.jobHeadersEnabled(v.Name), LockState: lockStateOf(v),
		RecvOct: tally.ReceivedBytes.Total, RecvOctDetails: schema.Rate{Rate: tally.ReceivedBytes.PerSecond},
		SendOct: tally.SentBytes.Total, SendOctDetails: schema.Rate{Rate: tally.SentBytes.PerSecond},
		MessageCounts: messageCountsOf(counts.Ready, counts.Held, &rates),
		MessageStats:  talliedStats(vhostCounters, counts.Meter.Counts, rates, tally),
	}
	if usage, exists := h.broker.Usage(v.Name); exists {
		out.Usage = usageObject(&usage)
	}
	return objectOf(out)
}

// defaultQueueType returns the virtual host's default queue type, or "classic" if none is set.
// Classic and quorum queues are replicated in the same way.
func defaultQueueType(v *fsm.VHostView) string {
	if v.DefaultQueueType == "" {
		return "classic"
	}
	return v.DefaultQueueType
}

func (h *vhostHandlers) listVHosts(r *request) (response, error) {
	nodes, visible := h.nodes.members(r), r.visibleVHosts()
	var items []object
	for _, v := range h.broker.VHosts() {
		if slices.Contains(visible, v.Name) {
			items = append(items, h.vhostObject(r, &v, &nodes))
		}
	}
	return r.respondList(items)
}

func (h *vhostHandlers) findVHost(r *request) (fsm.VHostView, error) {
	v, found := h.broker.VHost(r.vhost())
	if !found {
		return v, notFound()
	}
	return v, nil
}

func (h *vhostHandlers) getVHost(r *request) (response, error) {
	v, err := h.findVHost(r)
	if err != nil {
		return response{}, err
	}
	nodes := h.nodes.members(r)
	return r.respondObject(h.vhostObject(r, &v, &nodes))
}

func (h *vhostHandlers) putVHost(r *request) (response, error) {
	body := r.fields
	_, findErr := h.findVHost(r)
	if err := h.saveVHost(r, r.vhost(), body); err != nil {
		return response{}, err
	}
	return respondPut(findErr == nil)
}

// saveVHost creates or updates a virtual host from an object in the format of definitions. The user
// who creates a virtual host gets all permissions in it.
func (h *vhostHandlers) saveVHost(r *request, name string, body fields) error {
	if metadata, err := body.object("metadata"); err == nil && metadata != nil {
		for key, v := range metadata {
			if body[key] == nil {
				body[key] = v
			}
		}
	}
	v := broker.VHostSpec{Name: name}
	if r.identity.IsStored() {
		v.Creator = r.identity.User
	}
	var err error
	if v.Description, err = body.text("description"); err != nil {
		return err
	}
	if v.Tags, _, err = body.stringList("tags"); err != nil {
		return err
	}
	if v.DefaultQueueType, err = body.text("default_queue_type"); err != nil {
		return err
	}
	if v.DefaultQueueType == "undefined" {
		v.DefaultQueueType = ""
	}
	if v.DefaultQueueType == queueTypeStream {
		if err := r.refuseEarlyStream(); err != nil {
			return err
		}
	}
	tracing, hasTracing, err := r.parseTracing(body)
	if err != nil {
		return err
	}
	jobHeaders, hasJobHeaders, err := r.parseJobHeaders(name, body)
	if err != nil {
		return err
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	if err := h.broker.PutVHost(ctx, v); err != nil {
		return err
	}
	if hasJobHeaders {
		if err := r.saveJobHeaders(name, jobHeaders); err != nil {
			return err
		}
	}
	if hasTracing {
		return r.saveTracing(name, tracing)
	}
	return nil
}

func (h *vhostHandlers) deleteVHost(r *request) (response, error) {
	v, err := h.findVHost(r)
	if err != nil {
		return response{}, err
	}
	return r.runChange(func(ctx context.Context) error { return h.broker.DeleteVHost(ctx, v.Name) })
}

// startVHost does nothing, because virtual hosts always run on every node.
func (h *vhostHandlers) startVHost(r *request) (response, error) { return noContent() }
