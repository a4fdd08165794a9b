package http

import (
	"strings"
	"testing"
)

// TestPostponedMessagesAreVisible rejects a message whose two copies a quota has no room for.
func TestPostponedMessagesAreVisible(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", `{"arguments":{"x-dead-letter-exchange":"amq.fanout"}}`, 201, ""}})
	s.fillQueue(t, "q", "unlucky")
	s.fillQueue(t, "audit", "earlier")
	s.fillQueue(t, "failed")
	s.runSteps(t, []step{
		{"POST", "bindings/%2F/e/amq.fanout/q/audit", `{}`, 201, ""},
		{"POST", "bindings/%2F/e/amq.fanout/q/failed", `{}`, 201, ""},
		{"PUT", "vhost-limits/%2F/max-messages", `{"value":1}`, 204, ""},
		{"POST", "queues/%2F/q/get", `{"count":1,"ackmode":"reject_requeue_false","encoding":"auto"}`, 200, "unlucky"},

		{"GET", "queues/%2F/q", "", 200, `"messages_postponed":1`},
		{"GET", "queues/%2F/q", "", 200, `"messages_retrying":0,"messages_scheduled":0`},
		{"GET", "vhost-usage/%2F", "", 200, `"messages_postponed":1`},
		{"GET", "queues/%2F/q/messages?state=postponed", "", 200, `"job_state":"postponed"`},
		{"GET", "queues/%2F/q/messages", "", 200, `"postponed_reason":"rejected"`},
		{"GET", "queues/%2F/q/messages?state=retrying", "", 200, `"messages":[]`},
		{"GET", "queues/%2F/q/messages?bound_for=q", "", 200, `"messages":[]`},
	})
	if page := s.call("GET", "queues/%2F/q/messages", "").Body.String(); strings.Contains(page, `"due"`) {
		t.Errorf("a postponed message has a due time: %s", page)
	}
	s.call("POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{}`, "refused", "string"))
	s.expectSeries(t, "/metrics/per-object", "triagemq_messages_postponed 1", "triagemq_quota_refusals_total 1",
		`triagemq_vhost_quota_refusals_total{vhost="/"} 1`, `triagemq_queue_messages_postponed{queue="q",vhost="/"} 1`)
}

func TestPostponedDueMessageIsNotScheduled(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "a")
	s.fillQueue(t, "b")
	s.fillQueue(t, "c")
	s.runSteps(t, []step{
		{"PUT", "exchanges/%2F/later", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`, 201, ""},
		{"POST", "bindings/%2F/e/later/q/a", `{}`, 201, ""},
		{"POST", "bindings/%2F/e/later/q/b", `{}`, 201, ""},
		{"POST", "bindings/%2F/e/later/q/c", `{}`, 201, ""},
		{"PUT", "vhost-limits/%2F/max-messages", `{"value":1}`, 204, ""},
		{"POST", "exchanges/%2F/later/publish", publishBody("", `{"headers":{"x-delay":1}}`, "due", "string"), 200, ""},
	})
	s.awaitBody(t, "exchanges/%2F/later", `"messages_postponed":1`)
	s.runSteps(t, []step{
		{"GET", "queues/%2F/amq.delayed:later/messages", "", 200, `"postponed_reason":"due"`},
		{"GET", "queues/%2F/b", "", 200, `"messages_scheduled":0`},
	})
}
