package http

import (
	"strings"
	"testing"
	"time"
)

// TestQueueJobs follows jobs through a delayed exchange, a retry queue and a dead-letter queue.
func TestQueueJobs(t *testing.T) {
	s, _ := startNode(t)
	const reject = `{"count":1,"ackmode":"reject_requeue_false","encoding":"auto"}`
	deadLettersTo := func(queue, more string) string {
		return `{"arguments":{"x-dead-letter-exchange":"","x-dead-letter-routing-key":"` + queue + `"` + more + `}}`
	}
	publish := func(exchange, key, properties string) step {
		return step{"POST", "exchanges/%2F/" + exchange + "/publish", publishBody(key, properties, "job", "string"), 200, "routed"}
	}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/mail", deadLettersTo("wait", ""), 201, ""},
		{"PUT", "queues/%2F/wait", deadLettersTo("mail", `,"x-message-ttl":3600000`), 201, ""},
		{"PUT", "queues/%2F/reports", deadLettersTo("reports.dlq", ""), 201, ""},
		{"PUT", "queues/%2F/reports.dlq", "", 201, ""},
		{"PUT", "exchanges/%2F/later", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"direct"}}`, 201, ""},
		{"POST", "bindings/%2F/e/later/q/mail", `{"routing_key":"k"}`, 201, ""},
		publish("later", "k", `{"headers":{"x-delay":3600000}}`),
		publish("amq.default", "wait", `{}`),
		{"GET", "queues?failing=true&columns=name", "", 200, `[]`},

		publish("amq.default", "mail", `{}`),
		{"POST", "queues/%2F/mail/get", reject, 200, "job"},
		publish("amq.default", "reports", `{}`),
		publish("amq.default", "reports", `{}`),
		{"POST", "queues/%2F/reports/get", reject, 200, "job"},
		{"GET", "queues/%2F/mail", "", 200, `"messages_retrying":1,"messages_scheduled":2,"messages_dead":0,"messages_dead_stored":0,"waiting_in":[` +
			`{"queue":"amq.delayed:later","state":"scheduled","messages":1},` +
			`{"queue":"wait","state":"scheduled","messages":1},{"queue":"wait","state":"retrying","messages":1}]`},
		{"GET", "queues?failing=true&columns=name,backlog", "", 200, `[{"name":"mail","backlog":"retrying"}]`},
		{"GET", "queues?backlog=scheduled&backlog=no_consumer&columns=name", "", 200, `{"name":"wait"}]`},
		{"GET", "queues?backlog=scheduld", "", 400, "must be one of"},
		{"GET", "queues?failing=maybe", "", 400, "failing"},
		{"GET", "queues?stream=maybe", "", 400, "stream"},
		{"GET", "queues?stream=true&columns=name", "", 200, `[]`},
		{"PUT", "streams/%2F/events", `{}`, 201, ""},
		{"GET", "queues?stream=true&columns=name", "", 200, `[{"name":"events"}]`},
		{"GET", "queues?stream=false&page=1&name=events", "", 200, `"filtered_count":0`},
		{"DELETE", "queues/%2F/events", "", 204, ""},
		{"GET", "queues?sort=messages_scheduled&sort_reverse=true&columns=name", "", 200, `[{"name":"mail"},`},
	})
	s.awaitBody(t, "overview", `"job_totals":{"ready":1,"unacked":0,"retrying":1,"scheduled":2,"dead":1,"limited":0}`)
	s.runSteps(t, []step{
		{"GET", "queues/%2F/reports", "", 200, `"messages_dead":1,"messages_dead_stored":0`},
		{"GET", "queues?backlog=kept&columns=name,messages_dead_stored", "", 200, `[{"name":"reports.dlq","messages_dead_stored":1}]`},
	})
}

// awaitBody polls a path until the response contains want. The counts of dead letters are cached.
func (s *Server) awaitBody(t *testing.T, path, want string) {
	t.Helper()
	ticker, deadline := time.NewTicker(10*time.Millisecond), time.After(2*time.Minute)
	defer ticker.Stop()
	for {
		got := s.call("GET", path, "").Body.String()
		if strings.Contains(got, want) {
			return
		}
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("GET %s = %s, want it to contain %s", path, got, want)
		}
	}
}

// TestPurgeRejectsFilterInBody checks that a request does not remove all messages if the client
// meant to remove only some.
func TestPurgeRejectsFilterInBody(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", "", 201, ""},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{}`, "job", "string"), 200, "true"},
		{"DELETE", "queues/%2F/q/contents", `{"body":"other"}`, 400, "cannot be narrowed"},
		{"DELETE", "queues/%2F/q/contents", `{"limit":0}`, 400, "cannot be narrowed"},
		{"DELETE", "queues/%2F/q/contents", `{"if-unused":true}`, 400, "cannot be narrowed"},
		{"DELETE", "queues/%2F/q", `{"state":"delayed"}`, 400, "cannot be narrowed"},
		{"GET", "queues/%2F/q", "", 200, `"messages_ready":1`},
		// RabbitMQ's web UI sends these bodies.
		{"DELETE", "queues/%2F/q/contents", `{"vhost":"/","name":"q","mode":"purge"}`, 204, ""},
		{"DELETE", "queues/%2F/q", `{"vhost":"/","name":"q","mode":"delete"}`, 204, ""},
	})
}
