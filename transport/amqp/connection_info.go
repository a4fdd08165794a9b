package amqp

import (
	"crypto/tls"
	"net"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// ConnectionInfo describes a client connection for operators.
type ConnectionInfo struct {
	Name             string // "127.0.0.1:51324 -> 127.0.0.1:5672"
	ClientName       string // the client's connection_name property, if any
	Peer             string
	User, VHost      string
	Conn             uint32
	Channels         int
	Since            time.Time
	HeartbeatSeconds uint16
	FrameMaxBytes    uint32
	ChannelMax       uint16
	ClientProperties []byte // encoded field table
	Blocked          bool
	TLS              string // version, such as "TLS 1.3"; empty without TLS
}

// Connections lists the connections that have an open session. It is safe for concurrent use.
func (s *Server) Connections() []ConnectionInfo {
	var all []ConnectionInfo
	for _, c := range s.liveConnections() {
		if info, ok := c.info(); ok {
			all = append(all, info)
		}
	}
	return all
}

func (c *connection) info() (ConnectionInfo, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase != phaseRunning {
		return ConnectionInfo{}, false
	}
	channels := 0
	for _, ch := range c.channels {
		if ch.state() != channelClosed {
			channels++
		}
	}
	return ConnectionInfo{
		Name: c.name, ClientName: c.client.name, Peer: c.tcp.RemoteAddr().String(), User: c.user, VHost: c.vhost, Conn: c.session.Conn(),
		Channels: channels, Since: c.connectedAt, HeartbeatSeconds: c.tuned.Heartbeat, FrameMaxBytes: c.tuned.FrameMax, ChannelMax: c.tuned.ChannelMax,
		ClientProperties: c.client.properties, Blocked: c.blockedSent, TLS: c.tlsVersion,
	}, true
}

// details returns the connection's attributes as an encoded field table, with the field names of
// RabbitMQ's management API. The table is replicated, so that every node can show it. Client
// properties are trimmed or omitted if the table would be too large.
func (c *connection) details() []byte {
	host, port := hostPort(c.tcp.LocalAddr())
	peerHost, peerPort := hostPort(c.tcp.RemoteAddr())
	t := content.Table{
		{Name: "protocol", Value: "AMQP 0-9-1"},
		{Name: "host", Value: host}, {Name: "port", Value: port},
		{Name: "peer_host", Value: peerHost}, {Name: "peer_port", Value: peerPort},
		{Name: "auth_mechanism", Value: c.mechanism},
		{Name: "channel_max", Value: int32(c.tuned.ChannelMax)},
		{Name: "frame_max", Value: int64(c.tuned.FrameMax)},
		{Name: "timeout", Value: int32(c.tuned.Heartbeat)}, // in seconds
		{Name: "connected_at", Value: c.connectedAt.UnixMilli()},
	}
	t = append(t, c.tlsDetails()...)
	properties, _, err := content.DecodeTable(c.client.properties)
	if err != nil {
		properties = nil
	}
	encodeWith := func(p content.Table) []byte {
		return append(t, content.Field{Name: "client_properties", Value: p}).Append(nil)
	}
	if whole := encodeWith(properties); len(whole) <= command.DetailsBytesMax {
		return whole
	}
	if brief := encodeWith(essentialProperties(properties)); len(brief) <= command.DetailsBytesMax {
		return brief
	}
	return t.Append(nil)
}

// essentialProperties returns only the client properties that identify the application.
func essentialProperties(properties content.Table) content.Table {
	var kept content.Table
	for _, name := range []string{"connection_name", "product", "version", "platform"} {
		if v, has := properties.Get(name); has {
			kept = append(kept, content.Field{Name: name, Value: v})
		}
	}
	return kept
}

func (c *connection) tlsDetails() content.Table {
	t, ok := c.socket.(*tls.Conn)
	if !ok {
		return content.Table{{Name: "ssl", Value: false}}
	}
	state := t.ConnectionState()
	out := content.Table{
		{Name: "ssl", Value: true}, {Name: "ssl_protocol", Value: tls.VersionName(state.Version)}, {Name: "ssl_cipher", Value: tls.CipherSuiteName(state.CipherSuite)},
	}
	if cert := c.certificate(); cert != nil {
		out = append(out, content.Table{
			{Name: "peer_cert_subject", Value: cert.Subject.String()}, {Name: "peer_cert_issuer", Value: cert.Issuer.String()},
			{Name: "peer_cert_validity", Value: cert.NotBefore.UTC().Format("2006-01-02T15:04:05Z") + " - " + cert.NotAfter.UTC().Format("2006-01-02T15:04:05Z")},
		}...)
	}
	return out
}

func hostPort(addr net.Addr) (host string, port int32) {
	host, text, err := net.SplitHostPort(addr.String())
	if err != nil {
		return addr.String(), 0
	}
	n, _ := strconv.ParseUint(text, 10, 16) // 0 if the port is not a number
	return host, int32(n)
}

// pending reports the connection's unsent bytes and each channel's outstanding work. It may run on
// any goroutine.
func (c *connection) pending() broker.Pending {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := broker.Pending{UnsentBytes: c.unsentBytes()}
	if c.isPublisher {
		p.Blocked = c.blockedReason
	}
	for number, ch := range c.channels {
		if one := ch.pending(); one != (broker.ChannelPending{}) && ch.state() == channelOpen {
			if p.Channels == nil {
				p.Channels = map[uint16]broker.ChannelPending{}
			}
			p.Channels[number] = one
		}
	}
	return p
}

// pending reports the channel's outstanding work. The caller must hold connection.mu.
func (ch *channel) pending() broker.ChannelPending {
	return broker.ChannelPending{
		Transactional:        ch.txStats.selected.Load(),
		UncommittedPublishes: int(ch.txStats.publishes.Load()),
		UncommittedAcks:      int(ch.txStats.acks.Load()),
		Unconfirmed:          int(ch.publishSeq.Load() - ch.confirmCount),
		Unanswered:           len(ch.pendingReplies.list) - ch.pendingReplies.head,
	}
}
