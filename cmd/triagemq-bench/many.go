package main

import (
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// furnish makes the queues and the idle connections that the flags ask for. Connections end with the nodes.
func furnish(c *harness.Cluster, o options) (queues []string, err error) {
	queues = o.queueNames()
	err = harness.OnChannel(c.Nodes[0], func(ch *amqp.Channel) error {
		for k, name := range queues {
			noWait := k < o.queues-1
			if _, err := ch.QueueDeclare(name, true, false, false, noWait, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for k := range o.idle {
		if _, err := amqp.Dial(c.Nodes[k%len(c.Nodes)].URL()); err != nil {
			return nil, fmt.Errorf("idle connection %d: %w", k, err)
		}
	}
	return queues, nil
}

func (o options) queueNames() (names []string) {
	for k := range o.queues {
		names = append(names, fmt.Sprint(queue, "-", k))
	}
	return names
}
