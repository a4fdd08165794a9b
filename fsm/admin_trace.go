package fsm

import (
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// Tracing implements RabbitMQ's firehose. While it is on in a virtual host, every publish and every
// delivery there sends a trace message to TraceExchange. Apply generates these messages itself, so
// they take no space in the log. They are neither traced nor confirmed, and State.admit skips
// those for which there is no room.

// TraceExchange is the exchange for trace messages. Every virtual host has it from level 3 on.
const TraceExchange = "amq.rabbitmq.trace"

// TraceComponent and TraceParameter name the runtime parameter that turns on tracing in a virtual
// host when its value is true.
const (
	TraceComponent = "tracing"
	TraceParameter = "on"
)

// traceHeadersBytesMax keeps the properties small enough for the single frame in which clients
// receive them.
const traceHeadersBytesMax = 100 << 10

// TracingEarly returns the error text for a feature level that does not support tracing, or "" if
// the level supports it.
func TracingEarly(level uint32) string {
	if level >= feature.Level3 {
		return ""
	}
	return feature.NotYet("tracing", feature.Level3, level)
}

// addTraceExchanges adds the missing trace exchanges after the feature level has risen.
func (s *State) addTraceExchanges() {
	for _, v := range kernel.BySerial(s.vhosts) {
		s.addTraceExchange(v)
	}
}

func (s *State) addTraceExchange(v *vhost) {
	if s.env.Level >= feature.Level3 && v.exchanges[TraceExchange] == nil {
		s.addExchange(&exchange{serial: s.env.NextSerial(), vhost: v, name: TraceExchange, kind: route.Topic, durable: true, internal: true})
	}
}

// updateTracing recomputes vhost.trace. Call it whenever the parameter or the exchange may have
// changed.
func (s *State) updateTracing(vhost string) {
	v := s.vhosts[vhost]
	if v == nil {
		return
	}
	v.trace = nil
	p, _ := s.parameters.Get(vhost, TraceComponent, TraceParameter)
	if string(p.Value) == "true" {
		v.trace = v.exchanges[TraceExchange]
	}
}

// Tracing reports whether tracing is on in a virtual host.
func (s *State) Tracing(vhost string) bool {
	v := s.vhosts[vhost]
	return v != nil && v.trace != nil
}

// tracePublish sends the trace message for a publish. It first copies the destinations in plan,
// which routing the trace message would overwrite.
func (s *State) tracePublish(ch *channel, c *command.Publish, plan *publishPlan) {
	m := &plan.content
	plan.queues, plan.full, plan.delay.exchanges = slices.Clone(plan.queues), slices.Clone(plan.full), slices.Clone(plan.delay.exchanges)
	routed := content.Array{}
	queues := s.routeFrom(ch.session.vhost, plan.exchange, c.RoutingKey, plan.cc.keys, m.Properties, new(delayPlan))
	for _, q := range queues {
		routed = append(routed, q.name)
	}
	shown := *m
	shown.Properties = c.Properties
	s.trace(ch, "publish."+string(c.Exchange), &shown, content.Field{Name: "routed_queues", Value: routed})
}

// traceDelivery sends the trace message for a delivery.
func (s *State) traceDelivery(ch *channel, q *queue, info *store.Info) {
	m := s.content(*info)
	if string(m.Exchange) == TraceExchange {
		return
	}
	m.Properties = flagsOf(info.ID).visibleProperties(m.Properties)
	redelivered := int32(0)
	if info.Redelivered {
		redelivered = 1
	}
	s.trace(ch, "deliver."+q.name, &m, content.Field{Name: "redelivered", Value: redelivered})
}

func (s *State) trace(ch *channel, key string, m *store.Content, extra content.Field) {
	x := ch.session.vhost.trace
	key = key[:min(len(key), command.ShortStringBytesMax)]
	properties := traceHeaders(ch, m, extra)
	queues := s.routeFrom(x.vhost, x, []byte(key), nil, properties, new(delayPlan))
	traced := arrival{
		cause: causeTrace, vhost: x.vhost, queues: queues, enqueueOptions: enqueueOptions{ttlMillis: noTTL},
		content: store.Content{Exchange: []byte(TraceExchange), RoutingKey: []byte(key), Properties: properties, Body: m.Body},
	}
	if s.admit(&traced) {
		s.enqueue(&traced)
	}
}

// traceHeaders returns the encoded properties of a trace message, with the same headers as in
// RabbitMQ. It omits the longest headers if the result would be too large.
func traceHeaders(ch *channel, m *store.Content, extra content.Field) []byte {
	p, _ := content.DecodeProperties(m.Properties)
	keys := content.Array{string(m.RoutingKey)}
	for _, key := range headerKeys(p.Headers, headerCC) {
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
		{Name: "user", Value: ses.User},
		extra,
	}
	for _, long := range [...]string{"", "properties", "routed_queues", "routing_keys"} {
		headers = headers.Without(long)
		props := content.Properties{Has: content.HasHeaders, Headers: headers}
		if props.Validate() != nil {
			continue // the message's own headers are already nested to the limit
		}
		if encoded := props.Append(nil); len(encoded) <= traceHeadersBytesMax {
			return encoded
		}
	}
	return []byte{0, 0}
}

// nodeName returns the name that the operator gave to a server, which is its ID without the random
// suffix.
func nodeName(server string) string {
	if i := strings.LastIndexByte(server, '-'); i > 0 {
		return server[:i]
	}
	return server
}

// propertyTable returns the properties of a message as a table, keyed by their AMQP names.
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
		{content.HasTimestamp, "timestamp", smallestInteger(uint64(p.Timestamp))},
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

// smallestInteger returns n as an int32 if it fits, as RabbitMQ does, and otherwise as an int64.
func smallestInteger(n uint64) any {
	if n <= math.MaxInt32 {
		return int32(n)
	}
	return int64(min(n, math.MaxInt64))
}
