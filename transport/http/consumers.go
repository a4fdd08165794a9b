package http

import (
	"context"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func (h *connectionHandlers) listConsumers(r *request) (response, error) {
	consumers := h.broker.Consumers(r.vhost())
	if r.vhost() == "" {
		visible := r.visibleVHosts()
		consumers = slices.DeleteFunc(consumers, func(c fsm.ConsumerView) bool { return !slices.Contains(visible, c.VHost) })
	}
	return r.respondList(objectsOf(h.consumersOf(r, consumers)))
}

func (h *connectionHandlers) consumersOf(r *request, views []fsm.ConsumerView) []schema.Consumer {
	if len(views) == 0 {
		return []schema.Consumer{}
	}
	sessions := h.connectionsByKey(r)
	items := make([]schema.Consumer, len(views))
	for i := range views {
		v, c := &views[i], sessions[views[i].Session]
		// Progress can reveal message contents.
		if v.Progress != "" && r.readDenied(fsm.ObjectName{VHost: v.VHost, Name: v.Queue}) != "" {
			v.Progress = ""
		}
		items[i] = consumerOf(v, &c)
	}
	return items
}

func (h *connectionHandlers) connectionsByKey(r *request) map[fsm.SessionKey]connection {
	nodes := h.nodes.members(r)
	sessions := map[fsm.SessionKey]connection{}
	for _, v := range h.broker.Sessions() {
		sessions[fsm.SessionKey{Origin: v.Origin, Conn: v.Conn}] = newConnection(v, &nodes)
	}
	return sessions
}

func consumerOf(v *fsm.ConsumerView, c *connection) schema.Consumer {
	arguments := object{}
	if v.Priority != 0 {
		arguments = object{{"x-priority", v.Priority}}
	}
	if v.Name != "" {
		arguments = append(arguments, field{stream.ArgConsumerName, v.Name})
	}
	status := "up"
	if v.Active && v.Single {
		status = "single_active"
	} else if !v.Active {
		status = "waiting"
	}
	return schema.Consumer{
		ConsumerTag: v.Tag, ConsumerID: consumerID(v.Serial), Queue: schema.QueueName{Name: v.Queue, VHost: v.VHost},
		ChannelDetails: schema.ChannelSummary{
			Name: channelName(c, v.Channel), Number: int(v.Channel), ConnectionName: c.name, Node: c.node,
			User: c.User, PeerHost: c.detailString("peer_host"), PeerPort: c.detailInt("peer_port"),
		},
		AckRequired: !v.NoAck, Exclusive: v.Exclusive, Active: v.Active, ActivityStatus: status,
		StreamConsumerName: v.Name, PrefetchCount: int(v.Prefetch), ConsumerTimeout: v.TimeoutMillis,
		RenewedAt: v.RenewedMillis, Progress: v.Progress, Arguments: arguments,
	}
}

// consumerID returns a consumer's cluster-wide ID, or "" for a basic.get. A consumer tag is unique
// only within its channel.
func consumerID(serial uint64) string {
	if serial == 0 {
		return ""
	}
	return strconv.FormatUint(serial, 10)
}

var (
	consumerParam = textParam("consumer", command.ShortStringBytesMax)
	channelParam  = textParam("channel", 1<<10)
)

// releaseConsumer requeues the unacked messages of one consumer of a queue.
func (h *connectionHandlers) releaseConsumer(r *request) (response, error) {
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	c, err := h.findConsumer(r, queue)
	if err != nil {
		return response{}, err
	}
	var o outcome
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		o, err = s.do(ctx, func(ref command.Ref) command.Command {
			return &command.ReleaseConsumer{Ref: ref, Queue: queue.Name, Consumer: c.Serial}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return ok(objectOf(schema.Release{Released: int(o.count)}))
}

// findConsumer returns the consumer that the query names. The channel parameter is needed only if
// several consumers have the same tag.
func (h *connectionHandlers) findConsumer(r *request, queue fsm.ObjectName) (*fsm.ConsumerView, error) {
	tag, channel := consumerParam.get(r), channelParam.get(r)
	if tag == "" {
		return nil, badRequest("the parameter consumer is missing; set it to a consumer tag")
	}
	var all []fsm.ConsumerView
	r.view(func(s *fsm.State) { all = s.Consumers(queue.VHost, queue.Name) })
	all = slices.DeleteFunc(all, func(c fsm.ConsumerView) bool { return c.Tag != tag })
	if channel != "" {
		names := h.connectionsByKey(r)
		all = slices.DeleteFunc(all, func(c fsm.ConsumerView) bool {
			connection := names[c.Session]
			return channelName(&connection, c.Channel) != channel
		})
	}
	switch len(all) {
	case 0:
		return nil, &apiError{status: 404, code: "not_found", reason: "no consumer '" + tag + "' on queue '" + queue.Name + "'"}
	case 1:
		return &all[0], nil
	}
	return nil, badRequest("several consumers have this tag; add channel=NAME, with a channel name from GET /api/consumers")
}
