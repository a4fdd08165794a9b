package client

import (
	"context"
	"errors"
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

const hedgeDelay = 250 * time.Millisecond // wait before dialing the next node in parallel

// These are the capabilities that TriageMQ announces in its server properties.
const (
	capabilitySequences  = "triagemq.producer_sequences"
	capabilityReasons    = "triagemq.nack_because"
	capabilityInspect    = "triagemq.queue_inspect"
	capabilityCommits    = "triagemq.commit_refused"
	capabilityRenew      = "triagemq.renew"
	capabilityReports    = "triagemq.report"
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

// connect returns a connection to the first node that accepts the login.
//
// It dials the endpoints in order. It starts the next attempt as soon as one fails, or in parallel
// if one has not responded within hedgeDelay. The first connection to open wins, and the others are
// closed. A Refusal ends the search, because users and virtual hosts are the same on every node.
func (c *Client) connect(ctx context.Context) (*connection, error) {
	login, err := c.credentials(ctx)
	if err != nil {
		return nil, err
	}
	dialCtx, stop := context.WithCancel(ctx)
	defer stop()
	addrs, pending := c.endpoints.order(time.Now()), 0
	results := make(chan dialResult, len(addrs))
	next := time.NewTimer(0)
	defer next.Stop()
	var found *connection
	var errs []error
	for pending > 0 || len(addrs) > 0 && dialCtx.Err() == nil {
		select {
		case <-next.C:
			if len(addrs) > 0 && dialCtx.Err() == nil {
				addr := addrs[0]
				addrs, pending = addrs[1:], pending+1
				go func() { results <- c.dial(dialCtx, addr, login) }()
				next.Reset(hedgeDelay)
			}
		case a := <-results:
			pending--
			switch {
			case dialCtx.Err() != nil: // the search is over
				if a.conn != nil {
					_ = a.conn.Close(dialCtx)
				}
			case a.err == nil:
				found = a.conn
				c.endpoints.record(a.addr, false, time.Now())
				c.endpoints.learn(found.Server.Nodes)
				stop()
			default:
				errs = append(errs, fmt.Errorf("%s: %w", a.addr, a.err))
				c.endpoints.record(a.addr, true, time.Now())
				if errors.Is(a.err, ErrRefused) {
					stop()
				}
				next.Reset(0)
			}
		}
	}
	if found != nil {
		return found, nil
	}
	return nil, errors.Join(append(errs, context.Cause(ctx))...)
}

func (c *Client) dial(ctx context.Context, addr string, login Credentials) dialResult {
	ctx, cancel := context.WithTimeoutCause(ctx, c.conf.DialTimeout, fmt.Errorf("no answer within %v", c.conf.DialTimeout))
	defer cancel()
	defer c.endpoints.beginDial(addr, time.Now())()
	conn, err := link.Dial(ctx, link.Options{
		Addr: addr, TLS: c.conf.tls, VirtualHost: c.conf.VirtualHost, User: login.User, Password: login.Password, Name: c.conf.Name, Heartbeat: c.conf.Heartbeat, ChannelMax: c.conf.uri.channelMax,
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

// noEvents is a link.Events that ignores all events. It is for channels that only make calls.
type noEvents struct{}

// Delivered and the following methods implement link.Events.
func (noEvents) Delivered(link.Delivery) {}

func (noEvents) Returned(link.Return) {}

func (noEvents) Confirmed(uint64, bool, bool) {}

func (noEvents) Cancelled(string) {}

func (noEvents) Ended(error) {}
