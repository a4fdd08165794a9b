package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// connectionBackend is the part of the broker that connectionHandlers uses.
type connectionBackend interface {
	Consumers(vhost string) []fsm.ConsumerView
	Sessions() []fsm.SessionView
	Channels(sessions []fsm.SessionView) []fsm.ChannelView
	EndSession(ctx context.Context, origin command.Origin, conn uint32, reason string) error
	Traffic(ctx context.Context) map[fsm.SessionKey]broker.TrafficReading
}

// connectionHandlers serves /api/connections, /api/channels and /api/consumers.
type connectionHandlers struct {
	broker       connectionBackend
	nodes        *nodeHandlers
	trafficCache trafficCache
}

// connection is a client session, with the details that its front end recorded.
type connection struct {
	fsm.SessionView
	details content.Table
	name    string // unique: "127.0.0.1:58060 -> 127.0.0.1:5672"
	node    string // the node's display name

	traffic broker.TrafficReading // zero if the node did not report it
	rates   [2]float64            // bytes per second, received and sent
}

// trafficCache caches the nodes' socket counters, so that a client that fetches connections one by
// one does not cause a query to all nodes each time.
type trafficCache struct {
	mu        sync.Mutex // held while the nodes are queried
	fetchedAt time.Time
	readings  map[fsm.SessionKey]broker.TrafficReading
}

func (h *connectionHandlers) traffic(ctx context.Context) (all map[fsm.SessionKey]broker.TrafficReading, at time.Time) {
	c := &h.trafficCache
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.fetchedAt) > nodeCacheTTL {
		c.readings, c.fetchedAt = h.broker.Traffic(ctx), time.Now()
	}
	return c.readings, c.fetchedAt
}

func newConnection(v fsm.SessionView, nodes *memberList) connection {
	c := connection{SessionView: v, details: decodedTable(v.Details), node: nodes.name(v.Origin.Node)}
	c.name = c.endpoint("peer_host", "peer_port") + " -> " + c.endpoint("host", "port")
	if c.detailString("peer_host") == "" {
		c.name = fmt.Sprintf("%s (%s-%d)", v.Name, c.node, v.Conn)
	}
	return c
}

func (c *connection) detailString(name string) string {
	v, _ := c.details.Get(name)
	s, _ := v.(string)
	return s
}

func (c *connection) detailInt(name string) int64 {
	v, _ := c.details.Get(name)
	n, _ := content.Integer(v)
	return n
}

func (c *connection) endpoint(host, port string) string {
	return net.JoinHostPort(c.detailString(host), strconv.FormatInt(c.detailInt(port), 10))
}

// isHTTPSession reports whether this package opened the session. Such sessions are not listed as
// connections.
func (c *connection) isHTTPSession() bool { return c.detailString("protocol") == sessionProtocol }

func (c *connection) clientProperties() object {
	v, _ := c.details.Get("client_properties")
	t, _ := v.(content.Table)
	return fieldsJSON(t)
}

// userProvidedName returns the connection name that the client chose, or nil.
func (c *connection) userProvidedName() any {
	v, _ := c.details.Get("client_properties")
	t, _ := v.(content.Table)
	if name, has := t.Get("connection_name"); has {
		return valueJSON(name)
	}
	return nil
}

// state returns RabbitMQ's name for the state of the connection, and what has caused that state.
func (c *connection) state() (state, reason string) {
	switch t := &c.traffic; {
	case t.Pending.Blocked != "":
		return "blocked", t.Pending.Blocked
	case t.Throttled != "":
		return "flow", t.Throttled
	}
	return "running", ""
}

func (c *connection) object() object {
	ssl, _ := c.details.Get("ssl")
	secure, _ := ssl.(bool)
	state, stateReason := c.state()
	return objectOf(schema.Connection{
		Name: c.name, UserProvidedName: c.userProvidedName(), Node: c.node, VHost: c.VHost,
		User: c.User, UserWhoPerformedAction: c.User, Type: "network", State: state, StateReason: stateReason,
		Protocol: cmp.Or(c.detailString("protocol"), "AMQP 0-9-1"), Channels: c.Channels,
		ChannelMax: c.detailInt("channel_max"), FrameMax: c.detailInt("frame_max"), Timeout: c.detailInt("timeout"),
		ConnectedAt: c.detailInt("connected_at"), ClientProperties: c.clientProperties(),
		AuthMechanism: c.detailString("auth_mechanism"), Host: c.detailString("host"), Port: c.detailInt("port"),
		PeerHost: c.detailString("peer_host"), PeerPort: c.detailInt("peer_port"),

		SSL: secure, SSLProtocol: c.detail("ssl_protocol"), SSLCipher: c.detail("ssl_cipher"),
		SSLHash: c.detail("ssl_hash"), SSLKeyExchange: c.detail("ssl_key_exchange"),
		PeerCertSubject: c.detail("peer_cert_subject"), PeerCertIssuer: c.detail("peer_cert_issuer"),
		PeerCertValidity: c.detail("peer_cert_validity"),

		RecvCnt: c.traffic.Reads, SendCnt: c.traffic.Writes, SendPend: c.traffic.Pending.UnsentBytes,
		RecvOct: c.traffic.ReceivedBytes, RecvOctDetails: schema.Rate{Rate: c.rates[0]},
		SendOct: c.traffic.SentBytes, SendOctDetails: schema.Rate{Rate: c.rates[1]},
	})
}

