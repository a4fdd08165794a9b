package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// ChannelView describes a channel. A failed channel is listed until its client closes it.
type ChannelView struct {
	Session        SessionKey
	Number         uint16
	Confirm        bool   // a publish asked for a confirm; lost when the replica is restored
	Prefetch       uint16 // per consumer; 0 means no limit
	PrefetchShared uint16 // for all consumers together; 0 means no limit
	Consumers      int
	Unacked        int // without messages that the broker has taken back
	Failed         bool
}

// SessionKey identifies a session, which is a client connection. Origin is the node process that
// the client is connected to.
type SessionKey struct {
	Origin command.Origin
	Conn   uint32
}

// OriginSessions returns the number of client connections on a node.
func (s *State) OriginSessions(node string) (connections int) {
	if o := s.origins[node]; o != nil {
		//fsm:unordered a sum does not depend on the order
		for _, ses := range o.sessions {
			connections += ses.connections()
		}
	}
	return connections
}

// SessionVHost returns the virtual host of a session, or "" if the session does not exist.
func (s *State) SessionVHost(key SessionKey) string {
	o := s.origins[key.Origin.Node]
	if o == nil || o.boot != key.Origin.Boot || o.sessions[key.Conn] == nil {
		return ""
	}
	return o.sessions[key.Conn].vhost.name
}

// Channels returns the channels of a session, sorted by number.
func (s *State) Channels(key SessionKey) []ChannelView {
	o := s.origins[key.Origin.Node]
	if o == nil || o.boot != key.Origin.Boot || o.sessions[key.Conn] == nil {
		return nil
	}
	channels := o.sessions[key.Conn].channels
	views := make([]ChannelView, 0, len(channels))
	for _, number := range slices.Sorted(maps.Keys(channels)) {
		views = append(views, channels[number].view())
	}
	return views
}

func (ch *channel) view() ChannelView {
	return ChannelView{
		Session: ch.session.key(), Number: ch.number, Confirm: ch.usesConfirms, Prefetch: ch.prefetchEach, PrefetchShared: ch.prefetchShared,
		Consumers: len(ch.consumers), Unacked: ch.unacked.Live(), Failed: ch.failed,
	}
}

func (ses *session) key() SessionKey { return SessionKey{Origin: ses.origin.name(), Conn: ses.conn} }

// ClientTotals counts the sessions, channels and consumers of one node.
type ClientTotals struct {
	Sessions, Channels, Consumers int
	// Publishers counts the channels that have published since this replica was created or
	// restored.
	Publishers int
}

// ClientTotals returns the totals for a node, in time proportional to its number of channels.
func (s *State) ClientTotals(node string) (t ClientTotals) {
	o := s.origins[node]
	if o == nil {
		return t
	}
	//fsm:unordered a sum does not depend on the order
	for _, ses := range o.sessions {
		t.Sessions += ses.connections()
		t.Channels += len(ses.channels)
		//fsm:unordered a sum does not depend on the order
		for _, ch := range ses.channels {
			t.Consumers += len(ch.consumers)
			if ch.hasPublished {
				t.Publishers++
			}
		}
	}
	return t
}

// ConsumerView describes a consumer.
type ConsumerView struct {
	VHost, Queue, Tag string
	Serial            uint64 // never reused
	Session           SessionKey
	Channel           uint16
	NoAck, Exclusive  bool
	Active            bool   // false while another consumer is the single active consumer
	Single            bool   // the queue has x-single-active-consumer, or Name is set
	Name              string // x-stream-consumer-name
	Prefetch          uint16
	Priority          int64
	TimeoutMillis     int64 // consumer timeout; 0 means none
	RenewedMillis     int64 // time of the last renewal, or 0 if there was none
	// Progress is the text of the last renewal, or "" if the consumer has no unacked message. It
	// may reveal message contents.
	Progress string
}

// Consumers returns the consumers of a queue in order of creation.
func (s *State) Consumers(vhost, queue string) []ConsumerView {
	v := s.vhosts[vhost]
	if v == nil || v.queues[queue] == nil {
		return nil
	}
	q := v.queues[queue]
	views := make([]ConsumerView, len(q.consumers))
	for i, c := range q.consumers {
		views[i] = c.view()
	}
	return views
}

// ChannelConsumers returns the consumers of a channel in order of creation.
func (s *State) ChannelConsumers(key SessionKey, number uint16) []ConsumerView {
	o := s.origins[key.Origin.Node]
	if o == nil || o.boot != key.Origin.Boot || o.sessions[key.Conn] == nil || o.sessions[key.Conn].channels[number] == nil {
		return nil
	}
	var views []ConsumerView
	for _, c := range o.sessions[key.Conn].channels[number].consumers {
		views = append(views, c.view())
	}
	return views
}

func (c *consumer) view() ConsumerView {
	v := ConsumerView{
		VHost: c.queue.vhost.name, Queue: c.queue.name, Tag: c.tag, Serial: c.serial, Session: c.channel.session.key(), Channel: c.channel.number,
		NoAck: c.noAck, Exclusive: c.queue.exclusive == c, Active: c.isActive(), Single: c.queue.args.SingleActive || c.offset != nil, Prefetch: c.prefetch, Priority: c.priority, TimeoutMillis: c.timeoutMillis,
		RenewedMillis: c.renewedMillis, Name: c.offsetName(),
	}
	if c.unacked > 0 {
		v.Progress = c.progress
	}
	return v
}
