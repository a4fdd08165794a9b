package client_test

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// heldJob is a job whose handler waits, so that the test can act in its place.
type heldJob struct {
	*client.Delivery
	outcome chan<- error
}

// holdJobs publishes a job whose ID is the queue's name, and starts a consumer for it. next
// returns the next attempt.
func holdJobs(t *testing.T, c *client.Client, conf client.ConsumerConfig) (_ *backgroundConsumer, next func() heldJob) {
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: conf.Queue}}})
	publish(t, c, client.Message{Key: conf.Queue, ID: conf.Queue})
	held := make(chan heldJob, 1)
	x := consume(t, c, conf, func(_ context.Context, d *client.Delivery) error {
		outcome := make(chan error, 1)
		held <- heldJob{d, outcome}
		select {
		case err := <-outcome:
			return err
		case <-t.Context().Done():
			return nil
		}
	})
	return x, func() heldJob { return receive(t, "an attempt", held) }
}

func TestCheckpointReachesLaterAttempts(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	for _, conf := range []client.ConsumerConfig{
		{Queue: "plain"}, {Queue: "tx", Transactional: true}, {Queue: "quiet", NoRenewal: true}, {Queue: "long", TimeoutFromProgress: true},
	} {
		_, next := holdJobs(t, c, conf)
		job := next()
		for _, value := range [][]byte{[]byte("page 3"), bytes.Repeat([]byte{0xff}, client.CheckpointBytesMax), nil} {
			expectError(t, job.SaveCheckpoint(t.Context(), value), nil)
			expectError(t, job.SaveCheckpoint(t.Context(), make([]byte, client.CheckpointBytesMax+1)), client.ErrCheckpointTooLarge)
			job.outcome <- client.RetryAfter(0, nil)
			ended := job
			job = next()
			if !bytes.Equal(job.Checkpoint(), value) || job.Headers["x-job-checkpoint"] != nil {
				t.Fatalf("%s: the checkpoint is %.20q with the headers %.20v, want %.20q", conf.Queue, job.Checkpoint(), job.Headers, value)
			}
			expectErrorText(t, ended.SaveCheckpoint(t.Context(), []byte("late")), "after the handler has returned")
		}
	}
}

func TestCheckpointFailures(t *testing.T) {
	b := clienttest.Start(t)
	c, value := connect(t, b), []byte("page 3")
	t.Run("canceled", func(t *testing.T) {
		_, next := holdJobs(t, c, client.ConsumerConfig{Queue: "canceled"})
		job := next()
		expectError(t, c.CancelJob(t.Context(), "canceled", job.ID), nil)
		expectError(t, job.SaveCheckpoint(t.Context(), value), client.ErrJobCanceled)
	})
	t.Run("refused", func(t *testing.T) {
		manage(t, b, http.MethodPut, "vhosts/small", `{}`)
		manage(t, b, http.MethodPut, "permissions/small/guest", `{"configure":".*","write":".*","read":".*"}`)
		small := open(t, client.Config{Endpoints: []string{b.URL}, VirtualHost: "small"})
		_, next := holdJobs(t, small, client.ConsumerConfig{Queue: "q"})
		job, large := next(), make([]byte, client.CheckpointBytesMax)
		manage(t, b, http.MethodPut, "vhost-limits/small/max-metadata-bytes", `{"value":0}`)
		err := job.SaveCheckpoint(t.Context(), large)
		for jobs := 1; err == nil && jobs < 1000; jobs++ { // This uses up the reserve for checkpoints.
			job.outcome <- client.Snooze(time.Hour)
			publish(t, small, client.Message{Key: "q"})
			job = next()
			err = job.SaveCheckpoint(t.Context(), large)
		}
		expectError(t, err, client.ErrQuotaExceeded)
		if job.Checkpoint() != nil {
			t.Errorf("the delivery has the refused checkpoint %.20q", job.Checkpoint())
		}
		manage(t, b, http.MethodDelete, "vhost-limits/small/max-metadata-bytes", "")
		expectError(t, job.SaveCheckpoint(t.Context(), value), nil)
	})
	t.Run("no answer", func(t *testing.T) {
		p := newProxy(t, b)
		_, next := holdJobs(t, open(t, client.Config{Endpoints: []string{p.URL()}}), client.ConsumerConfig{Queue: "lost"})
		job := next()
		p.Swallow("x-job-checkpoint")
		brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		expectError(t, job.SaveCheckpoint(brief, value), context.DeadlineExceeded)
		p.Cut()
		expectError(t, job.SaveCheckpoint(t.Context(), value), client.ErrTakenAway)
	})
	t.Run("shutdown", func(t *testing.T) {
		x, next := holdJobs(t, c, client.ConsumerConfig{Queue: "stopping"})
		job := next()
		x.stop()
		err := job.SaveCheckpoint(t.Context(), value)
		expectError(t, err, client.ErrShuttingDown)
		expectError(t, job.Step(t.Context(), "a", func() error { return client.Reject(nil) }), client.ErrShuttingDown)
		job.outcome <- err
		x.finish(t)
		if d := clienttest.Next(t, c, "stopping"); d.Attempt != 1 || !bytes.Equal(d.Checkpoint(), value) {
			t.Errorf("attempt %d has the checkpoint %q, want attempt 1 with %q", d.Attempt, d.Checkpoint(), value)
		}
	})
	t.Run("after a transactional publish", func(t *testing.T) {
		_, next := holdJobs(t, c, client.ConsumerConfig{Queue: "tx", Transactional: true})
		job := next()
		err := job.Step(t.Context(), "a", func() error { return job.Publish(t.Context(), client.Message{Key: "nowhere", Optional: true}) })
		expectErrorText(t, err, "after Delivery.Publish")
	})
	t.Run("older broker", func(t *testing.T) {
		older := newProxy(t, b)
		older.Mask("triagemq.checkpoints")
		_, next := holdJobs(t, open(t, client.Config{Endpoints: []string{older.URL()}}), client.ConsumerConfig{Queue: "older"})
		expectError(t, next().Step(t.Context(), "a", func() error { return client.Reject(nil) }), client.ErrRefused)
	})
}

func TestRejectedJobKeepsItsLongError(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	manage(t, b, http.MethodPut, "job-records/%2F", `{"keep_millis":86400000}`)
	_, next := holdJobs(t, c, client.ConsumerConfig{Queue: "q"})
	next().outcome <- client.Reject(errorWithStack{})
	awaitDeadLetter(t, c)
	status, err := c.JobStatus(t.Context(), "q", "q")
	if err != nil || status.Error != "out of paper" || status.StackTrace != (errorWithStack{}).StackTrace() {
		t.Errorf("JobStatus() has the error %q and a trace of %d bytes (%v), want the whole trace", status.Error, len(status.StackTrace), err)
	}
}

type errorWithStack struct{}

func (errorWithStack) Error() string      { return "out of paper" }
func (errorWithStack) StackTrace() string { return strings.Repeat("main.print\n", 1000) + "main.main" }

func TestCopyOfADebouncedJobIsAnOrdinaryOne(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q"}}})
	publish(t, c, client.Message{Key: "q", DebounceID: "d", DebounceFor: 1, DebounceMax: time.Hour, IdempotencyKey: "k"})
	d := clienttest.Next(t, c, "q")
	if len(d.Headers) > 0 || d.Message.IdempotencyKey != "" {
		t.Errorf("a copy would have the headers %v and the key %q", d.Headers, d.Message.IdempotencyKey)
	}
}
