package link

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// Options configures a connection.
type Options struct {
	Addr        string      // host:port
	TLS         *tls.Config // nil for plain TCP; ServerName defaults to the host of Addr
	VirtualHost string      // usually "/"
	User        string      // empty to log in with a client certificate (SASL EXTERNAL)
	Password    string
	Name        string // connection name, shown in the management API
	ChannelMax  uint16 // 0 accepts the broker's limit
	// Heartbeat is the requested interval in whole seconds, at least one. The broker may negotiate
	// a shorter one. After two intervals of silence, the broker is considered dead.
	Heartbeat time.Duration
	// Greeted, if set, is called before the login. An error ends the handshake.
	Greeted func(Server) error
}

// Server describes the broker, as it reported itself in the handshake.
type Server struct {
	Product, Version string
	Nodes            []string // host:port of the active nodes; nil if the broker does not report them
	ClusterID        string   // empty if the broker does not report one
	Supersedes       []string // IDs of the clusters that a promotion has replaced with this one
	Inactive         bool     // the node is a standby or is fenced, so it will refuse the client
	PlainHeaders     bool     // the virtual host treats the job headers as ordinary headers
	capabilities     content.Table
}

// Has reports whether the broker announces a capability.
func (s Server) Has(capability string) bool {
	v, _ := s.capabilities.Get(capability)
	return v == true
}

const (
	frameMaxWanted = 128 << 10

	// frameMaxAccepted is the largest frame that the client reads. It exceeds the negotiated limit,
	// because a content header cannot be split, and brokers deliver headers that another client
	// published with larger frames.
	frameMaxAccepted = 16 << 20
)

// clientCapabilities lists the capabilities that this client announces. The last four ask TriageMQ
// to refuse a commit without closing the channel, to report whether the virtual host has turned off
// the job headers, to list its nodes, and to give the reason for a nack.
var clientCapabilities = []string{
	"authentication_failure_close", "basic.nack", "connection.blocked", "consumer_cancel_notify", "exchange_exchange_bindings", "publisher_confirms",
	"triagemq.commit_refused", "triagemq.job_headers", "triagemq.known_hosts", "triagemq.nack_reason",
}

// Dial connects, logs in and opens the virtual host, unless ctx ends first. It returns an *Error if
// the broker refuses the connection.
func Dial(ctx context.Context, o Options) (*Conn, error) {
	socket, err := (&net.Dialer{}).DialContext(ctx, "tcp", o.Addr)
	if err != nil {
		return nil, err
	}
	c := newConn(socket)
	interrupt := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	err = c.handshake(ctx, o)
	if !interrupt() {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = c.socket.Close()
		c.in.Close()
		return nil, err
	}
	c.start()
	return c, nil
}

func newConn(socket net.Conn) *Conn {
	return &Conn{
		socket: socket, in: wire.NewReader(),
		wake: make(chan struct{}, 1), failed: make(chan struct{}), done: make(chan struct{}), blockedChanged: make(chan struct{}), channels: map[uint16]*Channel{},
	}
}

// handshake performs the TLS handshake, if any, and the AMQP handshake up to open-ok (AMQP 0-9-1
// §2.2.4).
func (c *Conn) handshake(ctx context.Context, o Options) error {
	if o.TLS != nil {
		conf := o.TLS.Clone()
		if conf.ServerName == "" {
			conf.ServerName, _, _ = net.SplitHostPort(o.Addr)
		}
		secured := tls.Client(c.socket, conf)
		c.socket = secured
		if err := secured.HandshakeContext(ctx); err != nil {
			return err
		}
	}
	if _, err := io.WriteString(c.socket, wire.ProtocolHeader); err != nil {
		return err
	}
	var start wire.ConnectionStart
	if err := c.expect(&start); err != nil {
		return err
	}
	if err := c.parseServerProperties(start.ServerProperties); err != nil {
		return err
	}
	if o.Greeted != nil {
		if err := o.Greeted(c.Server); err != nil {
			return err
		}
	}
	login, err := newStartOk(o, string(start.Mechanisms))
	if err != nil {
		return err
	}
	var tune wire.ConnectionTune
	if err := c.roundTrip(login, &tune); err != nil {
		return err
	}
	reply := negotiateTune(tune, o)
	if reply.FrameMax < wire.FrameMinMax {
		return fmt.Errorf("the broker's frame_max of %d bytes is below the minimum of %d", tune.FrameMax, wire.FrameMinMax)
	}
	c.frameMax, c.channelMax, c.heartbeat = reply.FrameMax, reply.ChannelMax, time.Duration(reply.Heartbeat)*time.Second
	c.in.SetFrameMax(frameMaxAccepted)
	if _, err := c.socket.Write(wire.AppendMethod(nil, 0, &reply)); err != nil {
		return err
	}
	var opened wire.ConnectionOpenOk
	if err := c.roundTrip(&wire.ConnectionOpen{VirtualHost: o.VirtualHost}, &opened); err != nil {
		return err
	}
	c.parseKnownHosts(opened.KnownHosts)
	return nil
}

