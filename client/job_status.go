package client

import (
	"context"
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

func (c *Client) askStatus(ctx context.Context, queue, id string, wait time.Duration) (status JobStatus, err error) {
	if queue == "" || id == "" {
		return status, errors.New("client: the status of a job needs a queue and a job ID")
	}
	if err := checkNames(queue, id); err != nil {
		return status, err
	}
	if deadline, limited := ctx.Deadline(); limited && wait > 0 {
		wait = min(wait, max(time.Until(deadline), 0)+time.Second)
	}
	headers := content.Table{{Name: headerJobID, Value: id}, {Name: headerJobWait, Value: wait.Milliseconds()}}
	q := question{exchange: statusExchange, subject: "the status of a job", queue: queue, headers: headers, wait: wait}
	if err := c.ask(ctx, &q, &status); err != nil {
		return JobStatus{}, fmt.Errorf("client: reading job %q: %w", id, err)
	}
	return status, nil
}
