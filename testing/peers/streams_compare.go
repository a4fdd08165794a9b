package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// streamCluster is a cluster that has replayable streams.
type streamCluster interface {
	cluster
	// declareStream is like declare, for a stream that keeps all its messages.
	declareStream(ctx context.Context, name string) (leader int, err error)
}

// These are the figures of the comparison of streams.
var (
	appendRate   = measure{"append", "Appends confirmed per second", true}
	appendCPU    = measure{"append_cpu", "CPU time per append (µs)", false}
	replayRate   = measure{"replay", "Replayed per second, one reader", true}
	replayFast   = measure{"replay_fast", "The same with the fastest client", true}
	confirmAlone = measure{"alone", "Confirm latency of a steady publisher, p99 (ms)", false}
	confirmBusy  = measure{"busy", "The same while the readers replay (ms)", false}
	confirmRatio = measure{"ratio", "p99 with readers divided by p99 without, per round", false}
	readersRate  = measure{"readers", "Replayed per second, all readers on the three nodes", true}

	streamMeasures = []measure{appendRate, appendCPU, replayRate, replayFast, confirmAlone, confirmBusy, confirmRatio, readersRate}
)

// streamColumn holds the figures of one kind of stream or queue, with one value per round.
type streamColumn struct {
	name   string
	values map[measure][]float64
}

func newStreamColumn(name string) streamColumn { return streamColumn{name, map[measure][]float64{}} }

func (c streamColumn) add(m measure, value float64) {
	c.values[m] = append(c.values[m], value)
	progress("%s: %s: %s", c.name, m.title, number(value))
}

// compare measures the streams of one broker. For TriageMQ, it measures appends to a queue too.
func (p streamPlan) compare(ctx context.Context, b broker, c streamCluster) ([]streamColumn, error) {
	about := b.describe()
	streams := newStreamColumn(about.Name)
	columns := []streamColumn{streams}
	declare := []func(context.Context, string) (int, error){c.declareStream}
	if b == p.build {
		columns, declare = append(columns, newStreamColumn(about.Name+", queue")), append(declare, c.declare)
	}
	for round := range p.rounds {
		for k, column := range columns {
			if err := p.measureAppends(ctx, c, declare[k], fmt.Sprintf("append-%d-%d", round, k), column); err != nil {
				return columns, fmt.Errorf("appending: %w", err)
			}
		}
	}
	urls, err := declareOn(ctx, c, c.declareStream, replayedStream)
	if err == nil {
		err = bench.Fill(ctx, &bench.Meter{}, p.publishers(c.client(), urls, replayedStream), p.messages)
	}
	for round := 0; round < p.rounds && err == nil; round++ {
		err = p.measureReplay(ctx, about.Kind, urls[(round+1)%len(urls)], streams)
	}
	for round := 0; round < p.rounds && err == nil; round++ {
		err = p.measureConfirms(ctx, about.Kind, c, rotated(urls, round+1), streams)
	}
	return columns, err
}

const replayedStream = "replayed"

// declareOn creates a stream or a queue, and returns the URLs of the nodes, starting at its leader.
func declareOn(ctx context.Context, c cluster, declare func(context.Context, string) (int, error), name string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	leader, err := declare(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("creating %s: %w", name, err)
	}
	return rotated(c.urls(), leader), nil
}

// publishers returns clients that publish as fast as they can.
func (p streamPlan) publishers(client bench.Client, urls []string, name string) bench.Crowd {
	return bench.Crowd{Client: client, URLs: urls, Queues: []string{name}, Publishers: 4, Load: bench.Load{Window: 256, BodyBytes: p.bodyBytes}}
}

func (p streamPlan) measureAppends(ctx context.Context, c cluster, declare func(context.Context, string) (int, error), name string, to streamColumn) error {
	urls, err := declareOn(ctx, c, declare, name)
	if err != nil {
		return err
	}
	syscall.Sync() // Earlier writes must not reach the disk during the measurement.
	f, err := workload{}.run(ctx, c, p.publishers(c.client(), urls, name), p.warmUp, p.duration)
	if err != nil {
		return err
	}
	to.add(appendRate, f[confirmed.key])
	to.add(appendCPU, f[publishCPU])
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	return c.remove(ctx, name)
}

// replayers returns the usual way to replay a broker's stream, followed by the fastest.
func replayers(kind string) []bench.Replayer {
	if kind == kindNATS {
		return []bench.Replayer{natsReplayer{}, natsReplayer{push: true}}
	}
	return []bench.Replayer{bench.AMQP091{}, bench.Lean{}}
}

func (p streamPlan) measureReplay(ctx context.Context, kind, url string, to streamColumn) error {
	for k, client := range replayers(kind) {
		began := time.Now()
		if err := client.Replay(ctx, url, replayedStream, p.messages, &bench.Meter{}); err != nil {
			return fmt.Errorf("replaying: %w", err)
		}
		to.add([]measure{replayRate, replayFast}[k], float64(p.messages)/time.Since(began).Seconds())
	}
	return nil
}

// measureConfirms measures a steady publisher on urls[0], first alone and then beside readers on
// all nodes.
func (p streamPlan) measureConfirms(ctx context.Context, kind string, c cluster, urls []string, to streamColumn) error {
	steady := func() (p99 float64, err error) {
		crowd := p.publishers(c.client(), urls, replayedStream)
		crowd.Publishers = 1
		f, err := workload{rate: p.rate}.run(ctx, c, crowd, p.warmUp, p.duration)
		return f[confirm99.key], err
	}
	syscall.Sync()
	alone, err := steady()
	if err != nil {
		return fmt.Errorf("publishing alone: %w", err)
	}
	stop, err := readerJob{Kind: kind, URLs: urls, Readers: p.readers, Messages: p.messages}.start(ctx)
	if err != nil {
		return err
	}
	busy, err := steady()
	perSecond, readErr := stop()
	if err := errors.Join(err, readErr); err != nil {
		return fmt.Errorf("publishing beside readers: %w", err)
	}
	to.add(confirmAlone, alone)
	to.add(confirmBusy, busy)
	to.add(confirmRatio, busy/alone)
	to.add(readersRate, perSecond)
	return nil
}
