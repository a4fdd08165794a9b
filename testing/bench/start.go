package bench

import (
	"context"
	"sync"
	"time"
)

// Client is an adapter for a client library. Both methods run until ctx ends and then return nil.
// If they stop for any other reason, they return an error.
type Client interface {
	// Publish sends persistent messages to a queue, and records their confirms in m.
	Publish(ctx context.Context, url, queue string, l Load, m *Meter) error
	// Consume receives messages from a queue, acknowledges each one separately, and records them in
	// m.
	Consume(ctx context.Context, url, queue string, prefetch int, m *Meter) error
}

// KeyHeader is the header that [Load.Keys] adds to messages.
const KeyHeader = "tenant"

// Load describes the work of one publisher.
type Load struct {
	Window    int              // the maximum number of unconfirmed messages
	BodyBytes int              // at least 8, for the timestamp
	Pace      <-chan time.Time // one message per tick; nil means no rate limit

	// Keys is the number of values of the header KeyHeader, of which each message gets a random
	// one. If it is 0, messages have no headers. Only [Lean] supports it.
	Keys int

	// Jobs gives each message a message ID and the type JobType, unless it is nil. It cannot be
	// combined with Keys, and [SQS] does not support it.
	Jobs *JobIDs

	// Untyped leaves out the type of Jobs.
	Untyped bool

	// Batch makes each message a member of the batch with this name, unless it is empty. It needs
	// Jobs.
	Batch string

	// Scheduled means that each tick of Pace is the time at which its message was due. Clients that
	// use Messages then measure latency from that time, so that waiting for the window counts too.
	Scheduled bool
}

// Turn waits for the next tick of Pace. It returns false once ctx has ended or Pace is closed.
func (l Load) Turn(ctx context.Context) bool {
	if l.Pace == nil {
		return ctx.Err() == nil
	}
	select {
	case _, ok := <-l.Pace:
		return ok
	case <-ctx.Done():
		return false
	}
}

// Turns returns a channel for [Load.Pace] that delivers perSecond ticks per second until ctx ends.
func Turns(ctx context.Context, perSecond int) <-chan time.Time {
	pace := make(chan time.Time, perSecond)
	go func() {
		defer close(pace)
		began, sent := time.Now(), 0
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			now := <-tick.C
			for due := int(now.Sub(began).Seconds() * float64(perSecond)); sent < due; sent++ {
				select {
				case pace <- now:
				case <-ctx.Done():
				}
			}
		}
	}()
	return pace
}

// Crowd describes a set of concurrent publishers and consumers.
type Crowd struct {
	Client Client
	// URLs lists the nodes over which the clients are spread. Publisher k and consumer k connect to
	// different nodes.
	URLs                  []string
	Queues                []string
	Publishers, Consumers int
	Prefetch              int  // per consumer
	Load                  Load // per publisher

	// Rate is the number of messages per second of all publishers together. If it is not 0, Start
	// replaces Load.Pace with [Turns].
	Rate int
}

// Start starts the clients of c. The stop function stops them and waits for them. If a client
// fails, the returned context ends with that error as its cause.
func Start(ctx context.Context, m *Meter, c Crowd) (run context.Context, stop func()) {
	run, cancel := context.WithCancelCause(ctx)
	if c.Rate > 0 {
		c.Load.Pace = Turns(run, c.Rate)
	}
	var all sync.WaitGroup
	start := func(f func() error) {
		all.Go(func() {
			if err := f(); err != nil {
				cancel(err)
			}
		})
	}
	for k := range c.Consumers {
		start(func() error {
			return c.Client.Consume(run, c.URLs[(k+1)%len(c.URLs)], c.Queues[k%len(c.Queues)], c.Prefetch, m)
		})
	}
	for k := range c.Publishers {
		start(func() error {
			return c.Client.Publish(run, c.URLs[k%len(c.URLs)], c.Queues[k%len(c.Queues)], c.Load, m)
		})
	}
	return run, func() { cancel(nil); all.Wait() }
}

// WarmUp is how long clients run before the measurement starts.
const WarmUp = 3 * time.Second

// StartWarm is like Start, but returns after the warm-up and resets the meter. If it returns an
// error, the clients have stopped.
func StartWarm(ctx context.Context, m *Meter, c Crowd) (run context.Context, stop func(), err error) {
	run, stop = Start(ctx, m, c)
	if err := Pass(run, WarmUp); err != nil {
		stop()
		return nil, nil, err
	}
	m.Reset()
	return run, stop, nil
}

// Pass sleeps for d. If run ends first, Pass returns its cause.
func Pass(run context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-run.Done():
		return context.Cause(run)
	}
}
