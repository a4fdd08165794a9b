package client_test

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

type numberArgs struct {
	N float64 `json:"n"`
}

// work runs Client.Work in the background until it is stopped or the test ends.
func work(t *testing.T, c *client.Client, conf client.ConsumerConfig, handlers ...client.JobHandler) *backgroundConsumer {
	ctx, cancel := context.WithCancel(context.Background())
	x := &backgroundConsumer{stop: cancel, ended: make(chan error, 1)}
	var run sync.WaitGroup
	run.Go(func() { x.ended <- c.Work(ctx, conf, handlers...) })
	t.Cleanup(func() {
		cancel()
		run.Wait()
	})
	return x
}

func enqueue[A any](t *testing.T, c *client.Client, job client.Job[A], args A) string {
	t.Helper()
	id, err := job.Enqueue(t.Context(), c, args)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func expectErrorText(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one that contains %q", err, want)
	}
}

func doNothing(context.Context, *client.Delivery, numberArgs) error { return nil }

func TestWorkDispatchesByNameAndQueue(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	manage(t, b, http.MethodPut, "job-records/%2F", `{"keep_millis":86400000}`)
	// The declaration of a missing queue would conflict with this one.
	declare(t, connect(t, b), client.Topology{Queues: []client.Queue{{Name: "existing", DeliveryLimit: 3}}})
	var handlers []client.JobHandler
	want := map[string]string{}
	for _, job := range []client.Job[numberArgs]{{Name: "a", Queue: "missing"}, {Name: "b", Queue: "missing"}, {Name: "a", Queue: "existing"}} {
		want[enqueue(t, c, job, numberArgs{7})] = `["` + job.Name + `","` + job.Queue + `",7]`
		handlers = append(handlers, job.HandleResult(func(_ context.Context, _ *client.Delivery, args numberArgs) (any, error) {
			return []any{job.Name, job.Queue, args.N}, nil
		}))
	}
	silent := client.Job[numberArgs]{Name: "silent", Queue: "missing"}
	want[enqueue(t, c, silent, numberArgs{})] = ""
	handlers = append(handlers, silent.HandleResult(func(context.Context, *client.Delivery, numberArgs) (any, error) { return nil, nil }))
	worker := work(t, c, client.ConsumerConfig{}, handlers...)
	for id, result := range want {
		if got := awaitFinished(t, b, id).Result; got != result {
			t.Errorf("job %s has the result %q, want %q", id, got, result)
		}
	}
	worker.finish(t)
}

func TestJobsThatCannotSucceedAreRejected(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	job := client.Job[numberArgs]{Name: "divide", Queue: "numbers"}
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: job.Queue}}})
	work(t, c, client.ConsumerConfig{}, job.HandleResult(func(context.Context, *client.Delivery, numberArgs) (any, error) {
		return math.NaN(), nil
	}))
	for _, test := range []struct{ name, body, reason string }{
		{"", `{}`, "has no type"},
		{job.Name, `null`, "must be a JSON object"},
		{job.Name, `{"n":"seven"}`, `cannot decode the arguments of job "divide"`},
		{job.Name, ` {"added":1}`, "its result cannot be encoded"},
	} {
		publish(t, c, client.Message{Key: job.Queue, Type: test.name, Body: []byte(test.body)})
		awaitDeadLetter(t, c)
		if got := clienttest.Next(t, c, "triagemq.dead").FailureReason(); !strings.Contains(got, test.reason) {
			t.Errorf("the job %q %s failed with %q, want %q", test.name, test.body, got, test.reason)
		}
	}
}

func awaitDeadLetter(t *testing.T, c *client.Client) {
	t.Helper()
	eventually(t, "a dead letter", func() bool {
		state, err := c.QueueState(t.Context(), "triagemq.dead")
		return err == nil && state.Ready > 0
	})
}

func TestInvalidJobsAreNotSent(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	job, long := client.Job[numberArgs]{Name: "a", Queue: "q"}, strings.Repeat("k", 256)
	for want, options := range map[string]client.JobOptions{
		"DebounceID requires DebounceFor":  {DebounceID: "d"},
		"DebounceFor requires DebounceID":  {DebounceFor: time.Second},
		"DebounceMax requires DebounceFor": {DebounceMax: time.Second},
		"must not be negative":             {DebounceID: "d", DebounceFor: -1},
		"DebounceMax must not be negative": {DebounceID: "d", DebounceFor: 1, DebounceMax: -1},
		"only one of UniqueKey":            {DebounceID: "d", DebounceFor: time.Second, UniqueKey: "u"},
		"UniqueKey must be at most 255":    {UniqueKey: long},
		"IdempotencyKey and UniqueKey":     {IdempotencyKey: long},
	} {
		id, err := job.EnqueueWith(t.Context(), c, numberArgs{}, options)
		expectErrorText(t, err, want)
		if id != "" {
			t.Errorf("a job that was not sent has the ID %q", id)
		}
	}
	_, err := job.Enqueue(t.Context(), c, numberArgs{1 << 53})
	expectErrorText(t, err, "too large")
	_, err = client.Job[numberArgs]{Name: "a"}.Enqueue(t.Context(), c, numberArgs{})
	expectErrorText(t, err, "Name and Queue are required")
	_, err = client.Job[numberArgs]{Name: "a", Queue: "amq.reserved"}.Enqueue(t.Context(), c, numberArgs{})
	expectErrorText(t, err, "ACCESS_REFUSED")
	_, err = c.QueueState(t.Context(), job.Queue)
	expectErrorText(t, err, "NOT_FOUND")
}

