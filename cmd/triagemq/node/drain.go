package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// sqsDrainMax limits --sqs-drain. The drain counts against the time limit of a shutdown, and must
// leave enough of it for the transfer of leadership.
const sqsDrainMax = 12 * time.Second

// errDraining is the readiness error of a node that has begun to shut down.
var errDraining = errors.New("this node is shutting down")

// drain fails the readiness probe, and keeps the node serving until load balancers have noticed.
// An AMQP client reconnects for as long as it takes, but an AWS SDK gives up within 150 ms if its
// connections are refused.
func (n *Node) drain(ctx context.Context) {
	wait := n.needsDrain()
	n.draining.Store(true)
	if !wait {
		return
	}
	n.log.Info("serving SQS clients until load balancers have removed this node", "sqs_drain", n.cfg.SQSDrain)
	n.sqs.Drain()
	select {
	case <-time.After(n.cfg.SQSDrain):
	case <-ctx.Done():
	}
}

// needsDrain reports whether the node has had SQS clients, can still serve them, and has another
// node to leave them to.
func (n *Node) needsDrain() bool {
	if n.cfg.SQSDrain == 0 || n.sqs == nil || n.group == nil || !n.sqs.Used() {
		return false
	}
	select {
	case <-n.group.Departed():
		return false
	default:
	}
	accepting, _ := n.broker.Accepting()
	layout := n.broker.Layout()
	canTakeOver := func(m replicated.Member) bool { return m.Node != n.group.Self() && !layout.IsStandby(m.Node) }
	return accepting && slices.ContainsFunc(n.group.Members(), canTakeOver)
}
