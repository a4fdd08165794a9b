// Godriver connects the Go client to the scenarios of package library, which defines its protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/library"
)

type driver struct {
	connect func() (*client.Client, error)

	outputMu sync.Mutex // guards output
	output   *json.Encoder

	releases sync.Map // a chan struct{} for the ID of each job that has waited
}

func main() {
	p := &driver{output: json.NewEncoder(os.Stdout)}
	p.connect = sync.OnceValues(func() (*client.Client, error) {
		endpoints := strings.Split(os.Getenv("TRIAGEMQ_AMQP"), ",")
		return client.Open(context.Background(), client.Config{Endpoints: endpoints})
	})
	input := json.NewDecoder(os.Stdin)
	for {
		var r library.Request
		err := input.Decode(&r)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		go p.serve(r)
	}
}

func (p *driver) serve(r library.Request) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMillis)*time.Millisecond)
	defer cancel()
	switch r.Op {
	case "enqueue":
		id, err := p.enqueue(ctx, r)
		p.write(library.Event{Event: "reply", Ref: r.Ref, ID: id, Outcome: outcomeOf(err), Error: textOf(err)})
	case "cancel":
		err := p.cancel(ctx, r)
		p.write(library.Event{Event: "reply", Ref: r.Ref, Outcome: outcomeOf(err), Error: textOf(err)})
	case "wait":
		status, err := p.waitForJob(ctx, r)
		p.write(library.Event{Event: "reply", Ref: r.Ref, State: status.State, Result: status.Result, Outcome: outcomeOf(err), Error: textOf(err)})
	case "work":
		p.write(library.Event{Event: "stopped", Ref: r.Ref, Error: textOf(p.work(r))})
	case "release":
		released, _ := p.releases.LoadAndDelete(r.ID)
		close(released.(chan struct{}))
	default:
		log.Fatalf("unknown op %q", r.Op)
	}
}

func (p *driver) enqueue(ctx context.Context, r library.Request) (id string, err error) {
	c, err := p.connect()
	if err != nil {
		return "", err
	}
	args := map[string]any{}
	for name, value := range r.Args {
		args[name] = value
	}
	if r.NaN {
		args["value"] = math.NaN()
	}
	job := client.Job[map[string]any]{Name: r.Type, Queue: r.Queue}
	return job.EnqueueWith(ctx, c, args, optionsOf(r.Options))
}

func optionsOf(o library.Options) client.JobOptions {
	millis := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	runAt, _ := time.Parse(time.RFC3339, o.RunAt) // An empty text gives the zero time.
	headers := client.Headers{}
	for name, value := range o.Headers {
		headers[name] = value
	}
	return client.JobOptions{
		ID: o.ID, Priority: o.Priority, RunIn: millis(o.RunInMillis), RunAt: runAt, Expiry: millis(o.ExpiryMillis), Headers: headers,
		IdempotencyKey: o.IdempotencyKey, UniqueKey: o.UniqueKey,
		DebounceID: o.DebounceID, DebounceFor: millis(o.DebounceForMillis), DebounceMax: millis(o.DebounceMaxMillis),
		Batch: o.Batch, AfterBatch: o.AfterBatch, BatchTimeout: millis(o.BatchTimeoutMillis),
	}
}

func (p *driver) cancel(ctx context.Context, r library.Request) error {
	c, err := p.connect()
	if err != nil {
		return err
	}
	return c.CancelJob(ctx, r.Queue, r.ID)
}

func (p *driver) waitForJob(ctx context.Context, r library.Request) (client.JobStatus, error) {
	c, err := p.connect()
	if err != nil {
		return client.JobStatus{}, err
	}
	return c.WaitForJob(ctx, r.Queue, r.ID)
}

func (p *driver) work(r library.Request) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := p.connect()
	if err != nil {
		return err
	}
	known := p.handlers(r.Queue)
	var handlers []client.JobHandler
	for _, name := range r.Types {
		handlers = append(handlers, known[name])
	}
	return c.Work(ctx, client.ConsumerConfig{}, handlers...)
}

func (p *driver) write(e library.Event) {
	p.outputMu.Lock()
	defer p.outputMu.Unlock()
	if err := p.output.Encode(e); err != nil {
		log.Fatal(err)
	}
}

func outcomeOf(err error) library.Outcome {
	switch {
	case err == nil:
		return library.Confirmed
	case errors.Is(err, client.ErrRefused):
		return library.Refused
	case errors.Is(err, client.ErrUnknownOutcome):
		return library.Unknown
	}
	return library.NotSent
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
