package pipe

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/webhook"
)

// canceledJob is a job that a test cancels at a point of its choice.
type canceledJob struct {
	ctx    context.Context
	cancel func()
}

func newCanceledJob(t *testing.T) canceledJob {
	ctx, cancel := context.WithCancelCause(t.Context())
	return canceledJob{ctx, func() { cancel(client.ErrJobCanceled) }}
}

// wantEffect lets c handle the job, and checks what c tells the user.
func (j canceledJob) wantEffect(t *testing.T, running context.Context, c *Consumer, effect string) {
	t.Helper()
	var stderr strings.Builder
	c.Stderr, c.stop = &stderr, func() {}
	d := new(client.Delivery)
	d.ID, d.Body = "a", []byte("job")
	if err := c.handle(j.ctx, running, d); err != client.ErrJobCanceled {
		t.Errorf("the handler returned %v, want the cancellation", err)
	}
	if want := "Job a was canceled. " + effect + "\n"; stderr.String() != want {
		t.Errorf("stderr = %q, want %q", stderr.String(), want)
	}
}

// cancelingWriter cancels a job during each write, which then returns err.
type cancelingWriter struct {
	job canceledJob
	err error
}

func (w cancelingWriter) Write(b []byte) (int, error) {
	w.job.cancel()
	return len(b), w.err
}

func TestJobCanceledDuringAWrite(t *testing.T) {
	for effect, err := range map[string]error{
		"It had already been written to the output.": nil,
		"Writing it to the output had failed.":       syscall.ENOSPC,
	} {
		job := newCanceledJob(t)
		job.wantEffect(t, t.Context(), &Consumer{Stdout: cancelingWriter{job, err}}, effect)
	}
}

func TestJobCanceledBeforeItsStart(t *testing.T) {
	job := newCanceledJob(t)
	job.cancel()
	var stdout strings.Builder
	for _, c := range []*Consumer{{Stdout: &stdout}, {Stdout: &stdout, Command: "cat"}, {Post: &webhook.Config{}}} {
		job.wantEffect(t, t.Context(), c, "It had not been started.")
	}
	if err := (&Consumer{Stdout: &stdout, Command: "cat"}).execute(job.ctx, &client.Delivery{}, []byte("job")); err != errNotStarted {
		t.Errorf("a command that was canceled just before its start returned %v", err)
	}
	if stdout.Len() > 0 {
		t.Errorf("the output is %q, want none", stdout.String())
	}
}

// cancelingContext cancels a job as soon as something waits for the context.
type cancelingContext struct {
	context.Context
	job canceledJob
}

func (c cancelingContext) Done() <-chan struct{} {
	c.job.cancel()
	return c.Context.Done()
}

// The worker pauses after the status 503, and only that pause waits for the worker's own context.
func TestJobCanceledAfterItsRequestHasFailed(t *testing.T) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer endpoint.Close()
	address, err := url.Parse(endpoint.URL)
	if err != nil {
		t.Fatal(err)
	}
	c := &Consumer{Post: &webhook.Config{URL: address, Timeout: time.Hour, Concurrency: 1}}
	c.sender = webhook.NewSender(*c.Post)
	defer c.sender.Close()
	job := newCanceledJob(t)
	job.wantEffect(t, cancelingContext{t.Context(), job}, c, "It had already failed.")
}

func TestJobCanceledAfterItsSuccess(t *testing.T) {
	for _, c := range []*Consumer{{Command: "true"}, {Post: &webhook.Config{}}} {
		if got, want := c.cancellationEffect(nil), "It had already finished."; got != want {
			t.Errorf("the effect is %q, want %q", got, want)
		}
	}
}
