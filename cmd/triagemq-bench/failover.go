package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	settleTime   = time.Second             // undisturbed load before the leader is stopped
	observeTime  = 1500 * time.Millisecond // the measured period after the leader is stopped
	roundTimeout = 60 * time.Second
	drainTimeout = 60 * time.Second
)

// failover repeatedly stops the leader under a fixed load, first with SIGKILL and then with
// SIGTERM, and prints how long clients had to wait. Each node is the home node of one publisher and
// one consumer. The clients of the stopped leader move to another node, and return when it has
// restarted.
//
// A gap is the longest time that any message of the period took. It is measured from the time for
// which the message was scheduled, so it includes the time for which its publisher was blocked.
func failover(ctx context.Context, c *harness.Cluster, o options) error {
	run, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := newFailoverLoad(c, o)
	defer f.wait()
	defer cancel(nil)
	f.start(run)
	for home := range c.Nodes {
		if err := harness.Poll(run, func() error { return f.reconnectToHome(home) }); err != nil {
			return err
		}
	}
	duplicated := 0
	for _, method := range []stopMethod{{"kill -9", o.kills, kill}, {"SIGTERM", o.terms, terminate}} {
		var all []failoverRound
		for k := range method.rounds {
			r, err := f.round(run, method.stop)
			if err != nil {
				return fmt.Errorf("%s, round %d: %w", method.name, k+1, err)
			}
			all, duplicated = append(all, r), duplicated+r.duplicates
			if o.verbose {
				fmt.Printf("%s %d: %s: publish gap %v, delivery gap %v, reconnecting %v, SDK %v\n", method.name, k+1, r.victim, round(r.publish), round(r.deliver), round(r.reconnect), round(r.sdk))
			}
		}
		method.report(o, all)
	}
	return f.verify(run, duplicated)
}

// stopMethod is a way to stop the leader, with the number of rounds to measure.
type stopMethod struct {
	name   string
	rounds int
	stop   func(context.Context, *harness.Node) error
}

func kill(_ context.Context, n *harness.Node) error {
	n.Kill()
	return nil
}

func terminate(ctx context.Context, n *harness.Node) error { return n.Terminate(ctx) }

// failoverRound holds the measurements of one failover.
type failoverRound struct {
	victim     string
	publish    time.Duration // the confirm gap of clients on surviving nodes
	deliver    time.Duration // the delivery gap between clients on surviving nodes
	reconnect  time.Duration // the confirm gap of the stopped node's publisher
	sdk        time.Duration // the same for a Go SDK client, which reconnects by itself
	exitTime   time.Duration // the time until the leader's process exited
	duplicates int           // messages that were delivered to two live connections
}

// round stops the leader once, measures the gaps, and waits until the node and its clients are
// back.
func (f *failoverLoad) round(ctx context.Context, stop func(context.Context, *harness.Node) error) (r failoverRound, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	leader, err := f.cluster.AwaitLeader(ctx)
	if err != nil {
		return r, err
	}
	if err := bench.Pass(ctx, settleTime); err != nil {
		return r, err
	}
	home := slices.Index(f.cluster.Nodes, leader)
	r.victim = leader.Name
	f.victim.Store(int32(home))
	defer f.victim.Store(-1)
	probe, err := startProbe(ctx, leader)
	if err != nil {
		return r, err
	}
	begin := bench.Now()
	err = stop(ctx, leader)
	r.exitTime = bench.Now() - begin
	err = cmp.Or(err, bench.Pass(ctx, observeTime))
	longest, failed := probe.close(ctx)
	if r.sdk = longest; err != nil || failed != nil {
		return r, cmp.Or(err, failed)
	}
	until := begin + observeTime
	if err := harness.Poll(ctx, func() error { return f.ledger.checkComplete(begin-settleTime, until, home) }); err != nil {
		return r, err
	}
	r.duplicates = f.ledger.duplicates()
	r.publish, r.deliver, r.reconnect = f.ledger.gaps(begin-settleTime/10, until, home)
	if err := leader.Start(); err != nil {
		return r, err
	}
	if err := f.cluster.AwaitReady(ctx); err != nil {
		return r, err
	}
	return r, harness.Poll(ctx, func() error { return f.reconnectToHome(home) })
}

func (m stopMethod) report(o options, all []failoverRound) {
	if len(all) == 0 {
		return
	}
	fmt.Printf("%s of the leader, %d rounds at %d messages per second\n", m.name, len(all), o.rate)
	column := func(name string, of func(failoverRound) time.Duration) {
		var values []time.Duration
		for _, r := range all {
			values = append(values, round(of(r)))
		}
		d := bench.Sorted(values)
		fmt.Printf("  %-48s min %v, median %v, p90 %v, p99 %v, max %v\n",
			name, d.Min(), d.Percentile(50), d.Percentile(90), d.Percentile(99), d.Max())
	}
	column("publish gap, clients on surviving nodes", func(r failoverRound) time.Duration { return r.publish })
	column("delivery gap, clients on surviving nodes", func(r failoverRound) time.Duration { return r.deliver })
	column("publish gap, amqp091-go on the stopped node", func(r failoverRound) time.Duration { return r.reconnect })
	column("publish gap, Go SDK on the stopped node", func(r failoverRound) time.Duration { return r.sdk })
	column("time until the process exited", func(r failoverRound) time.Duration { return r.exitTime })
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

// verify stops publishing and waits for the last deliveries. It returns an error if a message was
// lost or duplicated, or if a client of a surviving node was disconnected.
func (f *failoverLoad) verify(ctx context.Context, duplicated int) error {
	f.stopPublishing()
	drain, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	drained := harness.Poll(drain, func() error {
		if missing := f.ledger.missing(); missing > 0 {
			return fmt.Errorf("%d confirmed messages were not delivered", missing)
		}
		return nil
	})
	sent, confirmed, unknown := f.ledger.counts()
	lost, duplicated := f.ledger.missing(), duplicated+f.ledger.duplicates()
	fmt.Printf("%d published, %d confirmed, %d unknown (connection lost); lost %d, duplicated %d, disconnected on surviving nodes %d\n",
		sent, confirmed, unknown, lost, duplicated, len(f.ledger.disconnects()))
	var violations []string
	if lost+duplicated > 0 || len(f.ledger.disconnects()) > 0 {
		violations = append(violations, "a failover guarantee was violated")
		violations = append(violations, f.ledger.disconnects()...)
	}
	if len(violations) > 0 {
		return errors.Join(errors.New(strings.Join(violations, "; ")), drained)
	}
	return nil
}