// detail returns a detail of any type, or nil.
func (c *connection) detail(name string) any {
	v, _ := c.details.Get(name)
	return valueJSON(v)
}

// summary returns the fields with which other resources refer to a connection.
func (c *connection) summary() schema.ConnectionSummary {
	return schema.ConnectionSummary{Name: c.name, PeerHost: c.detailString("peer_host"), PeerPort: c.detailInt("peer_port")}
}

// visibleConnections returns the connections that the user may see and that keep accepts, sorted by
// name. A nil keep accepts all.
func (h *connectionHandlers) visibleConnections(r *request, keep func(c *connection) bool) []connection {
	nodes := h.nodes.members(r)
	traffic, at := h.traffic(r.ctx())
	tracker := &r.server.rates
	var out []connection
	for _, v := range h.broker.Sessions() {
		c := newConnection(v, &nodes)
		if !c.isHTTPSession() && (r.isMonitor() || r.ownsConnection(&c)) && (keep == nil || keep(&c)) {
			c.traffic = traffic[fsm.SessionKey{Origin: v.Origin, Conn: v.Conn}]
			c.rates = [2]float64{tracker.perSecond("received/"+c.name, c.traffic.ReceivedBytes, at), tracker.perSecond("sent/"+c.name, c.traffic.SentBytes, at)}
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b connection) int { return cmp.Compare(a.name, b.name) })
	return out
}

func (r *request) respondConnections(connections []connection) (response, error) {
	items := make([]object, len(connections))
	for i := range connections {
		items[i] = connections[i].object()
	}
	return r.respondList(items)
}

// connectionByKey returns the connection of a session, or an empty connection if the session has
// ended.
func (h *connectionHandlers) connectionByKey(r *request, key fsm.SessionKey) *connection {
	nodes := h.nodes.members(r)
	for _, v := range h.broker.Sessions() {
		if v.Origin == key.Origin && v.Conn == key.Conn {
			c := newConnection(v, &nodes)
			return &c
		}
	}
	return &connection{}
}

func (h *connectionHandlers) listConnections(r *request) (response, error) {
	return r.respondConnections(h.visibleConnections(r, nil))
}

func (h *connectionHandlers) listVHostConnections(r *request) (response, error) {
	return r.respondConnections(h.visibleConnections(r, func(c *connection) bool { return c.VHost == r.vhost() }))
}

func (h *connectionHandlers) listUserConnections(r *request) (response, error) {
	var items []object
	for _, c := range h.visibleConnections(r, func(c *connection) bool { return c.User == r.pathArgs["user"] }) {
		items = append(items, objectOf(schema.UserConnection{Name: c.name, VHost: c.VHost, User: c.User, Node: c.node}))
	}
	return r.respondList(items)
}

// findConnection returns the connection that the path names. The name that the client chose also
// works, if it is unique.
func (h *connectionHandlers) findConnection(r *request) (connection, error) {
	name := r.pathArgs["connection"]
	found := h.visibleConnections(r, func(c *connection) bool { return c.name == name })
	if len(found) == 0 {
		found = h.visibleConnections(r, func(c *connection) bool { return c.userProvidedName() == name })
	}
	if len(found) != 1 {
		return connection{}, notFound()
	}
	return found[0], nil
}

// defaultCloseReason is sent to a closed client if the request has no X-Reason header.
const defaultCloseReason = "Closed via management plugin"

// closeConnections closes the given connections, and ignores those that have already ended.
func (h *connectionHandlers) closeConnections(r *request, connections []connection) (response, error) {
	reason := cmp.Or(r.http.Header.Get("X-Reason"), defaultCloseReason)
	if len(reason) > closeReasonBytesMax {
		reason = strings.ToValidUTF8(reason[:closeReasonBytesMax], "")
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	for _, c := range connections {
		var refusal *broker.Refusal
		err := h.broker.EndSession(ctx, c.Origin, c.Conn, reason)
		if err != nil && !(errors.As(err, &refusal) && refusal.Code == fsm.NotFound) {
			return response{}, err
		}
	}
	return noContent()
}

// closeReasonBytesMax leaves room for "CONNECTION_FORCED - " in an AMQP reply text.
const closeReasonBytesMax = 200

func (h *connectionHandlers) deleteConnection(r *request) (response, error) {
	c, err := h.findConnection(r)
	if err != nil {
		return response{}, err
	}
	if !r.mayClose(&c) {
		return response{}, notAuthorized("Not administrator user")
	}
	return h.closeConnections(r, []connection{c})
}

func (h *connectionHandlers) deleteUserConnections(r *request) (response, error) {
	isSelected := func(c *connection) bool { return c.User == r.pathArgs["user"] && r.mayClose(c) }
	return h.closeConnections(r, h.visibleConnections(r, isSelected))
}

// mayClose reports whether the user may close a connection. The monitoring tag lets a user see
// other users' connections, but not close them.
func (r *request) mayClose(c *connection) bool { return r.isAdministrator() || r.ownsConnection(c) }

func (h *connectionHandlers) getConnection(r *request) (response, error) {
	c, err := h.findConnection(r)
	if err != nil {
		return response{}, err
	}
	return r.respondObject(c.object())
}
