package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
)

// smallRecordBytes is the size of the records with which memory is measured.
const smallRecordBytes = 100

// kafkaPlan says what the command "peers kafka" measures, and collects the figures.
type kafkaPlan struct {
	build            triageMQ
	rounds           int
	warmUp, duration time.Duration
	replayed, large  int // numbers of records

	figureRows
}

func parseKafkaPlan(args []string) (*kafkaPlan, error) {
	p := &kafkaPlan{build: triageMQ{label: "TriageMQ", kafka: true}}
	fs := flag.NewFlagSet("peers kafka", flag.ContinueOnError)
	fs.StringVar(&p.build.binary, "binary", "../../bin/triagemq", "`path` of the triagemq binary")
	fs.IntVar(&p.rounds, "rounds", 3, "`number` of times that each rate and latency is measured")
	fs.DurationVar(&p.warmUp, "warmup", 500*time.Millisecond, "how long publishers run before they are measured")
	fs.DurationVar(&p.duration, "duration", 2*time.Second, "how long publishers are measured")
	fs.IntVar(&p.replayed, "messages", 200_000, "`number` of records that are replayed")
	fs.IntVar(&p.large, "large", 4_000_000, "`number` of records up to which memory is measured")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case fs.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case min(p.rounds, p.replayed, p.large) < 1 || p.duration < time.Second || p.warmUp < 0:
		return nil, errors.New("-rounds, -messages and -large must be at least 1, -duration 1s and -warmup 0")
	}
	return p, nil
}

// runKafka measures TriageMQ's topics. Each part gets a new cluster.
func runKafka(ctx context.Context, args []string) error {
	p, err := parseKafkaPlan(args)
	if err != nil {
		return err
	}
	nats := &natsJetStream{}
	if err := errors.Join(p.build.install(ctx), nats.install(ctx)); err != nil {
		return err
	}
	defer p.report(currentConditions()) // A run that fails still shows its earlier results.
	for _, part := range []struct {
		name    string
		broker  broker
		measure func(context.Context, streamCluster) error
	}{
		{"producing", p.build, p.measureProducing},
		{"replaying a topic", p.build, p.measureTopicReplay},
		{"replaying from NATS", nats, p.measureNATSReplay},
		{"measuring memory", p.build, p.measureMemory},
	} {
		err := withCluster(ctx, part.broker, disk{ID: fastDisk}, func(c cluster, _ string) error {
			return part.measure(ctx, c.(streamCluster))
		})
		if err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

func (p *kafkaPlan) report(c conditions) {
	fmt.Printf("\n%s Messages are 1 KiB unless noted. Ranges cover %d rounds.\n\n", c, p.rounds)
	fmt.Print("| Metric | Result |\n|---|---:|\n")
	for _, title := range p.titles {
		fmt.Printf("| %s | %s |\n", title, p.summary(title))
	}
}

// fullLoad returns clients that publish as fast as they can.
func fullLoad(client bench.Client, urls []string, name string) bench.Crowd {
	load := bench.Load{Window: 1024, BodyBytes: bodyBytes}
	return bench.Crowd{Client: client, URLs: urls, Queues: []string{name}, Publishers: 4, Load: load}
}

// declareTopic creates a topic with one partition, and returns the Kafka addresses of the nodes.
func declareTopic(ctx context.Context, c streamCluster, name string) ([]string, error) {
	_, err := declareOn(ctx, c, c.declareStream, name)
	return c.(triageMQNodes).KafkaAddrs(), err
}

func (p *kafkaPlan) measureProducing(ctx context.Context, c streamCluster) error {
	const name = "appended"
	rate := func(title string, client bench.Client) (float64, error) {
		urls, err := declareOn(ctx, c, c.declareStream, name)
		if err != nil {
			return 0, err
		}
		if client == (bench.Kafka{}) {
			urls = c.(triageMQNodes).KafkaAddrs()
		}
		syscall.Sync() // Earlier writes must not reach the disk during the measurement.
		f, err := workload{}.run(ctx, c, fullLoad(client, urls, name), p.warmUp, p.duration)
		if err != nil {
			return 0, err
		}
		p.add(title+", confirmed per second", f[confirmed.key])
		p.add(title+", CPU time of the nodes per message (µs)", f[publishCPU])
		return f[confirmed.key], c.remove(ctx, name)
	}
	for range p.rounds {
		kafka, err := rate("franz-go to a topic", bench.Kafka{})
		if err != nil {
			return err
		}
		amqp, err := rate("amqp091-go to a stream", c.client())
		if err != nil {
			return err
		}
		p.add("franz-go's rate divided by that of amqp091-go", kafka/amqp)
	}
	return nil
}

func (p *kafkaPlan) measureTopicReplay(ctx context.Context, c streamCluster) error {
	addresses, err := declareTopic(ctx, c, replayedStream)
	if err != nil {
		return err
	}
	err = bench.Fill(ctx, &bench.Meter{}, fullLoad(bench.Kafka{}, addresses, replayedStream), p.replayed)
	if err != nil {
		return err
	}
	return p.replay(ctx, "franz-go from TriageMQ", bench.Kafka{}, addresses[0])
}

func (p *kafkaPlan) measureNATSReplay(ctx context.Context, c streamCluster) error {
	urls, err := declareOn(ctx, c, c.declareStream, replayedStream)
	if err != nil {
		return err
	}
	crowd := streamPlan{bodyBytes: bodyBytes}.publishers(c.client(), urls, replayedStream)
	if err := bench.Fill(ctx, &bench.Meter{}, crowd, p.replayed); err != nil {
		return err
	}
	if err := p.replay(ctx, "nats.go from JetStream, pull", natsReplayer{}, urls[0]); err != nil {
		return err
	}
	return p.replay(ctx, "nats.go from JetStream, push", natsReplayer{push: true}, urls[0])
}

func (p *kafkaPlan) replay(ctx context.Context, title string, client bench.Replayer, url string) error {
	syscall.Sync()
	for range p.rounds {
		began := time.Now()
		if err := client.Replay(ctx, url, replayedStream, p.replayed, &bench.Meter{}); err != nil {
			return err
		}
		p.add("Replayed per second, "+title, float64(p.replayed)/time.Since(began).Seconds())
	}
	return nil
}

// measureMemory fills a topic in steps, and measures the largest node after each.
func (p *kafkaPlan) measureMemory(ctx context.Context, c streamCluster) error {
	addresses, err := declareTopic(ctx, c, largeStream)
	if err != nil {
		return err
	}
	crowd := fullLoad(bench.Kafka{}, addresses, largeStream)
	crowd.Load.BodyBytes = smallRecordBytes
	stored := 0
	for _, records := range []int{0, p.large / 8, p.large / 4, p.large / 2, p.large} {
		if err := bench.Fill(ctx, &bench.Meter{}, crowd, records-stored); err != nil {
			return err
		}
		stored = records
		if err := bench.Pass(ctx, p.duration); err != nil {
			return err
		}
		sizeBytes, err := c.resident()
		if err != nil {
			return err
		}
		title := fmt.Sprintf("Memory of a node with %s records of %d bytes (MB)", thousands(records), smallRecordBytes)
		p.add(title, float64(sizeBytes)/1e6)
	}
	return nil
}
