package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
)

const (
	statusExchange = "triagemq.status" // also the capability, and the type of an answer
	headerJobWait  = "x-job-wait"

	// statusWaitMax is how long one request waits. The broker allows more, but a request keeps
	// waiting there after its caller has given up.
	statusWaitMax = 20 * time.Second
	// statusAnswerTimeout is the time beyond the wait after which an answer counts as lost.
	statusAnswerTimeout = 25 * time.Second
)

// ErrNoJobRecords means that the broker cannot say how a job ends, because its queue keeps no job
// records. The command "triagemq job keep" turns them on.
var ErrNoJobRecords = errors.New("the queue keeps no job records")

// JobStatus describes one job.
type JobStatus struct {
	ID    string `json:"id"`
	Queue string `json:"queue"`
	Type  string `json:"type"`
	// State is usually ready, scheduled, unacked (running), retrying, succeeded, failed, dead or
	// canceled. It is unknown if Records is false and the broker does not have the job.
	State string `json:"state"`
	// Finished is set if the job has ended, so that it will not run again by itself.
	Finished bool `json:"finished"`
	// Attempt is the number of the attempt that is running, or else of the last one, or 0.
	Attempt int `json:"attempt"`

	Progress   string `json:"progress"`
	Error      string `json:"error"`       // the first line of the last error
	StackTrace string `json:"stack_trace"` // its other lines
	ErrorCut   bool   `json:"error_cut"`   // the error was longer than 16 KiB
	Result     string `json:"result"`
	ResultCut  bool   `json:"result_cut"` // the result was longer than 16 KiB

	Reason     string `json:"reason"`      // why the job is dead, or was dropped
	WentTo     string `json:"went_to"`     // the queue to which it was moved or dead-lettered
	ReplacedBy string `json:"replaced_by"` // the ID of the debounced job that has replaced it

	Records bool   `json:"records"` // the queue keeps job records
	Note    string `json:"note"`    // says why something is not known
}

// JobStatus returns the state, the progress, the error and the result of the job that has a
// Message.ID in a queue. It needs read permission on the queue, and finds every job whose publish
// was confirmed before the call. If the connection is lost, it asks another node, until ctx is
// done.
//
// An error that wraps [ErrRefused] means that the broker has refused the request, or does not
// support it. It also wraps [ErrJobNotFound] if the queue has neither the job nor a record of it.
//
// JobStatus shares its connection with [Client.Request], so it waits while an alarm blocks one of
// those requests.
func (c *Client) JobStatus(ctx context.Context, queue, id string) (JobStatus, error) {
	return c.askStatus(ctx, queue, id, 0)
}

// WaitForJob is like [Client.JobStatus], but waits until the job has ended. A job that has failed
// is not an error, so check the State. If ctx is done first, the error wraps its cause. If the
// queue keeps no job records, WaitForJob returns the current status and [ErrNoJobRecords] at once.
func (c *Client) WaitForJob(ctx context.Context, queue, id string) (JobStatus, error) {
	for {
		status, err := c.askStatus(ctx, queue, id, statusWaitMax)
		switch {
		case err != nil || status.Finished:
			return status, err
		case !status.Records:
			return status, fmt.Errorf("client: waiting for job %q in queue %q: %w", id, queue, ErrNoJobRecords)
		}
	}
}

// askStatus repeats a request until it gets a status or a lasting refusal.
func (c *Client) askStatus(ctx context.Context, queue, id string, wait time.Duration) (JobStatus, error) {
	if queue == "" || id == "" {
		return JobStatus{}, errors.New("client: the status of a job needs a queue and a job ID")
	}
	if err := checkNames(queue, id); err != nil {
		return JobStatus{}, err
	}
	backoff := Backoff{Min: 20 * time.Millisecond, Max: time.Second}
	for failures := 1; ; failures++ {
		status, err := c.askStatusOnce(ctx, queue, id, wait)
		if err == nil {
			return status, nil
		}
		if errors.Is(err, ErrRefused) || errors.Is(err, ErrClosed) || ctx.Err() != nil {
			return status, fmt.Errorf("client: reading job %q: %w", id, err)
		}
		select {
		case <-time.After(backoff.delay(failures)):
		case <-ctx.Done():
			return status, fmt.Errorf("client: reading job %q: %w (the last error was: %v)", id, context.Cause(ctx), err)
		}
	}
}

func (c *Client) askStatusOnce(ctx context.Context, queue, id string, wait time.Duration) (JobStatus, error) {
	rc, err := c.replies.get(ctx, c)
	if err != nil {
		return JobStatus{}, err
	}
	if !rc.conn.Server.Has(statusExchange) {
		return JobStatus{}, &Refusal{Code: preconditionFailed, Reason: "the status of a job needs TriageMQ 0.7.0 or newer", kind: ErrRefused}
	}
	if deadline, limited := ctx.Deadline(); limited && wait > 0 {
		wait = min(wait, max(time.Until(deadline), 0)+time.Second)
	}
	p := content.Properties{
		Has: content.HasHeaders | content.HasReplyTo | content.HasCorrelationID, ReplyTo: directReplyTo, CorrelationID: rand.Text(),
		Headers: content.Table{{Name: headerJobID, Value: id}, {Name: headerJobWait, Value: wait.Milliseconds()}},
	}
	request := encodedMessage{outgoing{Exchange: statusExchange, Key: queue}, "", p.Append(nil)}
	answer, err := rc.sendRequest(p.CorrelationID, request)
	if err != nil {
		return JobStatus{}, err
	}
	defer rc.cancel(p.CorrelationID)
	select {
	case a := <-answer:
		if a.delivery == nil { // The channel has ended, perhaps because of a call of Request.
			return JobStatus{}, fmt.Errorf("no answer: %v", a.err)
		}
		return decodeStatus(a.delivery)
	case <-time.After(wait + statusAnswerTimeout):
		return JobStatus{}, errors.New("the broker has not answered")
	case <-ctx.Done():
		return JobStatus{}, context.Cause(ctx)
	}
}

// decodeStatus reads an answer. Its error wraps ErrRefused unless the request should be repeated.
func decodeStatus(d *Delivery) (status JobStatus, err error) {
	if d.Type == statusExchange {
		err = json.Unmarshal(d.Body, &status)
		return status, err
	}
	var refusal struct{ Error, Reason string }
	if err := json.Unmarshal(d.Body, &refusal); err != nil {
		return status, err
	}
	switch refusal.Error {
	case "unavailable", "too_many_requests":
		return status, errors.New(refusal.Reason)
	case "job_not_found":
		return status, &Refusal{Code: notFound, Reason: refusal.Reason, kind: ErrJobNotFound}
	case "queue_not_found":
		return status, newRefusal(notFound, refusal.Reason)
	case "not_authorised":
		return status, newRefusal(accessRefused, refusal.Reason)
	}
	return status, newRefusal(preconditionFailed, refusal.Reason)
}
