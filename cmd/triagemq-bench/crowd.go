package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// crowdPublishers is the hidden subcommand that runs the publishers of the crowd workload. The
// nodes' URLs follow its flags.
const crowdPublishers = "crowd-publishers"

const crowdPrefetch = 256

// crowd measures whether consumers keep up with very many publishers. The publishers run in a
// separate process, because Go's scheduler would otherwise give a consumer no more CPU time than
// any one publisher.
func crowd(ctx context.Context, c *harness.Cluster, o options) (err error) {
	consumers := o.newCrowd(c.Nodes, queue)
	consumers.Publishers, consumers.Prefetch = 0, crowdPrefetch
	if consumers.Queues, err = declareQueuesAndConnect(c, o); err != nil {
		return err
	}
	var m bench.Meter
	run, stop := bench.Start(ctx, &m, consumers)
	defer stop()
	stopPublishers, err := startPublishers(o, consumers.URLs)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, stopPublishers()) }()
	if err := bench.Pass(run, bench.WarmUp); err != nil {
		return err
	}
	m.Reset()
	began := time.Now()
	var waiting []int
	err = harness.OnChannel(c.Nodes[0], func(ch *amqp.Channel) (err error) {
		waiting, err = watchReady(run, ch, consumers.Queues, o.duration)
		return err
	})
	if err != nil {
		return err
	}
	_, acked := m.Counts()
	fmt.Printf("acknowledged %.0f/s; ready messages, sampled ten times: %v\n", float64(acked)/time.Since(began).Seconds(), waiting)
	return nil
}

// watchReady samples the total number of ready messages in the queues ten times within duration.
func watchReady(run context.Context, ch *amqp.Channel, queues []string, duration time.Duration) ([]int, error) {
	ready, began := make([]int, 10), time.Now()
	for i := range ready {
		if err := bench.Pass(run, time.Until(began.Add(duration*time.Duration(i+1)/10))); err != nil {
			return nil, err
		}
		for _, name := range queues {
			q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
			if err != nil {
				return nil, err
			}
			ready[i] += q.Messages
		}
	}
	return ready, nil
}

// startPublishers starts a child process of this program that runs publishCrowd.
func startPublishers(o options, urls []string) (stop func() error, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, slices.Concat([]string{crowdPublishers}, o.flags, urls)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return func() error {
		input.Close()
		return cmd.Wait()
	}, cmd.Start()
}

// publishCrowd publishes until standard input is closed, which also happens if the parent process
// exits.
func publishCrowd(ctx context.Context, o options, urls []string) error {
	publishers := o.newCrowd(nil, "")
	publishers.URLs, publishers.Queues, publishers.Consumers = urls, o.queueNames(), 0
	var m bench.Meter
	// The publishers end with the process, so they do not wait for their last confirms.
	run, _, err := bench.StartWarm(ctx, &m, publishers)
	if err != nil {
		return err
	}
	began, ended := time.Now(), make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, os.Stdin) // treat an error like EOF
	}()
	select {
	case <-run.Done():
		return context.Cause(run)
	case <-ended:
	}
	f := m.Figures()
	fmt.Printf("confirmed %.0f/s; publish to confirm: %v\n", float64(f.Confirmed)/time.Since(began).Seconds(), f.Confirm)
	return nil
}
