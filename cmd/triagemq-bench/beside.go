package main

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// besideQueues is the number of queues that the busy client publishes to. Each keeps only its last
// 100 messages.
const besideQueues = 100

// beside measures one client's confirm latency while a client on another node publishes empty
// messages to besideQueues queues as fast as it can.
func beside(ctx context.Context, c *harness.Cluster, o options) error {
	return harness.OnChannel(c.Nodes[1], func(ch *amqp.Channel) error { return measureBeside(ctx, c, o, ch) })
}

// measureBeside runs the workload with ch as the channel of the busy client.
func measureBeside(ctx context.Context, c *harness.Cluster, o options, ch *amqp.Channel) error {
	for i := range besideQueues {
		name := fmt.Sprint("beside-", i)
		if _, err := ch.QueueDeclare(name, true, false, false, false, amqp.Table{"x-max-length": 100}); err != nil {
			return err
		}
		if err := ch.QueueBind(name, "", "amq.fanout", false, nil); err != nil {
			return err
		}
	}
	var m bench.Meter
	o.publishers, o.consumers, o.window = 1, 0, 1
	run, stop := bench.Start(ctx, &m, o.newCrowd(c.Nodes[2:], queue))
	defer stop()
	busy := make(chan error, 1)
	go func() {
		for run.Err() == nil {
			if err := ch.PublishWithContext(run, "amq.fanout", "", false, false, amqp.Publishing{}); err != nil {
				busy <- err
				return
			}
		}
		busy <- nil
	}()
	if err := bench.Pass(run, bench.WarmUp); err != nil {
		return err
	}
	p, err := m.MeasureFor(run, o.duration)
	if err != nil {
		return err
	}
	stop()
	if err := <-busy; err != nil {
		return err
	}
	waits := p.Confirm
	fmt.Printf("%d messages sent one at a time, while another client published to %d queues\n", waits.Count, besideQueues)
	fmt.Printf("publish to confirm: %v\n", waits)
	return nil
}
