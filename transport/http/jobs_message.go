package http

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves the messages that the records of finished jobs have kept.

// keptMessage returns the message of the record that the path names.
func (h *jobHandlers) keptMessage(r *request) (end jobs.Event, c store.Content, err error) {
	id, err := parseRecordID(r.pathArgs["record"])
	if err != nil {
		return end, c, invalidParam("record", r.pathArgs["record"], err)
	}
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	end, c, err = h.broker.JobFinder().Message(ctx, r.principal(r.vhost()), id)
	missing := &apiError{status: nethttp.StatusNotFound, code: "not_found"}
	switch {
	case errors.Is(err, jobs.ErrNoRecord):
		missing.reason = err.Error()
	case err != nil:
		return end, c, unavailable("cannot read the job records: " + err.Error())
	case end.Flags.Has(job.HasMessage):
		return end, c, nil
	case end.Flags.Has(job.MessageTooLarge):
		missing.reason = "the job's message was too large to keep"
	case end.Outcome == job.Duplicate:
		missing.reason = "the message of a duplicate is never kept"
	case end.To != "":
		missing.reason = fmt.Sprintf("the job's message went to queue '%s', so its record does not have it", end.To)
	default:
		missing.reason = "the job's message was not kept; to keep those of later jobs, use triagemq job keep --bodies"
	}
	return end, c, missing
}

// getKeptMessage responds with the message of a finished job.
func (h *jobHandlers) getKeptMessage(r *request) (response, error) {
	end, c, err := h.keptMessage(r)
	if err != nil {
		return response{}, err
	}
	body := newPayload(c.Body, len(c.Body), false)
	return r.respondMessage(append(object{
		{"queue", end.Queue}, {"exchange", string(c.Exchange)}, {"routing_key", string(c.RoutingKey)},
		{"properties", propertiesJSON(c.Properties, 0)},
		{"payload_bytes", len(c.Body)}, {"payload", body}, {"payload_encoding", body.encoding()},
	}, keptJobFields(&end, r.server.cfg.TraceURL)...))
}

// runAgain publishes the message of a finished job to its queue, and to no other. It is an ordinary
// publish through the default exchange, with the same permissions and limits.
func (h *jobHandlers) runAgain(r *request) (response, error) {
	end, c, err := h.keptMessage(r)
	if err != nil {
		return response{}, err
	}
	if reason := r.writeDenied(""); reason != "" {
		return response{}, notAuthorized(reason)
	}
	if !end.CanRunAgain() {
		return response{}, badRequest("the job was dropped in a delayed exchange, so it has no queue to return to; publish it again")
	}
	message, err := r.publishAgain(&end, &c)
	if err != nil {
		return response{}, err
	}
	if _, err := h.broker.AdmitPublishes(r.vhost(), 1); err != nil {
		return response{}, err
	}
	routed, err := r.publishAndConfirm(message)
	var refusal *broker.Refusal
	switch {
	case errors.As(err, &refusal) && refusal.Text == textRejected:
		return response{}, badRequest(fmt.Sprintf("queue '%s' refused the job, because it or the job's key is full", end.Queue))
	case err != nil:
		return response{}, err
	case !routed:
		reason := fmt.Sprintf("the job's queue '%s' no longer exists", end.Queue)
		return response{}, &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: reason}
	}
	return ok(objectOf(schema.RunAgainResult{Queue: end.Queue}))
}

// publishAgain returns the command that runs a job again. The job keeps its IDs, so that one search
// shows both runs, but starts without its history.
func (r *request) publishAgain(end *jobs.Event, c *store.Content) (*command.Publish, error) {
	p, err := content.DecodeProperties(c.Properties)
	if err != nil {
		return nil, badRequest("the job cannot be run again, because its message has too many headers")
	}
	p.Headers = fsm.FilterHeaders(content.PathRunAgain, p.Headers, r.hasPlainHeaders(r.vhost()))
	if r.isForeignUserID(&p) {
		p.Has &^= content.HasUserID
	}
	key := end.Queue
	if r.canKeepRoutingKey(end, string(c.RoutingKey)) {
		key = string(c.RoutingKey)
		p.Has |= content.HasHeaders
		p.Headers = p.Headers.With("BCC", content.Array{end.Queue})
	}
	properties, err := encodePropertiesOfAnyUser(&p, len(c.Body))
	return &command.Publish{
		RoutingKey: []byte(key), Mandatory: true, Confirm: 1, Priority: p.Priority, Properties: properties, Body: c.Body,
	}, err
}

// canKeepRoutingKey reports whether a job can reach its queue through BCC, with its own routing
// key. Workers choose their handlers by that key, and queues may take the job's key from it. A
// queue of that name would get a copy, however, and Celery would publish its retries to that key.
func (r *request) canKeepRoutingKey(end *jobs.Event, key string) (can bool) {
	r.view(func(s *fsm.State) { can = s.QueueSerial(r.vhost(), key) == 0 })
	return can && key != end.Queue && end.TaskID == ""
}
