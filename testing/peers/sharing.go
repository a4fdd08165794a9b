package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	busyName = "busy" // of the queue or topic that takes the full load
	// jobsPerSecond is the default rate of the quiet job queue.
	jobsPerSecond = 1000
	// crowdedPublishers is the number of publishers that share a node while their rates are
	// compared with that of a publisher that has a node to itself.
	crowdedPublishers = 5
)

// sharingPlan says what the command "peers sharing" measures, and collects the figures.
type sharingPlan struct {
	builds           []triageMQ
	rounds, rate     int
	isApart          bool // the full load leaves out the node of the job queue's publisher
	warmUp, duration time.Duration

	rows []figureRows // one for each build
}

func parseSharingPlan(args []string) (*sharingPlan, error) {
	p := &sharingPlan{}
	fs := flag.NewFlagSet("peers sharing", flag.ContinueOnError)
	binary := fs.String("binary", "../../bin/triagemq", "`path` of the triagemq binary")
	addVariantFlag(fs, &p.builds)
	fs.IntVar(&p.rounds, "rounds", 3, "`number` of rounds; the job queue's publisher uses another node in each")
	fs.IntVar(&p.rate, "rate", jobsPerSecond, "messages per second of the job queue")
	fs.BoolVar(&p.isApart, "apart", false, "keep the full load away from the node of the job queue's publisher")
	fs.DurationVar(&p.warmUp, "warmup", 500*time.Millisecond, "how long publishers run before they are measured")
	fs.DurationVar(&p.duration, "duration", 2*time.Second, "how long publishers are measured")
	if err := fs.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case fs.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case min(p.rounds, p.rate) < 1 || p.duration < time.Second || p.warmUp < 0:
		return nil, errors.New("-rounds and -rate must be at least 1, -duration 1s and -warmup 0")
	}
	if len(p.builds) == 0 {
		p.builds = []triageMQ{{label: "TriageMQ", binary: *binary}}
	}
	p.rows = make([]figureRows, len(p.builds))
	return p, nil
}

// runSharing measures how publishers share the log: what a full load does to a quiet job queue, and
// whether busy publishers on different nodes get equal rates.
func runSharing(ctx context.Context, args []string) error {
	p, err := parseSharingPlan(args)
	if err != nil {
		return err
	}
	defer p.report(currentConditions()) // A run that fails still shows its earlier results.
	for round := range p.rounds {
		for i, build := range p.builds {
			build.kafka = true
			err := withCluster(ctx, build, disk{ID: fastDisk}, func(c cluster, _ string) error {
				r := sharingRound{p, c.(triageMQNodes), round, &p.rows[i]}
				return errors.Join(r.measureJobs(ctx), r.measureShares(ctx))
			})
			if err != nil {
				return fmt.Errorf("%s: %w", build.label, err)
			}
		}
	}
	return nil
}

func (p *sharingPlan) report(c conditions) {
	fmt.Printf("\n%s Messages are 1 KiB. Ranges cover %d rounds.\n\n| Metric |", c, p.rounds)
	for _, build := range p.builds {
		fmt.Printf(" %s |", build.label)
	}
	fmt.Printf("\n|---|%s\n", strings.Repeat("---:|", len(p.builds)))
	for _, title := range p.rows[0].titles {
		fmt.Printf("| %s |", title)
		for _, rows := range p.rows {
			fmt.Printf(" %s |", rows.summary(title))
		}
		fmt.Println()
	}
}

// sharingRound is one round of a sharingPlan on one build.
type sharingRound struct {
	*sharingPlan
	cluster triageMQNodes
	number  int
	figures *figureRows
}

// rotated returns a list with one element for each node, so that it starts at another role in each
// round. The first round starts at the leader.
func (r sharingRound) rotated(list []string, leader int) []string {
	first := (leader + r.number) % len(list)
	return slices.Concat(list[first:], list[:first])
}

