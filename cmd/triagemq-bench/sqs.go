package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// sqs compares SQS with AMQP on one cluster: the memory of waiting long polls, the latency of
// single messages, and the CPU time per message at full load. Memory comes first, because polls
// would otherwise reuse the heap that the load has grown.
func sqs(ctx context.Context, c *harness.Cluster, o options) error {
	if o.bodyBytes < bench.SQSBodyBytesMin || o.consumers < 1 {
		return fmt.Errorf("the sqs workload needs a consumer and a --body of at least %d bytes", bench.SQSBodyBytesMin)
	}
	for _, part := range []func(context.Context, *harness.Cluster, options) error{pollMemory, pollLatency, sqsCPU} {
		if err := part(ctx, c, o); err != nil {
			return err
		}
	}
	return nil
}

// createSQSQueue creates a queue through every node, each of which refuses until it has applied the
// feature level of SQS.
func createSQSQueue(ctx context.Context, c *harness.Cluster, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for _, n := range c.Nodes {
		client := harness.NewSQSClient(n.SQS)
		defer client.Close()
		create := func() error { return client.Call(ctx, "CreateQueue", map[string]any{"QueueName": name}, nil) }
		if err := harness.Poll(ctx, create); err != nil {
			return err
		}
	}
	return nil
}

// pollMemory measures how much the resident memory of one node grows while o.polls long polls wait
// on it, each on its own connection.
func pollMemory(ctx context.Context, c *harness.Cluster, o options) error {
	if o.polls == 0 {
		return nil
	}
	if err := createSQSQueue(ctx, c, "idle"); err != nil {
		return err
	}
	n := c.Nodes[0]
	before, err := n.ResidentBytes()
	if err != nil {
		return err
	}
	client := harness.NewSQSClient(n.SQS)
	defer client.Close()
	var polls sync.WaitGroup
	defer polls.Wait()
	run, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	// The polls start over a few seconds, as those of many workers would.
	turns := bench.Turns(run, 1000)
	for range o.polls {
		<-turns
		polls.Go(func() {
			for run.Err() == nil {
				if err := client.Call(run, "ReceiveMessage", map[string]any{"QueueUrl": "idle", "WaitTimeSeconds": 20}, nil); err != nil {
					stop(err)
				}
			}
		})
	}
	var peak int64
	used, err := usageDuring(ctx, c, func() (err error) {
		peak, err = bench.Peak(n.ResidentBytes, func() error { return bench.Pass(run, o.duration) })
		return err
	})
	if err != nil {
		return err
	}
	fmt.Printf("%d waiting polls: the node grew by %.0f MB, and the cluster wrote %d log entries\n",
		o.polls, float64(peak-before)/1e6, used.entries)
	return nil
}

// sqsCrowd returns the SQS clients that correspond to o.newCrowd.
func (o options) sqsCrowd(nodes []*harness.Node, queue string) bench.Crowd {
	crowd := o.newCrowd(nil, queue)
	crowd.Client = bench.SQS{}
	for _, n := range nodes {
		crowd.URLs = append(crowd.URLs, n.SQS)
	}
	return crowd
}

// pollLatency measures the time from the send of a single message on one follower to its arrival at
// a waiting consumer on the other. Both protocols run at once, so that they meet the same noise.
// Their sends alternate, 25 ms apart.
func pollLatency(ctx context.Context, c *harness.Cluster, o options) error {
	leader, err := c.AwaitLeader(ctx)
	if err = cmp.Or(err, createSQSQueue(ctx, c, "single")); err != nil {
		return err
	}
	const interval = 50 * time.Millisecond
	o.publishers, o.consumers, o.window = 1, 1, 1
	amqpCrowd, sqsCrowd := o.newCrowd(c.Others(leader), queue), o.sqsCrowd(c.Others(leader), "single")
	var amqpMeter, sqsMeter bench.Meter
	amqpTurns := time.NewTicker(interval)
	defer amqpTurns.Stop()
	amqpCrowd.Load.Pace = amqpTurns.C
	run, stopAMQP := bench.Start(ctx, &amqpMeter, amqpCrowd)
	defer stopAMQP()
	if err := bench.Pass(run, interval/2); err != nil {
		return err
	}
	sqsTurns := time.NewTicker(interval)
	defer sqsTurns.Stop()
	sqsCrowd.Load.Pace = sqsTurns.C
	run, stopSQS, err := bench.StartWarm(run, &sqsMeter, sqsCrowd)
	if err != nil {
		return err
	}
	defer stopSQS()
	amqpMeter.Reset()
	if err := bench.Pass(run, o.duration); err != nil {
		return err
	}
	a, s := amqpMeter.Figures().EndToEnd, sqsMeter.Figures().EndToEnd
	fmt.Printf("send to delivery, AMQP: %v\nsend to delivery, SQS:  %v\n", a, s)
	fmt.Printf("median latency of SQS: %.2f times that of AMQP\n", float64(s.P50)/float64(a.P50))
	return nil
}

// sqsCPU alternates between the protocols at full load, on a new queue each time.
func sqsCPU(ctx context.Context, c *harness.Cluster, o options) error {
	const pairs = 3
	var ratios []float64
	for pair := range pairs {
		amqpQueue, sqsQueue := fmt.Sprint("amqp-", pair), fmt.Sprint("sqs-", pair)
		if err := cmp.Or(harness.Declare(c.Nodes[0], amqpQueue, nil), createSQSQueue(ctx, c, sqsQueue)); err != nil {
			return err
		}
		amqpMicros, err := cpuPerMessage(ctx, c, o, o.newCrowd(c.Nodes, amqpQueue))
		if err != nil {
			return err
		}
		sqsMicros, err := cpuPerMessage(ctx, c, o, o.sqsCrowd(c.Nodes, sqsQueue))
		if err != nil {
			return err
		}
		ratios = append(ratios, sqsMicros/amqpMicros)
	}
	r := bench.Sorted(ratios)
	fmt.Printf("CPU per message with SQS: %.2f times that of AMQP (median; from %.2f to %.2f)\n",
		r.Median(), r.Min(), r.Max())
	return nil
}

// cpuPerMessage runs a crowd, and prints and returns the nodes' CPU time in microseconds for each
// message that was consumed. Messages that were only sent are charged to those.
func cpuPerMessage(ctx context.Context, c *harness.Cluster, o options, crowd bench.Crowd) (micros float64, err error) {
	if o.profiles != "" {
		o.profiles = filepath.Join(o.profiles, crowd.Queues[0])
	}
	p, _, err := measureCost(ctx, c, o, crowd)
	if err != nil {
		return 0, err
	}
	micros = bench.MicrosEach(p.CPU, p.Acked)
	fmt.Printf("%s: sent %.0f/s, consumed %.0f/s, CPU per message on all three nodes %.1f µs\n",
		crowd.Queues[0], p.PerSecond(p.Confirmed), p.PerSecond(p.Acked), micros)
	return micros, nil
}