func TestWorkRefusesMistakes(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	job := client.Job[numberArgs]{Name: "a", Queue: "q"}
	valid := job.Handle(doNothing)
	for want, handlers := range map[string][]client.JobHandler{
		"at least one handler":        nil,
		"two handlers":                {valid, valid},
		"is nil":                      {job.HandleResult(nil)},
		"Name and Queue are required": {client.Job[numberArgs]{Queue: "q"}.Handle(doNothing)},
		// The refusal of one queue also stops the consumer of the other.
		"ACCESS_REFUSED": {valid, client.Job[numberArgs]{Name: "a", Queue: "amq.reserved"}.Handle(doNothing)},
	} {
		expectErrorText(t, c.Work(t.Context(), client.ConsumerConfig{}, handlers...), want)
	}
	for _, conf := range []client.ConsumerConfig{{Queue: "q"}, {Limit: 1}, {Subscribe: []client.Binding{{From: "amq.topic"}}}} {
		expectErrorText(t, c.Work(t.Context(), conf, valid), "takes its queues from the handlers")
	}
	expectErrorText(t, c.Work(t.Context(), client.ConsumerConfig{Concurrency: -1}, valid), "Concurrency must be positive")
}

func TestEnqueueRestoresADeclaredQueue(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	job := client.Job[numberArgs]{Name: "a", Queue: "short"}
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: job.Queue, DeliveryLimit: 3}}})
	enqueue(t, c, job, numberArgs{}) // A new connection would declare the queue by itself.
	deleteQueue(t, b, job.Queue)
	enqueue(t, c, job, numberArgs{})
	declare(t, connect(t, b), client.Topology{Queues: []client.Queue{{Name: job.Queue, DeliveryLimit: 3}}})
}

func TestJobKeysNeedTheCapability(t *testing.T) {
	b := clienttest.Start(t)
	older := newProxy(t, b)
	older.Mask("triagemq.job_keys")
	c := open(t, client.Config{Endpoints: []string{older.URL()}})
	job := client.Job[numberArgs]{Name: "a", Queue: "q"}
	for _, options := range []client.JobOptions{{IdempotencyKey: "k"}, {UniqueKey: "k"}, {DebounceID: "k", DebounceFor: 1}} {
		_, err := job.EnqueueWith(t.Context(), c, numberArgs{}, options)
		expectError(t, err, client.ErrRefused)
		expectErrorText(t, err, "need TriageMQ 0.7.0")
	}
	turnOffJobHeaders(t, b)
	_, err := job.EnqueueWith(t.Context(), connect(t, b), numberArgs{}, client.JobOptions{UniqueKey: "k"})
	expectErrorText(t, err, "job-headers=false")
}

func TestUniqueJobEnqueuesItsSuccessor(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	_, next := holdJobs(t, c, client.ConsumerConfig{Queue: "q", Transactional: true})
	job := next()
	for _, id := range []string{"first", "second"} {
		expectError(t, job.Publish(t.Context(), client.Message{Key: "q", ID: id, UniqueKey: "poll"}), nil)
		job.outcome <- nil
		if job = next(); job.ID != id {
			t.Fatalf("the next job is %q, want %q", job.ID, id)
		}
	}
}

// The broker would report a returned job as lost.
func TestFirstJobIsNotReturned(t *testing.T) {
	publishes := 0
	count := func(context.Context, *client.Message) func(error) {
		publishes++
		return nil
	}
	conf := client.Config{Endpoints: []string{clienttest.Start(t).URL}}
	conf.OnPublish = append(conf.OnPublish, count)
	c := open(t, conf)
	enqueue(t, c, client.Job[numberArgs]{Name: "a", Queue: "new"}, numberArgs{})
	if publishes != 1 {
		t.Errorf("the job was published %d times, want 1", publishes)
	}
	got, err := c.JobQueue(t.Context(), "new")
	if want := (client.JobQueue{PriorityMax: 255, DeliveryLimit: 20, Records: true}); err != nil || got != want {
		t.Errorf("JobQueue returned %+v and %v, want %+v", got, err, want)
	}
	if _, err := c.JobQueue(t.Context(), "missing"); !errors.Is(err, client.ErrRefused) {
		t.Errorf("JobQueue returned %v for a missing queue, want a refusal", err)
	}
}
