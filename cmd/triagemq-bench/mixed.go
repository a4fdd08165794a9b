package main

import (
	"context"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// mixed runs each of the broker's busy paths in turn. `make profile` merges their profiles for
// profile-guided optimization.
func mixed(ctx context.Context, c *harness.Cluster, o options) error {
	err := createSQSQueue(ctx, c, "sqs")
	if err != nil {
		return err
	}
	for name, arguments := range map[string]amqp.Table{
		"steady": nil,
		"jobs":   nil,
		"sdk":    nil,
		"keys":   {"x-key-from": "header:" + bench.KeyHeader},
		"stream": {"x-queue-type": "stream"},
	} {
		err := declareWhenSupported(ctx, c, name, arguments)
		if err != nil {
			return err
		}
	}
	steady, keyed := o.newCrowd(c.Nodes, "steady"), o.newCrowd(c.Nodes, "keys")
	steady.Rate = o.rate
	keyed.Client, keyed.Load.Keys = bench.Lean{}, o.keys
	plain, stream := o.newCrowd(c.Nodes, queue), o.newCrowd(c.Nodes, "stream")
	typed := o.newCrowd(c.Nodes, "jobs")
	typed.Load.Jobs = new(bench.JobIDs)
	numbered := o.newCrowd(c.Nodes, "sdk")
	numbered.Client = bench.SDK{} // Like all of our libraries, it sends producer sequences.
	for _, crowd := range []bench.Crowd{steady, plain, typed, numbered, keyed, stream, o.sqsCrowd(c.Nodes, "sqs")} {
		_, err := cpuPerMessage(ctx, c, o, crowd)
		if err != nil {
			return err
		}
	}
	return kafka(ctx, c, o)
}

// declareWhenSupported declares a queue. It retries, because a new cluster refuses keys and streams
// until it has raised its feature level.
func declareWhenSupported(ctx context.Context, c *harness.Cluster, name string, arguments amqp.Table) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return harness.Poll(ctx, func() error { return harness.Declare(c.Nodes[0], name, arguments) })
}
