package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// scheduleWorkload consumes the messages of several schedules, and records the status that the
// nodes report for them. It deletes the schedules when it stops consuming.
type scheduleWorkload struct {
	*messageWorkload
	periodsMillis map[string]int64 // by schedule name

	mu     sync.Mutex // guards the fields below
	runIDs map[scheduledRun]uint64
	latest map[string]history.ScheduleStatus // by schedule name
}

type scheduledRun struct {
	schedule  string
	dueMillis int64
}

const (
	// statusEvery is how often each node is asked for the status of the schedules. With several
	// nodes, that is often enough to see most runs.
	statusEvery = 700 * time.Millisecond
	// requestTimeout limits a request, because a paused node does not respond.
	requestTimeout = 5 * time.Second
)

func newSchedule(env Env) Workload {
	w := &scheduleWorkload{periodsMillis: map[string]int64{}, runIDs: map[scheduledRun]uint64{}, latest: map[string]history.ScheduleStatus{}}
	w.messageWorkload = &messageWorkload{
		Env:           env,
		kind:          history.KindSchedule,
		queues:        []queue{{env.Name, amqp.Table{"x-delivery-limit": int64(-1)}}},
		subscriptions: []subscription{{queue: env.Name}},
		identifyRun:   w.identify,
	}
	for i, period := range []int64{1000, 1000, 1000, 2000, 3000} {
		w.periodsMillis[fmt.Sprint(env.Name, ".", i+1)] = period
	}
	return w
}

// Describe implements Workload.
func (w *scheduleWorkload) Describe() history.Workload {
	d := w.messageWorkload.Describe()
	d.PeriodsMillis = w.periodsMillis
	return d
}

// Prepare implements Workload. It first deletes the schedules of any earlier run, whose counters
// and messages would not match the history.
func (w *scheduleWorkload) Prepare(ctx context.Context) error {
	if err := w.deleteSchedules(ctx); err != nil {
		return err
	}
	if err := w.messageWorkload.Prepare(ctx); err != nil {
		return err
	}
	return w.forEachSchedule(ctx, func(ctx context.Context, api managementClient, name string) error {
		body := fmt.Sprintf(`{"cron": "@every %ds", "exchange": "", "routing_key": %q, "payload": "run"}`, w.periodsMillis[name]/1000, w.queues[0].name)
		return api.send(ctx, http.MethodPut, api.schedulePath(name), body, nil)
	})
}

func (w *scheduleWorkload) deleteSchedules(ctx context.Context) error {
	return w.forEachSchedule(ctx, func(ctx context.Context, api managementClient, name string) error {
		if err := api.send(ctx, http.MethodDelete, api.schedulePath(name), "", nil); !isNotFound(err) {
			return err
		}
		return nil
	})
}

func (m managementClient) schedulePath(name string) string {
	return "schedules/" + m.vhost + "/" + url.PathEscape(name)
}

// forEachSchedule calls do for each schedule, and retries on the next node until ctx ends.
func (w *scheduleWorkload) forEachSchedule(ctx context.Context, do func(context.Context, managementClient, string) error) error {
	failures := 0
	for name := range w.periodsMillis {
		err := harness.Poll(ctx, func() error {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			api, err := newManagementClient(w.Nodes[failures%len(w.Nodes)])
			if err == nil {
				err = do(ctx, api, name)
			}
			if err != nil {
				failures++
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("schedule %s: %w", name, err)
		}
	}
	return nil
}

// Publish implements Workload. Only the broker publishes.
func (w *scheduleWorkload) Publish(ctx context.Context) { <-ctx.Done() }

// Consume implements Workload.
func (w *scheduleWorkload) Consume(ctx context.Context) {
	var watchers sync.WaitGroup
	for _, n := range w.Nodes {
		watchers.Go(func() { w.watch(ctx, n) })
	}
	w.messageWorkload.Consume(ctx)
	watchers.Wait()
	// An interrupted run must not leave schedules that keep publishing on a user's cluster.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), responseGrace)
	defer cancel()
	_ = w.deleteSchedules(ctx) // If this fails, the next run deletes them.
}

// identify gives all deliveries of one run the same ID.
func (w *scheduleWorkload) identify(d *amqp.Delivery, v *history.Value) {
	v.Key, _ = d.Headers["x-schedule"].(string)
	v.DueMillis, _ = d.Headers["x-schedule-due"].(int64)
	run := scheduledRun{v.Key, v.DueMillis}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.runIDs[run] == 0 {
		w.runIDs[run] = w.ids.Add(1)
	}
	v.ID = w.runIDs[run]
}

// watch records the status of the schedules on one node until ctx ends.
func (w *scheduleWorkload) watch(ctx context.Context, n Node) {
	api, err := newManagementClient(n)
	if err != nil {
		return // Without a status, the checker's verdict is unknown.
	}
	observer := w.Recorder.Process(w.Name, n.Name)
	for {
		w.recordStatus(ctx, api, observer)
		select {
		case <-ctx.Done():
			return
		case <-time.After(statusEvery/2 + rand.N(statusEvery)):
		}
	}
}

func (w *scheduleWorkload) recordStatus(ctx context.Context, api managementClient, observer *history.Process) {
	var schedules []struct {
		Name         string
		Runs, Missed int64
		Paused       bool
		LastRun      *struct{ Due, At time.Time } `json:"last_run"`
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := api.call(ctx, http.MethodGet, "schedules/"+api.vhost, nil, &schedules); err != nil {
		return // The node has a fault.
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range schedules {
		if w.periodsMillis[s.Name] == 0 {
			continue
		}
		status := history.ScheduleStatus{Runs: s.Runs, Missed: s.Missed, Paused: s.Paused}
		if s.LastRun != nil {
			status.LastDueMillis, status.LastAtMillis = s.LastRun.Due.UnixMilli(), s.LastRun.At.UnixMilli()
		}
		observer.Saw("schedule", history.Value{Key: s.Name, Schedule: &status})
		if latest := w.latest[s.Name]; !latest.Paused && status.Runs >= latest.Runs {
			w.latest[s.Name] = status
		}
	}
}

// Drain implements Workload. It waits until each schedule has run again, which shows that it has
// survived the faults. It then pauses the schedules, so that their counters are final.
func (w *scheduleWorkload) Drain(ctx context.Context) error {
	w.mu.Lock()
	before := maps.Clone(w.latest)
	w.mu.Unlock()
	if err := w.awaitStatus(ctx, "has not run again", func(name string) bool { return w.latest[name].Runs > before[name].Runs }); err != nil {
		return err
	}
	err := w.forEachSchedule(ctx, func(ctx context.Context, api managementClient, name string) error {
		return api.send(ctx, http.MethodPost, api.schedulePath(name)+"/actions", `{"action": "pause"}`, nil)
	})
	if err == nil {
		err = w.awaitStatus(ctx, "is not paused", func(name string) bool { return w.latest[name].Paused })
	}
	if err != nil {
		return err
	}
	return w.messageWorkload.Drain(ctx)
}

// awaitStatus waits until ok is true for every schedule. It calls ok with mu held.
func (w *scheduleWorkload) awaitStatus(ctx context.Context, problem string, ok func(name string) bool) error {
	return harness.Poll(ctx, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		for name := range w.periodsMillis {
			if !ok(name) {
				return errors.New("schedule " + name + " " + problem)
			}
		}
		return nil
	})
}
