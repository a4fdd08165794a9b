package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// Tracing (RabbitMQ's firehose): while it is on in a virtual host, each message that a client publishes there, and each that one is given, is followed by another on the
// exchange TraceExchange, which tells of it. These come from apply itself, so that the log carries nothing for them; they are not traced in their turn, nobody waits for
// them, and what has no room for one goes without.

// TraceExchange is in every virtual host from Level3 on.
const TraceExchange = "amq.rabbitmq.trace"

// TraceComponent and TraceParameter name the runtime parameter of a virtual host that switches tracing on: its value is true.
const (
	TraceComponent = "tracing"
	TraceParameter = "on"
)

const (
	traceQueueBytesMax   = 128 << 20 // a queue with so much in it is sent no more: a trace that nobody reads must not bring a memory alarm
	traceHeadersBytesMax = 100 << 10 // clients take a message's properties in one frame
)

// TracingEarly is why tracing cannot be switched on at a level, "" where it can.
func TracingEarly(level uint32) string {
	if level >= feature.Level3 {
		return ""
	}
	return feature.NotYet("tracing", feature.Level3, level)
}

// addTraceExchanges follows the feature level.
func (s *State) addTraceExchanges() {
	for _, v := range bySerial(s.vhosts) {
		s.addTraceExchange(v)
	}
}

func (s *State) addTraceExchange(v *vhost) {
	if s.level >= feature.Level3 && v.exchanges[TraceExchange] == nil {
		s.addExchange(&exchange{serial: s.nextSerial(), vhost: v, name: TraceExchange, kind: route.Topic, durable: true, internal: true})
	}
}

// followTracing derives vhost.trace, wherever the parameter or the exchange may have changed.
func (s *State) followTracing(vhost string) {
	v := s.vhosts[vhost]
	if v == nil {
		return
	}
	v.trace = nil
	if p := s.parameters[parameterKey{vhost, TraceComponent, TraceParameter}]; p != nil && string(p.value) == "true" {
		v.trace = v.exchanges[TraceExchange]
	}
}

// Tracing tells whether tracing is on in a virtual host.
func (s *State) Tracing(vhost string) bool {
	v := s.vhosts[vhost]
	return v != nil && v.trace != nil
}

// tracePublish tells of a message that is being published as d says, of which it copies what the next routing would overwrite.
func (s *State) tracePublish(ch *channel, c *command.Publish, m *store.Content, d *publishing) {
	d.queues, d.full, d.wait.exchanges = slices.Clone(d.queues), slices.Clone(d.full), slices.Clone(d.wait.exchanges)
	routed := content.Array{}
	queues, _ := s.routeFrom(ch.session.vhost, d.exchange, c.RoutingKey, d.copies.keys, m.Properties)
	for _, q := range queues {
		routed = append(routed, q.name)
	}
	shown := *m
	shown.Properties = c.Properties
	s.trace(ch, "publish."+string(c.Exchange), &shown, content.Field{Name: "routed_queues", Value: routed})
}

// traceDelivery tells of a message that a client is given.
func (s *State) traceDelivery(ch *channel, q *queue, info *store.Info) {
	m := s.content(*info)
	if string(m.Exchange) == TraceExchange {
		return
	}
	m.Properties = traitsOf(info.ID).visible(m.Properties)
	redelivered := int32(0)
	if info.Redelivered {
		redelivered = 1
	}
	s.trace(ch, "deliver."+q.name, &m, content.Field{Name: "redelivered", Value: redelivered})
}

func (s *State) trace(ch *channel, key string, m *store.Content, own content.Field) {
	x := ch.session.vhost.trace
	key = key[:min(len(key), command.ShortStringBytesMax)]
	properties := traceHeaders(ch, m, own)
	queues, _ := s.routeFrom(x.vhost, x, []byte(key), nil, properties)
	var takers []*queue
	for _, q := range queues {
		if !q.refuses(len(m.Body)) && q.bytes()+int64(len(m.Body)) <= traceQueueBytesMax {
			takers = append(takers, q)
		}
	}
	if len(takers) > 0 {
		s.enqueue(takers, store.Content{Exchange: []byte(TraceExchange), RoutingKey: []byte(key), Properties: properties, Body: m.Body}, terms{ttlMillis: noTTL})
	}
}

// traceHeaders are those of RabbitMQ, as properties. The longest parts are left out where there would be too much.
func traceHeaders(ch *channel, m *store.Content, own content.Field) []byte {
	p, _ := content.DecodeProperties(m.Properties)
	keys := content.Array{string(m.RoutingKey)}
	for _, key := range copyKeys(p.Headers, headerCC) {
		keys = append(keys, key)
	}
	ses := ch.session
	headers := content.Table{
		{Name: "exchange_name", Value: string(m.Exchange)},
		{Name: "routing_keys", Value: keys},
		{Name: "properties", Value: propertyTable(&p)},
		{Name: "node", Value: nodeName(ses.origin.node)},
		{Name: "vhost", Value: ses.vhost.name},
		{Name: "connection", Value: ses.name},
		{Name: "channel", Value: int32(ch.number)},
		{Name: "user", Value: ses.user},
		own,
	}
	for _, long := range [...]string{"", "properties", "routed_queues", "routing_keys"} {
		headers = headers.Without(long)
		with := content.Properties{Has: content.HasHeaders, Headers: headers}
		if with.Validate() != nil {
			continue // the message's own headers are as deep as any may be
		}
		if encoded := with.Append(nil); len(encoded) <= traceHeadersBytesMax {
			return encoded
		}
	}
	return []byte{0, 0}
}

// nodeName is the name that people gave to a server: its id without what was drawn for it.
func nodeName(server string) string {
	if i := strings.LastIndexByte(server, '-'); i > 0 {
		return server[:i]
	}
	return server
}

// propertyTable has the properties of a message by their names in the protocol, numbers as integers.
func propertyTable(p *content.Properties) content.Table {
	t := content.Table{}
	for _, f := range [...]struct {
		bit   uint16
		name  string
		value any
	}{
		{content.HasContentType, "content_type", p.ContentType},
		{content.HasContentEncoding, "content_encoding", p.ContentEncoding},
		{content.HasHeaders, "headers", p.Headers},
		{content.HasDeliveryMode, "delivery_mode", int32(p.DeliveryMode)},
		{content.HasPriority, "priority", int32(p.Priority)},
		{content.HasCorrelationID, "correlation_id", p.CorrelationID},
		{content.HasReplyTo, "reply_to", p.ReplyTo},
		{content.HasExpiration, "expiration", p.Expiration},
		{content.HasMessageID, "message_id", p.MessageID},
		{content.HasTimestamp, "timestamp", integer(uint64(p.Timestamp))},
		{content.HasType, "type", p.Type},
		{content.HasUserID, "user_id", p.UserID},
		{content.HasAppID, "app_id", p.AppID},
		{content.HasClusterID, "cluster_id", p.ClusterID},
	} {
		if p.Has&f.bit != 0 {
			t = append(t, content.Field{Name: f.name, Value: f.value})
		}
	}
	return t
}

// integer has 32 bits, as RabbitMQ's, while that is enough.
func integer(n uint64) any {
	if n <= math.MaxInt32 {
		return int32(n)
	}
	return int64(min(n, math.MaxInt64))
}
