package broker

import (
	"context"

	"github.com/triagemq/triagemq/fsm/command"
)

// A client's request can need several Sends. The publish rate must admit them together. If it
// admitted only the first ones, every repetition of the request would spend the new tokens on those
// again, and the last ones would never get through.

// AdmitSends takes the tokens for all messages of a request, or returns a *ThrottledError. The
// caller must have checked the user's permission. refund returns the tokens of messages that were
// not sent after all.
func (n *Node) AdmitSends(vhost string, messages int) (refund func(messages int), err error) {
	b := n.publishRates.Bucket(vhost)
	if b == nil {
		return func(int) {}, nil
	}
	if err := n.takeTokens(b, vhost, messages); err != nil {
		n.ReportThrottled(err, messages)
		return nil, err
	}
	return b.Refund, nil
}

// SendAdmitted is like Send for messages that AdmitSends has admitted. It sets the command's Ref
// and Request.
func (n *Node) SendAdmitted(ctx context.Context, who Principal, c *command.Send) (Reply, error) {
	if err := n.awaitSendAllowed(ctx); err != nil {
		return Reply{}, err
	}
	return n.request(ctx, keyOf(who, true), func(ref command.Ref, request uint64) command.Command {
		c.Ref, c.Request = ref, request
		return c
	}, nil)
}
