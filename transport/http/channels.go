package http

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// channelObjects returns the channels of the given connections.
func (h *connectionHandlers) channelObjects(connections []connection) []object {
	byKey := make(map[fsm.SessionKey]*connection, len(connections))
	sessions := make([]fsm.SessionView, len(connections))
	for i := range connections {
		c := &connections[i]
		sessions[i] = c.SessionView
		byKey[fsm.SessionKey{Origin: c.Origin, Conn: c.Conn}] = c
	}
	items := []object{}
	for _, ch := range h.broker.Channels(sessions) {
		if c := byKey[ch.Session]; c != nil {
			items = append(items, objectOf(channelOf(&ch, c)))
		}
	}
	return items
}

func channelName(c *connection, number uint16) string { return fmt.Sprintf("%s (%d)", c.name, number) }

func channelOf(ch *fsm.ChannelView, c *connection) schema.Channel {
	state := "running"
	if ch.Failed {
		state = "closing"
	}
	pending := c.traffic.Pending.Channels[ch.Number]
	return schema.Channel{
		Name: channelName(c, ch.Number), Number: int(ch.Number), Node: c.node, VHost: c.VHost,
		User: c.User, UserWhoPerformedAction: c.User, State: state, ConnectionDetails: c.summary(),
		Confirm: ch.Confirm, PrefetchCount: int(ch.Prefetch), GlobalPrefetchCount: int(ch.PrefetchShared),
		ConsumerCount: ch.Consumers, MessagesUnacknowledged: ch.Unacked, MessagesUnconfirmed: pending.Unconfirmed,
		Transactional: pending.Transactional, MessagesUncommitted: pending.UncommittedPublishes,
		AcksUncommitted: pending.UncommittedAcks, PendingRaftCommands: pending.Unconfirmed + pending.Unanswered,
	}
}

func (h *connectionHandlers) listChannels(r *request) (response, error) {
	return r.respondList(h.channelObjects(h.visibleConnections(r, nil)))
}

func (h *connectionHandlers) listVHostChannels(r *request) (response, error) {
	return r.respondList(h.channelObjects(h.visibleConnections(r, func(c *connection) bool { return c.VHost == r.vhost() })))
}

func (h *connectionHandlers) listConnectionChannels(r *request) (response, error) {
	c, err := h.findConnection(r)
	if err != nil {
		return response{}, err
	}
	return r.respondList(h.channelObjects([]connection{c}))
}

func (h *connectionHandlers) getChannel(r *request) (response, error) {
	for _, c := range h.visibleConnections(r, nil) {
		for _, ch := range h.broker.Channels([]fsm.SessionView{c.SessionView}) {
			if channelName(&c, ch.Number) != r.pathArgs["channel"] {
				continue
			}
			var consumers []fsm.ConsumerView
			r.view(func(s *fsm.State) { consumers = s.ChannelConsumers(ch.Session, ch.Number) })
			channel := channelOf(&ch, &c)
			channel.ConsumerDetails = h.consumersOf(r, consumers)
			channel.Publishes, channel.Deliveries = []schema.Table{}, []schema.Table{}
			return r.respondObject(objectOf(channel))
		}
	}
	return response{}, notFound()
}