// parseKnownHosts reads the list in open-ok. Apart from addresses, it can have a setting of the
// virtual host.
func (c *Conn) parseKnownHosts(list string) {
	for entry := range strings.SplitSeq(list, ",") {
		switch entry {
		case "":
		case "job-headers=false":
			c.Server.PlainHeaders = true
		default:
			c.Server.Nodes = append(c.Server.Nodes, entry)
		}
	}
}

func (c *Conn) parseServerProperties(properties []byte) error {
	if properties == nil {
		return nil
	}
	t, _, err := content.DecodeTable(properties)
	if err != nil {
		return err
	}
	text := func(name string) string {
		v, _ := t.Get(name)
		s, _ := v.(string)
		return s
	}
	capabilities, _ := t.Get("capabilities")
	inactive, _ := t.Get("inactive")
	c.Server = Server{
		Product: text("product"), Version: text("version"), ClusterID: text("cluster_id"), Inactive: inactive == true,
	}
	supersedes, _ := t.Get("supersedes")
	ids, _ := supersedes.(content.Array)
	for _, value := range ids {
		if id, _ := value.(string); id != "" {
			c.Server.Supersedes = append(c.Server.Supersedes, id)
		}
	}
	c.Server.capabilities, _ = capabilities.(content.Table)
	return nil
}

func newStartOk(o Options, mechanisms string) (*wire.ConnectionStartOk, error) {
	capabilities := make(content.Table, len(clientCapabilities))
	for i, name := range clientCapabilities {
		capabilities[i] = content.Field{Name: name, Value: true}
	}
	properties := content.Table{
		{Name: "capabilities", Value: capabilities},
		{Name: "connection_name", Value: o.Name},
		{Name: "platform", Value: "Go"},
		{Name: "product", Value: "TriageMQ client"},
	}
	reply := &wire.ConnectionStartOk{ClientProperties: properties.Append(nil), Mechanism: "PLAIN", Response: []byte("\x00" + o.User + "\x00" + o.Password), Locale: "en_US"}
	if o.User == "" && o.TLS != nil {
		reply.Mechanism, reply.Response = "EXTERNAL", nil
	}
	if !slices.Contains(strings.Fields(mechanisms), reply.Mechanism) {
		return nil, fmt.Errorf("the broker offers the login mechanisms %q, but the client needs %s", mechanisms, reply.Mechanism)
	}
	return reply, nil
}

// negotiateTune returns the lower of the broker's and the client's value for each limit. An offer
// of 0 means no limit.
func negotiateTune(offer wire.ConnectionTune, o Options) wire.ConnectionTuneOk {
	lower := func(offer, wanted uint32) uint32 {
		if offer == 0 {
			return wanted
		}
		return min(offer, wanted)
	}
	seconds := uint32(max(o.Heartbeat/time.Second, 1))
	return wire.ConnectionTuneOk{
		ChannelMax: uint16(lower(uint32(offer.ChannelMax), uint32(cmp.Or(o.ChannelMax, math.MaxUint16)))), FrameMax: lower(offer.FrameMax, frameMaxWanted), Heartbeat: uint16(lower(uint32(offer.Heartbeat), seconds)),
	}
}

func (c *Conn) roundTrip(request, reply wire.Method) error {
	if _, err := c.socket.Write(wire.AppendMethod(nil, 0, request)); err != nil {
		return err
	}
	return c.expect(reply)
}

// expect reads the next method of the handshake into reply.
func (c *Conn) expect(reply wire.Method) error {
	for {
		f, ok, err := c.in.Next()
		switch {
		case err != nil:
			return c.handshakeError(err)
		case !ok:
			if err := c.in.Fill(c.socket); err != nil {
				return c.handshakeError(err)
			}
			continue
		case f.Type == wire.FrameHeartbeat:
			continue
		case f.Type != wire.FrameMethod:
			return fmt.Errorf("%w: unexpected frame of type %d during the handshake", wire.ErrFrame, f.Type)
		}
		id, arguments, err := wire.SplitMethod(f.Payload)
		switch {
		case err != nil:
			return err
		case id == reply.ID():
			return reply.Decode(arguments)
		case id == wire.IDConnectionClose:
			_, _ = c.socket.Write(wire.AppendMethod(nil, 0, &wire.ConnectionCloseOk{}))
			return decodeClose(arguments, true)
		}
		return fmt.Errorf("%w: received %v, but %v was expected", wire.ErrFrame, id, reply.ID())
	}
}

// handshakeError adds the likely cause to a read error during the handshake: the port does not
// serve AMQP 0-9-1, or it requires TLS.
func (c *Conn) handshakeError(err error) error {
	if bytes.HasPrefix(c.in.Buffered(), []byte("AMQP")) {
		return errors.New("the broker does not support AMQP 0-9-1")
	}
	return fmt.Errorf("the handshake failed (check that this is an AMQP port, and whether it requires TLS): %w", err)
}
