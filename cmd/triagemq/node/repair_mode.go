package node

import "github.com/triagemq/triagemq/transport/amqp"

// admitsClients reports whether the listeners for SQS and Kafka may serve requests.
func (n *Node) admitsClients() bool { return !n.cfg.RepairMode && n.definitions.admitsClients() }

// amqpBroker returns the broker as the AMQP listeners see it.
func (n *Node) amqpBroker() amqp.Broker {
	if n.cfg.RepairMode {
		return refusingAMQPBroker{amqp.ForNode(n.broker)}
	}
	return gatedAMQPBroker{amqp.ForNode(n.broker), n.definitions}
}

// refusingAMQPBroker wraps the broker so that it refuses AMQP clients without keeping them waiting.
type refusingAMQPBroker struct{ amqp.Broker }

func (refusingAMQPBroker) Accepting() (bool, <-chan struct{}) { return false, nil }

func (refusingAMQPBroker) CutOff() (bool, <-chan struct{}) {
	closed := make(chan struct{})
	close(closed)
	return true, closed
}
