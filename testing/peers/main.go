// Command peers measures TriageMQ beside RabbitMQ and NATS JetStream: three nodes of each on this machine, in turns, each with all workloads, again and again.
//
// RabbitMQ comes from conda-forge, or from Debian's packages where there is no micromamba; NATS is built from its module. Nodes and clients share the processors, and
// other work disturbs: ratios within one round are what counts, and the table has the median of them.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "peers:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("peers", flag.ContinueOnError)
	binary := fs.String("binary", "../../bin/triagemq", "the triagemq `binary`")
	rounds := fs.Int("rounds", 3, "how `often` each broker has its turn")
	duration := fs.Duration("duration", 10*time.Second, "how long to measure each workload, after 3 s of warm-up")
	brokers := fs.String("brokers", "", "only those whose name this `expression` finds")
	loads := fs.String("workloads", "", "only those whose name this `expression` finds")
	backlog := fs.Int("backlog", 0, "instead of the workloads: fill a queue with so `many` messages, restart all nodes, and drain it")
	doc := fs.String("update", "", "write table and plot into this `page`, where its markers are")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *rounds < 1 || *duration < time.Second {
		return errors.New("want one round of a second at least")
	}
	if *backlog < 0 {
		return errors.New("want a backlog of one message at least")
	}
	wanted, err1 := regexp.Compile(*brokers)
	does, err2 := regexp.Compile(*loads)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	r := results{duration: *duration, load: loadAverage()}
	for _, b := range []broker{triageMQ{*binary}, &rabbitMQ{}, &natsJetStream{fsync: true}, &natsJetStream{}} {
		if err := b.install(ctx); err != nil {
			return fmt.Errorf("%T: %w", b, err)
		}
		if wanted.MatchString(b.name()) {
			r.brokers = append(r.brokers, b)
		}
	}
	for _, w := range workloads {
		if does.MatchString(w.name) {
			r.workloads = append(r.workloads, w)
		}
	}
	if *backlog > 0 {
		r.workloads = []workload{backlogOf(*backlog)}
	}
	if len(r.brokers) == 0 || len(r.workloads) == 0 {
		return errors.New("no broker or no workload has such a name")
	}
	for range *rounds {
		if err := r.round(ctx); err != nil {
			return err
		}
	}
	fmt.Print("\n", r.table())
	if *doc == "" {
		return nil
	}
	return r.update(*doc)
}
