package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"
)

// streamPlan says what the command "peers streams" measures.
type streamPlan struct {
	brokers          []broker
	build            triageMQ
	rounds           int
	warmUp, duration time.Duration
	bodyBytes        int
	messages         int // in the stream that is replayed
	readers, rate    int // of the measurement of confirms beside readers
	large            int // messages in the large stream; 0 skips that part
	page             string
}

func parseStreamPlan(args []string) (p streamPlan, err error) {
	fs := flag.NewFlagSet("peers streams", flag.ContinueOnError)
	p.build.label = "TriageMQ"
	fs.StringVar(&p.build.binary, "binary", "../../bin/triagemq", "`path` of the triagemq binary")
	brokers := fs.String("brokers", "", "comma-separated `list` of triagemq, rabbitmq, nats, or none (default all)")
	fs.IntVar(&p.rounds, "rounds", 3, "`number` of times that each figure is measured")
	fs.DurationVar(&p.warmUp, "warmup", time.Second, "how long publishers run before they are measured")
	fs.DurationVar(&p.duration, "duration", 3*time.Second, "how long publishers are measured")
	fs.IntVar(&p.bodyBytes, "body", 100, "size of each message in `bytes`")
	fs.IntVar(&p.messages, "messages", 300_000, "`number` of messages in the stream that is replayed")
	fs.IntVar(&p.readers, "readers", 10, "`number` of readers that replay beside the steady publisher")
	fs.IntVar(&p.rate, "rate", 1000, "messages per second of the steady publisher")
	fs.IntVar(&p.large, "large", 20_000_000, "`number` of messages with which TriageMQ's memory, restarts and seeks are measured; 0 skips them")
	limit := fs.String("replay-rate", "8MiB", "also measure TriageMQ with this `size` as its --stream-replay-rate; 0 skips that")
	fs.StringVar(&p.page, "update", "", "write the tables between the markers in this Markdown `file`")
	if err := fs.Parse(args); err != nil {
		return p, err
	}
	switch {
	case fs.NArg() > 0:
		return p, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case min(p.rounds, p.messages, p.readers, p.rate) < 1 || p.duration < time.Second:
		return p, errors.New("-rounds, -messages, -readers and -rate must be at least 1, and -duration at least 1s")
	case p.bodyBytes < 8:
		return p, errors.New("-body must be at least 8")
	case p.large < 0 || p.warmUp < 0:
		return p, errors.New("-large and -warmup must not be negative")
	case *brokers == "none":
		return p, nil
	}
	p.brokers, err = choose("-brokers", *brokers, []broker{p.build, &rabbitMQ{}, &natsJetStream{}}, func(b broker) string { return b.describe().Kind })
	if i := slices.Index(p.brokers, broker(p.build)); i >= 0 && *limit != "0" {
		limited := triageMQ{label: "TriageMQ, replay limit " + *limit, binary: p.build.binary, replayRate: *limit}
		p.brokers = slices.Insert(p.brokers, i+1, broker(limited))
	}
	return p, err
}

// runStreams compares the streams of the brokers, and then measures a large stream of TriageMQ.
func runStreams(ctx context.Context, args []string) error {
	p, err := parseStreamPlan(args)
	if err != nil {
		return err
	}
	for _, b := range append(slices.Clone(p.brokers), p.build) {
		if err := b.install(ctx); err != nil {
			return fmt.Errorf("installing %s: %w", b.describe().Kind, err)
		}
	}
	r := &streamResults{streamPlan: p, conditions: currentConditions()}
	err = p.measure(ctx, r)
	fmt.Print("\n", r.report()) // A run that fails still shows its earlier results.
	if err != nil || p.page == "" {
		return err
	}
	return replaceTables(p.page, beginStreams, r.report())
}

func (p streamPlan) measure(ctx context.Context, r *streamResults) error {
	for _, b := range p.brokers {
		err := withCluster(ctx, b, disk{ID: fastDisk}, func(c cluster, _ string) error {
			columns, err := p.compare(ctx, b, c.(streamCluster))
			r.columns = append(r.columns, columns...)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", b.describe().Name, err)
		}
	}
	if p.large == 0 {
		return nil
	}
	return withCluster(ctx, p.build, disk{ID: fastDisk}, func(c cluster, _ string) (err error) {
		r.largeStream, err = p.measureLarge(ctx, c.(triageMQNodes))
		return err
	})
}

// progress prints a progress line.
func progress(format string, arguments ...any) { fmt.Fprintf(os.Stderr, format+"\n", arguments...) }
