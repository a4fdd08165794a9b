package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/library"
)

type (
	echoArgs struct {
		Value any `json:"value"`
	}
	failArgs struct {
		Message string `json:"message"`
	}
	stepsArgs struct {
		Items int `json:"items"`
	}
)

func (p *driver) handlers(queue string) map[string]client.JobHandler {
	return map[string]client.JobHandler{
		"echo":  client.Job[echoArgs]{Name: "echo", Queue: queue}.HandleResult(p.echo),
		"fail":  client.Job[failArgs]{Name: "fail", Queue: queue}.Handle(p.fail),
		"hold":  client.Job[struct{}]{Name: "hold", Queue: queue}.Handle(p.hold),
		"steps": client.Job[stepsArgs]{Name: "steps", Queue: queue}.Handle(p.steps),
	}
}

func (p *driver) echo(_ context.Context, d *client.Delivery, args echoArgs) (any, error) {
	p.started(d)
	return args.Value, nil
}

func (p *driver) fail(_ context.Context, d *client.Delivery, args failArgs) error {
	p.started(d)
	panic(args.Message)
}

func (p *driver) hold(ctx context.Context, d *client.Delivery, _ struct{}) error {
	p.started(d)
	err := p.wait(ctx, d, "hold")
	if errors.Is(err, client.ErrJobCanceled) {
		p.write(library.Event{Event: "canceled", ID: d.ID})
	}
	return err
}

func (p *driver) steps(ctx context.Context, d *client.Delivery, args stepsArgs) error {
	p.started(d)
	if err := d.Step(ctx, "first", func() error { return p.wait(ctx, d, "first") }); err != nil {
		return err
	}
	err := client.StepWithCursor(ctx, d, "loop", func(from int, save func(int) error) error {
		for item := from; item < args.Items; item++ {
			if err := p.wait(ctx, d, fmt.Sprint("loop ", item)); err != nil {
				return err
			}
			if err := save(item + 1); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.Step(ctx, "last", func() error { return p.wait(ctx, d, "last") })
}

func (p *driver) started(d *client.Delivery) {
	p.write(library.Event{Event: "started", ID: d.ID, Attempt: d.Attempt})
}

// wait blocks until the job is released or its context ends.
func (p *driver) wait(ctx context.Context, d *client.Delivery, at string) error {
	released := make(chan struct{})
	p.releases.Store(d.ID, released)
	p.write(library.Event{Event: "waiting", ID: d.ID, At: at})
	select {
	case <-released:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
