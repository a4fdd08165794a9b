package http

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"time"

	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// jobWaitParam is how long a request waits for the end of its job.
var jobWaitParam = &param[time.Duration]{name: "wait", decode: func(text string) (time.Duration, error) {
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > jobs.StatusWaitMax {
		return 0, fmt.Errorf("must be a duration with a unit, such as 10s, and at most %.0fs", jobs.StatusWaitMax.Seconds())
	}
	return wait, nil
}}

// getStatus responds with the status of one job.
func (h *jobHandlers) getStatus(r *request) (response, error) {
	wait := jobWaitParam.get(r)
	if wait > 0 && !r.trusted { // It would hold one of the connections that operators need.
		return response{}, busy("this node has too many connections from applications; try again, or use another node")
	}
	ctx, cancel := context.WithCancel(r.ctx())
	defer cancel()
	defer context.AfterFunc(r.server.ctx, cancel)()
	status, err := h.broker.JobFinder().Status(ctx, r.principal(r.vhost()), jobQueueParam.get(r), jobIDParam.get(r), wait)
	if err != nil {
		return response{}, statusError(err)
	}
	return ok(objectOf(schema.JobStatus{
		ID: status.ID, Queue: status.Queue, Type: status.Type, State: string(status.State), Finished: status.Finished,
		Attempt: status.Attempt, Progress: status.Progress, Error: status.Error, StackTrace: status.StackTrace,
		ErrorCut: status.ErrorCut, Result: status.Result, ResultCut: status.ResultCut, Reason: status.Reason,
		WentTo: status.WentTo, ReplacedBy: status.ReplacedBy, Records: status.Records, Note: status.Note,
	}))
}

func statusError(err error) *apiError {
	failure, isKnown := errors.AsType[*jobs.StatusError](err)
	if !isKnown { // The context has ended.
		return busy("this node is stopping; use another node")
	}
	apiErr := &apiError{code: string(failure.Code), reason: failure.Text}
	switch failure.Code {
	case jobs.StatusInvalid:
		apiErr.status = nethttp.StatusBadRequest
	case jobs.StatusRefused:
		apiErr.status = nethttp.StatusForbidden
	case jobs.StatusNoQueue, jobs.StatusNoJob:
		apiErr.status = nethttp.StatusNotFound
	case jobs.StatusBusy:
		apiErr.status, apiErr.retryAfter = nethttp.StatusTooManyRequests, time.Second
	default:
		apiErr.status, apiErr.retryAfter = nethttp.StatusServiceUnavailable, time.Second
	}
	return apiErr
}
