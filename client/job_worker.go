package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// JobHandler runs the jobs of one type. Create it with [Job.Handle] or [Job.HandleResult], and pass
// it to [Client.Work].
type JobHandler struct {
	name, queue string
	handle      Handler // nil if the program has passed no function
}

// Handle returns a handler that calls run with the arguments of each job. The error has the same
// effect as that of a [Handler]. A job whose arguments cannot be decoded is dead-lettered at once.
func (j Job[A]) Handle(run func(ctx context.Context, d *Delivery, args A) error) JobHandler {
	h := JobHandler{name: j.Name, queue: j.Queue}
	if run == nil {
		return h
	}
	h.handle = func(ctx context.Context, d *Delivery) error {
		var args A
		if err := decodeArguments(d.Body, &args); err != nil {
			return Reject(fmt.Errorf("cannot decode the arguments of job %q: %w", j.Name, err))
		}
		return run(ctx, d, args)
	}
	return h
}

// HandleResult is like [Job.Handle] for a function that returns a result. A result other than nil
// is encoded as JSON and passed to [Delivery.SetResult]. If it cannot be encoded, the job is
// dead-lettered, because a retry would repeat the work and fail in the same way.
func (j Job[A]) HandleResult(run func(ctx context.Context, d *Delivery, args A) (any, error)) JobHandler {
	if run == nil {
		return j.Handle(nil)
	}
	return j.Handle(func(ctx context.Context, d *Delivery, args A) error {
		result, err := run(ctx, d, args)
		if err != nil || result == nil {
			return err
		}
		text, err := json.Marshal(result)
		if err != nil {
			return Reject(fmt.Errorf("job %q has run, but its result cannot be encoded: %w", j.Name, err))
		}
		d.SetResult(string(text))
		return nil
	})
}

// Work runs jobs until ctx is done. It then waits for running handlers and returns nil.
//
// Work starts one [Consumer] for each queue that the handlers name, so conf applies to each queue
// separately. Leave its fields Queue, Subscribe and Limit empty. Like [Client.Handle], Work creates
// missing queues, and returns early only with a [*Refusal] or [ErrClosed].
//
// A job whose name has no handler waits for a deployment that has one. It is snoozed for about a
// day, and then uses up its attempts like any other job that fails.
func (c *Client) Work(ctx context.Context, conf ConsumerConfig, handlers ...JobHandler) error {
	if conf.Queue != "" || len(conf.Subscribe) > 0 || conf.Limit != 0 {
		return errors.New("client: Work takes its queues from the handlers, and cannot use ConsumerConfig.Queue, Subscribe or Limit")
	}
	dispatchers, err := newDispatchers(c.conf.Logger, handlers)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var workers sync.WaitGroup
	errs := make(chan error, len(dispatchers))
	for queue, d := range dispatchers {
		queueConf := conf
		queueConf.Queue = queue
		workers.Go(func() {
			if err := c.workOn(ctx, queueConf, d.dispatch); err != nil {
				errs <- err
				stop()
			}
		})
	}
	workers.Wait()
	close(errs)
	return <-errs
}

// workOn runs a consumer, and creates its queue whenever that is missing.
func (c *Client) workOn(ctx context.Context, conf ConsumerConfig, handle Handler) error {
	consumer, err := c.Consumer(conf)
	if err != nil {
		return err
	}
	return consumer.runCreatingQueue(ctx, handle, c.declareMissingQueue)
}

// dispatcher passes the jobs of one queue to their handlers.
type dispatcher struct {
	log    *slog.Logger
	byName map[string]Handler
}

// newDispatchers returns a dispatcher for each queue.
func newDispatchers(log *slog.Logger, handlers []JobHandler) (map[string]dispatcher, error) {
	if len(handlers) == 0 {
		return nil, errors.New("client: Work needs at least one handler")
	}
	byQueue := map[string]dispatcher{}
	for _, h := range handlers {
		if err := checkJobNames(h.name, h.queue); err != nil {
			return nil, err
		}
		if h.handle == nil {
			return nil, fmt.Errorf("client: the handler of job %q is nil", h.name)
		}
		d, exists := byQueue[h.queue]
		if !exists {
			d = dispatcher{log: log, byName: map[string]Handler{}}
			byQueue[h.queue] = d
		}
		if d.byName[h.name] != nil {
			return nil, fmt.Errorf("client: job %q in queue %q has two handlers", h.name, h.queue)
		}
		d.byName[h.name] = h.handle
	}
	return byQueue, nil
}

// unknownJobBackoff gives the pauses of a job that has no handler. They add up to about a day over
// unknownJobSnoozesMax deliveries.
var unknownJobBackoff = Backoff{Min: time.Second, Max: 5 * time.Minute}

const unknownJobSnoozesMax = 400

func (p dispatcher) dispatch(ctx context.Context, d *Delivery) error {
	if handle := p.byName[d.Type]; handle != nil {
		return handle(ctx, d)
	}
	if d.Type == "" {
		return Reject(errors.New("the message is not a job, because it has no type"))
	}
	unknown := fmt.Errorf("no handler for job %q", d.Type)
	if d.Failures >= unknownJobSnoozesMax {
		return unknown
	}
	pause := unknownJobBackoff.delay(d.Failures + 1)
	p.log.Warn("client: no handler for a job, snoozing it", "queue", d.Queue, "id", d.ID, "type", d.Type, "pause", pause.Truncate(time.Millisecond))
	return &dispositionError{cause: unknown, snooze: true, pause: pause}
}
