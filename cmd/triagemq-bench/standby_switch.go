package main

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	switchCount = 4
	switchQueue = queue + "-switch"
	// switchMargin is how long the clients run before and after each switch.
	switchMargin = time.Second
)

// standbySwitches switches between the sites without a drain time, and measures the longest time
// for which a publisher and a consumer of the Go client make no progress.
func standbySwitches(ctx context.Context, s *sites, _ options) error {
	if err := harness.Declare(s.Nodes[0], switchQueue, nil); err != nil {
		return err
	}
	fmt.Printf("\nPlanned switches between two sites of three nodes, with a round trip of %v and no drain time\n\n",
		standbyRoundTrip)
	fmt.Println("| Switch to | Until all votes had moved | Publisher's pause | Consumer's pause | Messages |")
	fmt.Println("|---|---:|---:|---:|---:|")
	active := harness.East
	for range switchCount {
		if err := s.awaitSites(ctx, active); err != nil {
			return err
		}
		active = harness.OtherSite(active)
		if err := measureSwitch(ctx, s, active); err != nil {
			return fmt.Errorf("switching to %s: %w", active, err)
		}
	}
	return nil
}

func measureSwitch(ctx context.Context, s *sites, to string) error {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	run, fail := context.WithCancelCause(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer fail(nil)
	start := func(f func(context.Context, []string) error) {
		clients.Go(func() {
			if err := bench.UnlessDone(run, f(run, bench.Nodes(s.Nodes).URLs())); err != nil {
				fail(err)
			}
		})
	}
	traffic := switchTraffic{prefix: fmt.Sprint(time.Now().UnixNano(), "-"), delivered: map[string]bool{}}
	start(traffic.consume)
	start(traffic.publish)
	if err := bench.Pass(run, switchMargin); err != nil {
		return err
	}

	began := time.Now()
	if err := s.Site(harness.OtherSite(to))[0].BeginSwitch(run, to, 0, standbyPatience); err != nil {
		return err
	}
	if err := s.AwaitSites(run, to); err != nil {
		return err
	}
	took := time.Since(began)
	if err := bench.Pass(run, switchMargin); err != nil {
		return err
	}
	confirmed, err := traffic.awaitProgress(run)
	if err != nil {
		return err
	}
	traffic.mu.Lock()
	defer traffic.mu.Unlock()
	fmt.Printf("| %s | %.1f s | %d ms | %d ms | %d |\n",
		to, took.Seconds(), traffic.confirms.longest.Milliseconds(), traffic.deliveries.longest.Milliseconds(), confirmed)
	return nil
}

// switchTraffic is a publisher that sends one message at a time, and a consumer. Both know the
// nodes of both sites.
type switchTraffic struct {
	prefix string // of the bodies, which end in the message's number

	mu                   sync.Mutex // guards the fields below
	confirmed            int        // messages are numbered from 0
	delivered            map[string]bool
	confirms, deliveries pauseMeter
}

// pauseMeter measures the longest time between two events.
type pauseMeter struct {
	last    time.Time
	longest time.Duration
}

func (p *pauseMeter) record() {
	now := time.Now()
	if !p.last.IsZero() {
		p.longest = max(p.longest, now.Sub(p.last))
	}
	p.last = now
}

func openQuietly(ctx context.Context, urls []string) (*client.Client, error) {
	return client.Open(ctx, client.Config{Endpoints: urls, Logger: slog.New(slog.DiscardHandler)})
}

func (t *switchTraffic) body(number int) string { return t.prefix + strconv.Itoa(number) }

func (t *switchTraffic) publish(ctx context.Context, urls []string) error {
	c, err := openQuietly(ctx, urls)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	for number := 0; ; number++ {
		if err := c.Publish(ctx, client.Message{Key: switchQueue, Body: []byte(t.body(number))}); err != nil {
			return err
		}
		t.mu.Lock()
		t.confirmed++
		t.confirms.record()
		t.mu.Unlock()
		<-tick.C
	}
}

func (t *switchTraffic) consume(ctx context.Context, urls []string) error {
	c, err := openQuietly(ctx, urls)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	consumer, err := c.Consumer(client.ConsumerConfig{Queue: switchQueue, Concurrency: 1, Prefetch: 64})
	if err != nil {
		return err
	}
	return consumer.Run(ctx, func(_ context.Context, d *client.Delivery) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.delivered[string(d.Body)] = true
		t.deliveries.record()
		return nil
	})
}

// awaitProgress waits until one more message has been confirmed, and until it and all earlier ones
// have been delivered. No pause is then still in progress. It returns the number of those messages.
func (t *switchTraffic) awaitProgress(ctx context.Context) (confirmed int, err error) {
	t.mu.Lock()
	goal := t.confirmed + 1
	t.mu.Unlock()
	return goal, harness.Poll(ctx, func() error {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.confirmed < goal {
			return fmt.Errorf("message %d was not confirmed", t.confirmed)
		}
		for number := range goal {
			if !t.delivered[t.body(number)] {
				return fmt.Errorf("message %d was confirmed but not delivered", number)
			}
		}
		return nil
	})
}
