package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

const (
	cancelExchange = "triagemq.cancel"
	headerJobID    = "x-job-id"
	// textJobNotFound starts the broker's reason for a cancellation that has found no job.
	textJobNotFound = "NO_ROUTE - no job with the ID "
)

// ErrJobNotFound means that no waiting or running job has the ID, because the job has finished or
// was never published. It wraps [ErrRefused].
var ErrJobNotFound = fmt.Errorf("%w: job not found", ErrRefused)

// CancelJob cancels the jobs of a queue that have an ID, which is a Message.ID, a CorrelationID or
// a Delivery.BrokerID. It needs read permission on the queue. The broker searches the queue, which
// takes a second or two for each million messages.
//
// If CancelJob returns nil, none of the jobs is delivered again. A waiting job has been removed. If
// a job is running, its handler's context ends within seconds, with the cause [ErrJobCanceled].
//
// An error that wraps [ErrRefused] means that the broker has refused the request, or does not
// support it. It also wraps [ErrJobNotFound] if there is no such job. If the connection is lost,
// CancelJob repeats the request on another node. [ErrUnknownOutcome] means that the job may have
// been canceled, and it is safe to call CancelJob again. After any other error, nothing was sent.
//
// The search includes every job whose publish was confirmed before the call. CancelJob uses a
// connection of its own.
func (c *Client) CancelJob(ctx context.Context, queue, id string) error {
	if queue == "" || id == "" {
		return errors.New("client: CancelJob needs a queue and a job ID")
	}
	if err := checkNames(queue, id); err != nil {
		return err
	}
	unanswered, reconnected := false, false
	err := c.cancelConn.do(ctx, func(conn *connection) error {
		// A connection keeps its first capabilities, even after an upgrade.
		if !conn.Server.Has(capabilityCancel) && !reconnected {
			reconnected = true
			_ = conn.Close(ctx) // It closes the socket in any case, so do tries a new connection.
			return errors.New("the connection does not support cancellations")
		}
		sent, err := requestCancellation(ctx, conn, queue, id)
		unanswered = unanswered || sent && !errors.Is(err, ErrRefused)
		return err
	})
	switch {
	case err == nil:
		return nil
	case unanswered: // Even if a later request has found no job, an earlier one may have canceled it.
		return unknownOutcome(fmt.Errorf("canceling job %q: %w", id, err))
	}
	return fmt.Errorf("client: canceling job %q: %w", id, err)
}

// requestCancellation sends one request on a channel of its own, and waits for the answer.
func requestCancellation(ctx context.Context, conn *connection, queue, id string) (sent bool, err error) {
	if !conn.Server.Has(capabilityCancel) {
		return false, &Refusal{Code: preconditionFailed, Reason: "CancelJob needs TriageMQ 0.6.0 or newer", kind: ErrRefused}
	}
	events := &cancelChannel{answer: make(chan error, 2)}
	ch, err := conn.Start(events)
	if err != nil {
		return false, err
	}
	defer ch.Abandon()
	if err := ch.Call(ctx, &wire.ConfirmSelect{}, &wire.ConfirmSelectOk{}); err != nil {
		return false, asRefusal(err)
	}
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: headerJobID, Value: id}}}
	err = ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		m := wire.BasicPublish{Exchange: []byte(cancelExchange), RoutingKey: []byte(queue), Mandatory: true}
		return wire.AppendContent(m.AppendFrame(dst, channel), channel, frameMax, properties.Append(nil), nil)
	})
	if err != nil {
		return false, err
	}
	select {
	case err = <-events.answer:
		return true, err
	case <-ctx.Done():
		return true, context.Cause(ctx)
	}
}

// cancelChannel receives the answer to one cancellation. It implements link.Events.
type cancelChannel struct {
	noEvents
	reason string     // from the basic.return that precedes a nack
	answer chan error // capacity 2, for Confirmed and Ended
}

// Returned implements link.Events.
func (cc *cancelChannel) Returned(r link.Return) { cc.reason = r.Text }

// Confirmed implements link.Events.
func (cc *cancelChannel) Confirmed(_ uint64, _, ok bool) {
	switch {
	case ok:
		cc.answer <- nil
	case strings.HasPrefix(cc.reason, textJobNotFound):
		cc.answer <- &Refusal{Code: noRoute, Reason: cc.reason, kind: ErrJobNotFound}
	default:
		cc.answer <- newRefusal(noRoute, cc.reason)
	}
}

// Ended implements link.Events.
func (cc *cancelChannel) Ended(cause error) { cc.answer <- cause }
