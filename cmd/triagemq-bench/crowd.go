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

// crowdPublishers is the command of the process in which a crowd publishes; the nodes' URLs follow the flags.
const crowdPublishers = "crowd-publishers"

const crowdPrefetch = 256

// crowd tells whether consumers keep up with very many publishers. These have a process of their own: in one with them, Go's scheduler would give each consumer no more
// turns than each of them.
func crowd(ctx context.Context, c *harness.Cluster, o options) (err error) {
	consumers := bench.Crowd{Client: clients[o.client], URLs: urls(c.Nodes), Consumers: o.consumers, Prefetch: crowdPrefetch}
	if consumers.Queues, err = furnish(c, o); err != nil {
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
	fmt.Printf("acknowledged %.0f/s; ready, after each tenth of the time: %v\n", float64(acked)/time.Since(began).Seconds(), waiting)
	return nil
}

// watchReady counts the ready messages of all queues, ten times within a duration.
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

// startPublishers runs this program again, as publishCrowd.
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

// publishCrowd publishes until its input ends, as it does with the process that started it.
func publishCrowd(ctx context.Context, o options, urls []string) error {
	publishers := o.crowd(nil, "", nil)
	publishers.URLs, publishers.Queues, publishers.Consumers = urls, o.queueNames(), 0
	var m bench.Meter
	run, _, err := bench.StartWarm(ctx, &m, publishers) // they end with the process: none has to wait for its confirms
	if err != nil {
		return err
	}
	began, ended := time.Now(), make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, os.Stdin) // an error is an end too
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
