package workload

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// sdkPublisher publishes with TriageMQ's Go client, which connects to any available node and
// retries publishes after a lost connection. One goroutine publishes, and another waits for the
// outcomes.
type sdkPublisher struct {
	*messageWorkload
	number int // Value.Producer
	rand   *rand.Rand
	pacer  pacer

	// idle holds the history processes without an open publish. Its capacity is window, the maximum
	// number of unconfirmed publishes.
	idle chan *history.Process
	sent chan pendingSend // in publish order
}

type pendingSend struct {
	process *history.Process
	id      uint64
	receipt *client.Receipt
}

func newSDKPublisher(w *messageWorkload, number int) *sdkPublisher {
	r := &sdkPublisher{messageWorkload: w, number: number, rand: w.random(number), pacer: w.newPacer(), idle: make(chan *history.Process, window), sent: make(chan pendingSend, window)}
	for range w.window() {
		r.idle <- w.Recorder.Process(w.Name, "")
	}
	return r
}

func (r *sdkPublisher) run(ctx context.Context) {
	c, err := r.open(ctx)
	if err != nil {
		return // No node responded before ctx ended.
	}
	var outcomes sync.WaitGroup
	outcomes.Go(r.awaitOutcomes)
	ticker := time.NewTicker(r.pacer.tickInterval())
	defer ticker.Stop()
	for ctx.Err() == nil {
		<-ticker.C
		r.publishDue(c)
	}
	closeClient(c, responseGrace)
	close(r.sent)
	outcomes.Wait()
}

func (r *sdkPublisher) publishDue(c *client.Client) {
	for range r.pacer.due(time.Now()) {
		select {
		case p := <-r.idle:
			m := r.compose(r.number, r.rand)
			p.Invoke("publish", m.value)
			// Send does not block, because the client has room for window unconfirmed publishes.
			receipt, err := c.Send(context.Background(), m.Message)
			if err != nil {
				r.complete(p, m.value.ID, err)
				return
			}
			r.sent <- pendingSend{p, m.value.ID, receipt}
		default:
			return
		}
	}
}

// awaitOutcomes records the outcome of each publish in order. Closing the client resolves the last
// of them.
func (r *sdkPublisher) awaitOutcomes() {
	for s := range r.sent {
		r.complete(s.process, s.id, s.receipt.Wait(context.Background()))
	}
}

func (r *sdkPublisher) complete(p *history.Process, id uint64, err error) {
	switch {
	case err == nil:
		p.End(history.OK, nil)
	case errors.Is(err, client.ErrRefused):
		p.End(history.Fail, err)
	default:
		p.End(history.Info, err)
	}
	if err != nil {
		r.undelivered.remove(id)
	}
	r.idle <- p
}

// open connects TriageMQ's Go client to any available node.
func (e *Env) open(ctx context.Context) (*client.Client, error) {
	// Lost connections are expected, so they are not logged.
	conf := client.Config{Name: e.Name, Logger: slog.New(slog.DiscardHandler)}
	for _, n := range e.Nodes {
		conf.Endpoints = append(conf.Endpoints, n.URL)
	}
	return client.Open(ctx, conf)
}

// closeClient closes a client, and waits up to timeout for its outstanding responses.
func closeClient(c *client.Client, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_ = c.Close(ctx) // On an error, the unanswered publishes fail individually.
}
