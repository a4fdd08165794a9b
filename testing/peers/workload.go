package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// workload is what clients do for a while.
type workload struct {
	name   string
	queues int
	each   int // publishers, and as many consumers
	window int // of each publisher; consumers prefetch 256
	body   int // bytes
	rate   int // messages a second in all; 0: as many as go through

	backlog int // messages that are all published before the first is consumed; 0: both at once
}

// workloads, most telling first.
var workloads = []workload{
	{name: "one queue, 4 publishers and 4 consumers, 1 KiB", queues: 1, each: 4, window: 256, body: 1024},
	{name: "the same with 100 bytes", queues: 1, each: 4, window: 256, body: 100},
	{name: "16 queues, 16 publishers and 16 consumers, 1 KiB", queues: 16, each: 16, window: 256, body: 1024},
	{name: "64 publishers that wait for each confirm, 64 consumers, 1 KiB", queues: 1, each: 64, window: 1, body: 1024},
	{name: "one publisher with 32 under way, one consumer, 1 KiB", queues: 1, each: 1, window: 32, body: 1024},
	{name: "one queue, 3,000 a second, 1 KiB", queues: 1, each: 4, window: 256, body: 1024, rate: 3000},
	{name: "200 a second, one at a time, 1 KiB", queues: 1, each: 1, window: 1, body: 1024, rate: 200},
}

// figures are those of one broker with one workload.
type figures struct {
	confirmed, acked     float64 // a second
	cpu                  float64 // µs of all nodes for each message that was acknowledged
	confirm50, confirm99 float64 // ms
	end50, end99         float64 // ms from publish to delivery

	memory, memoryPeak, disk float64 // MB of a node with a backlog
	restart                  float64 // s from the start of all nodes to its first delivery
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// run has new queues carry the workload.
func (w workload) run(ctx context.Context, c cluster, dir, prefix string, duration time.Duration) (figures, error) {
	var queues []string
	for k := range w.queues {
		queues = append(queues, fmt.Sprintf("%s-%d", prefix, k))
	}
	if err := c.declare(ctx, queues); err != nil {
		return figures{}, err
	}
	crowd := bench.Crowd{Client: c.client(), URLs: c.urls(), Queues: queues, Publishers: w.each, Consumers: w.each, Prefetch: 256, Load: bench.Load{Window: w.window, BodyBytes: w.body}}
	if w.backlog > 0 {
		return runBacklog(ctx, c, dir, crowd, w.backlog)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if w.rate > 0 {
		crowd.Load.Pace = bench.Turns(ctx, w.rate)
	}
	var m bench.Meter
	working, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return figures{}, err
	}
	defer stop()
	before, err := c.used()
	if err != nil {
		return figures{}, err
	}
	if err := bench.Pass(working, duration); err != nil {
		return figures{}, err
	}
	after, err := c.used()
	if err != nil {
		return figures{}, err
	}
	f := m.Figures()
	if f.Acked == 0 {
		return figures{}, fmt.Errorf("%s: nothing was acknowledged", w.name)
	}
	return figures{
		confirmed: float64(f.Confirmed) / duration.Seconds(), acked: float64(f.Acked) / duration.Seconds(),
		cpu:       float64((after - before).Microseconds()) / float64(f.Acked),
		confirm50: milliseconds(f.Confirm.P50), confirm99: milliseconds(f.Confirm.P99), end50: milliseconds(f.EndToEnd.P50), end99: milliseconds(f.EndToEnd.P99),
	}, nil
}

// measure opens a broker and runs all workloads on it, one after the other.
func measure(ctx context.Context, b broker, chosen []workload, duration time.Duration) (found []figures, err error) {
	dir, err := os.MkdirTemp("", "triagemq-peers-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	opening, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	c, err := b.open(opening, dir)
	if err != nil {
		return nil, fmt.Errorf("%s does not start: %w", b.name(), err)
	}
	defer c.close()
	for k, w := range chosen {
		f, err := w.run(ctx, c, dir, fmt.Sprint("bench-", k), duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", b.name(), err)
		}
		fmt.Printf("%s, %s: %s confirmed a second", b.name(), w.name, number(f.confirmed))
		for _, c := range w.columns() {
			fmt.Printf("; %s: %s", c.title, number(c.value(f)))
		}
		fmt.Println()
		found = append(found, f)
	}
	return found, nil
}
