package client_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

func TestWaitForJobAsksAgainAfterALostConnection(t *testing.T) {
	b := clienttest.Start(t)
	p, worker := newProxy(t, b), connect(t, b)
	manage(t, b, http.MethodPut, "job-records/%2F", `{"keep_millis":86400000}`)
	c := open(t, client.Config{Endpoints: []string{p.URL()}, DialTimeout: testTimeout})
	declare(t, worker, client.Topology{Queues: []client.Queue{{Name: "q"}}})
	publish(t, worker, client.Message{Key: "q", ID: "export-1", Type: "export"})
	want := client.JobStatus{ID: "export-1", Queue: "q", Type: "export", State: "ready", Records: true}
	if got, err := c.JobStatus(t.Context(), "q", "export-1"); got != want || err != nil {
		t.Fatalf("status = %+v, %v, want %+v", got, err, want)
	}

	p.Stall()
	ended := make(chan client.JobStatus, 1)
	go func() {
		status, err := c.WaitForJob(t.Context(), "q", "export-1")
		if err != nil {
			t.Error(err)
		}
		ended <- status
	}()
	eventually(t, "the request is on its way", func() bool { return p.Holds("export-1") })
	p.Cut()
	p.Resume()
	consume(t, worker, client.ConsumerConfig{Queue: "q"}, func(_ context.Context, d *client.Delivery) error {
		d.SetResult("17 pages")
		return nil
	})
	want.State, want.Finished, want.Attempt, want.Result = "succeeded", true, 1, "17 pages"
	if got := receive(t, "the job's end", ended); got != want {
		t.Errorf("status = %+v, want %+v", got, want)
	}

	_, err := c.JobStatus(t.Context(), "q", "export-2")
	expectError(t, err, client.ErrJobNotFound, client.ErrRefused)
	_, err = c.WaitForJob(t.Context(), "typo", "export-1")
	if refusal, _ := errors.AsType[*client.Refusal](err); refusal == nil || refusal.Code != 404 || errors.Is(err, client.ErrJobNotFound) {
		t.Errorf("error = %v, want a refusal because the queue is missing", err)
	}
}

func TestWaitForJobWithoutRecords(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	manage(t, b, http.MethodPut, "job-records/%2F", `{"keep_millis":0}`)
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q"}}})
	publish(t, c, client.Message{Key: "q", ID: "a"})
	status, err := c.WaitForJob(t.Context(), "q", "a")
	expectError(t, err, client.ErrNoJobRecords)
	if status.State != "ready" {
		t.Errorf("status = %+v, want a ready job", status)
	}
}