// measureJobs measures a steady job queue in a virtual host of its own, first alone and then beside
// each full load.
func (r sharingRound) measureJobs(ctx context.Context) error {
	const name = "jobs" // of the virtual host and of its queue
	urls, err := declareInNewVHost(ctx, r.cluster, name)
	if err != nil {
		return err
	}
	leader, err := r.cluster.declareStream(ctx, busyName)
	if err != nil {
		return err
	}
	steady := func(title string) (median float64, err error) {
		w := workload{publishers: 1, window: 256, consumers: 1, prefetch: 256, rate: r.rate}
		crowd := w.crowd(r.cluster.client(), r.rotated(urls, leader), name)
		f, err := w.run(ctx, r.cluster, crowd, r.warmUp, r.duration)
		if err != nil {
			return 0, err
		}
		r.figures.add(title+", confirm latency, p50 (ms)", f[confirm50.key])
		r.figures.add(title+", confirm latency, p99 (ms)", f[confirm99.key])
		return f[confirm50.key], nil
	}
	syscall.Sync()
	alone, err := steady("Job queue alone")
	if err != nil {
		return err
	}
	beside := func(load, command string, addresses []string) error {
		if r.isApart {
			addresses = r.rotated(addresses, leader)[1:]
		}
		stop, err := startLoad(ctx, "0", command, strings.Join(addresses, ","))
		if err != nil {
			return err
		}
		median, err := steady("Beside a " + load + " at full load")
		perSecond, loadErr := stop()
		if err := errors.Join(err, loadErr, r.cluster.remove(ctx, busyName)); err != nil {
			return err
		}
		r.figures.add("That p50 divided by the p50 alone, for the "+load, median/alone)
		r.figures.add("Messages per second of that "+load, perSecond)
		return nil
	}
	if err := beside("topic", topicLoadCommand, r.cluster.KafkaAddrs()); err != nil {
		return err
	}
	if _, err := r.cluster.declare(ctx, busyName); err != nil {
		return err
	}
	return beside("queue", queueLoadCommand, r.cluster.urls())
}

// measureShares compares a publisher that has a node to itself with publishers that share another
// node. All of them send as fast as they can.
func (r sharingRound) measureShares(ctx context.Context) error {
	leader, err := r.cluster.declareStream(ctx, busyName)
	if err != nil {
		return err
	}
	urls := r.rotated(r.cluster.urls(), leader)
	single, crowded := fullLoad(bench.Lean{}, urls[:1], busyName), fullLoad(bench.Lean{}, urls[1:2], busyName)
	single.Publishers, crowded.Publishers = 1, crowdedPublishers
	var singleMeter, crowdedMeter bench.Meter
	run, stop := bench.Start(ctx, &singleMeter, single)
	defer stop()
	run, stopCrowded := bench.Start(run, &crowdedMeter, crowded)
	defer stopCrowded()
	if err := bench.Pass(run, r.warmUp); err != nil {
		return err
	}
	singleMeter.Reset()
	period, err := crowdedMeter.MeasureFor(run, r.duration)
	if err != nil {
		return err
	}
	confirmed, _ := singleMeter.Counts()
	ratio := float64(confirmed) * crowdedPublishers / float64(period.Confirmed)
	r.figures.add("Rate of a busy publisher alone on its node, divided by that of one of five on another", ratio)
	r.figures.add("Messages per second of these six publishers", period.PerSecond(confirmed+period.Confirmed))
	return nil
}

// declareInNewVHost creates a virtual host and a queue of one name, and returns the URLs of the
// nodes for that virtual host.
func declareInNewVHost(ctx context.Context, c triageMQNodes, name string) (urls []string, err error) {
	first := c.Nodes[0]
	everything := map[string]string{"configure": ".*", "write": ".*", "read": ".*"}
	err = errors.Join(
		first.Send(ctx, http.MethodPut, "/api/vhosts/"+name, struct{}{}),
		first.Send(ctx, http.MethodPut, "/api/permissions/"+name+"/guest", everything),
		first.Send(ctx, http.MethodPut, "/api/queues/"+name+"/"+name, map[string]bool{"durable": true}),
	)
	for _, n := range c.Nodes {
		urls = append(urls, (&harness.Node{AMQP: n.AMQP, Login: n.Login, VirtualHost: name}).URL())
	}
	return urls, err
}
