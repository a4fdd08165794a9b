package client

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
)

// connection is an open AMQP connection and the address of its node.
type connection struct {
	*link.Conn
	addr  string
	login Credentials // with which it was opened
}

// These are the capabilities that TriageMQ announces in its server properties.
const (
	capabilitySequences  = "triagemq.producer_sequences"
	capabilityReasons    = "triagemq.nack_because"
	capabilityInspect    = "triagemq.queue_inspect"
	capabilityCommits    = "triagemq.commit_refused"
	capabilityRenew      = "triagemq.renew"
	capabilityReports    = "triagemq.report"
	capabilityRetries    = "triagemq.retries"
	capabilityCancel     = "triagemq.cancel"
	capabilityPartitions = "triagemq.partitions"
	capabilityStreams    = "triagemq.streams"
	capabilityKeys       = "triagemq.keys_and_limits"
)

// dialResult is the result of dialing one endpoint.
type dialResult struct {
	conn *connection
	addr string
	err  error
}

func (c *Client) dial(ctx context.Context, addr string, login Credentials) dialResult {
	ctx, cancel := context.WithTimeoutCause(ctx, c.conf.DialTimeout, fmt.Errorf("no answer within %v", c.conf.DialTimeout))
	defer cancel()
	defer c.endpoints.beginDial(addr, time.Now())()
	conn, err := link.Dial(ctx, link.Options{
		Addr: addr, TLS: c.conf.tls, VirtualHost: c.conf.VirtualHost, User: login.User, Password: login.Password, Name: c.conf.Name, Heartbeat: c.conf.Heartbeat, ChannelMax: c.conf.uri.channelMax,
		Greeted: c.greeted,
	})
	claimed := tokenExpiry(login.Password)
	if err != nil && (c.conf.TokenFile != "" || !claimed.IsZero()) {
		return dialResult{addr: addr, err: withTokenHint(addr, asRefusal(err), claimed)}
	}
	if err != nil {
		return dialResult{addr: addr, err: withHint(addr, asRefusal(err))}
	}
	return dialResult{addr: addr, conn: &connection{conn, addr, login}}
}

// greeted takes note of what a node says about itself, and rejects a superseded cluster.
func (c *Client) greeted(s link.Server) error {
	c.superseded.add(s.Supersedes)
	if s.Inactive {
		c.endpoints.sawInactive(time.Now())
	}
	if superseded, _ := c.superseded.has(s.ClusterID); superseded {
		return errSuperseded
	}
	return nil
}

// noEvents is a link.Events that ignores all events. It is for channels that only make calls.
type noEvents struct{}

// Delivered and the following methods implement link.Events.
func (noEvents) Delivered(link.Delivery) {}

func (noEvents) Returned(link.Return) {}

func (noEvents) Confirmed(uint64, bool, bool) {}

func (noEvents) Cancelled(string) {}

func (noEvents) Ended(error) {}

// hasBatches reports whether the broker acts on the headers for batches and debounce.
func (conn *connection) hasBatches() bool {
	return conn.Server.Has(capabilityBatches) && !conn.Server.PlainHeaders
}

// checkSupport refuses a message that the broker of this connection would deliver too early or
// too often.
func (conn *connection) checkSupport(m *outgoing) error {
	var reason string
	switch {
	case (m.runsLater || m.needsBatches) && conn.Server.PlainHeaders:
		reason = "Message.RunIn, RunAt, Batch, AfterBatch and DebounceID need the job headers, " +
			"but the virtual host has the setting job-headers=false"
	case m.runsLater && !conn.Server.Has(capabilityRunLater):
		reason = "Message.RunIn and Message.RunAt need TriageMQ 0.6.0 or newer; Message.Delay works with other brokers"
	case m.needsBatches && !conn.Server.Has(capabilityBatches):
		reason = "Message.Batch, Message.AfterBatch and Message.DebounceID need TriageMQ 0.6.0 or newer"
	case m.needsJobKeys && conn.Server.PlainHeaders:
		reason = "IdempotencyKey and UniqueKey need the job headers, but the virtual host has the setting job-headers=false"
	case m.needsJobKeys && !conn.Server.Has(capabilityJobKeys):
		reason = "IdempotencyKey, UniqueKey and DebounceFor need TriageMQ 0.7.0 or newer"
	default:
		return nil
	}
	return &Refusal{Code: preconditionFailed, Reason: reason, kind: ErrRefused}
}
