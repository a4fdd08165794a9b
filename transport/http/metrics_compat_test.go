package http

import (
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestMetricsOfPublicDashboards checks the values of series that RabbitMQ's public dashboards and
// alert rules read.
func TestMetricsOfPublicDashboards(t *testing.T) {
	_, n := startNode(t)
	s := New(Default(), n)
	publish := func(key, body string) step {
		return step{"POST", "exchanges/%2F/amq.default/publish", publishBody(key, "{}", body, "string"), 200, ""}
	}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
		{"PUT", "queues/%2F/full", `{"durable":true,"arguments":{"x-max-length":0,"x-overflow":"reject-publish"}}`, 201, ""},
		{"POST", "queues/%2F/full/actions", `{"action":"pause"}`, 204, ""},
	})
	c := openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "guest", Name: "worker"})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.DeclareQueue{Ref: ref, Name: "caf\xe9", Durable: true}
	})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Consume{Ref: ref, Queue: "q", Tag: "tag", GrantMessages: 1, GrantBytes: 1 << 20}
	})
	s.runSteps(t, []step{publish("q", "12345"), publish("q", "123"), publish("nowhere", "")})
	// The queue refuses this publish, so it is received but not confirmed.
	_, err := c.do(t.Context(), func(ref command.Ref) command.Command {
		return &command.Publish{Ref: ref, Confirm: 1, RoutingKey: []byte("full"), Properties: []byte{0, 0}}
	})
	if !errors.As(err, new(*broker.Refusal)) {
		t.Fatalf("publishing to a full queue = %v, want a refusal", err)
	}
	for path, series := range map[string][]string{
		"/metrics": {
			"rabbitmq_channel_messages_unroutable_returned_total 1", "rabbitmq_channel_messages_unroutable_dropped_total 0",
			`rabbitmq_global_messages_confirmed_total{protocol="amqp091"} 3`, `rabbitmq_global_messages_received_confirm_total{protocol="amqp091"} 4`,
			"rabbitmq_unreachable_cluster_peers_count 0", "rabbitmq_queue_consumers 1", "rabbitmq_queue_messages 2",
			"triagemq_queues_paused 1", `triagemq_jobs{state="ready"} 1`, `triagemq_jobs{state="unacked"} 1`,
		},
		"/metrics/detailed?family=queue_metrics&vhost=/&vhost=/": {
			`rabbitmq_detailed_queue_messages_bytes{queue="q",vhost="/"} 8`, `rabbitmq_detailed_queue_messages_ready_bytes{queue="q",vhost="/"} 3`,
			`triagemq_queue_paused{queue="full",vhost="/"} 1`, `triagemq_queue_jobs{queue="q",state="unacked",vhost="/"} 1`,
			`triagemq_queue_paused{queue="\"caf\\xe9\"",vhost="/"} 0`,
		},
		"/metrics/detailed?family=queue_coarse_metrics&vhost=/&vhost=": {`rabbitmq_detailed_queue_messages{queue="q",vhost="/"} 2`},
		"/metrics/per-object": {"rabbitmq_alarms_memory_used_watermark 0", `rabbitmq_queue_messages{queue="q",vhost="/"} 2`, "rabbitmq_queues 3"},
	} {
		body := getFrom(s, path, "127.0.0.1:40000", "").Body.String()
		for _, want := range series {
			if got := strings.Count(body, "\n"+want+"\n"); got != 1 {
				t.Errorf("%s has %q %d times, want once", path, want, got)
			}
		}
		if !strings.Contains(body, "\nrabbitmq_identity_info{") {
			t.Errorf("%s lacks rabbitmq_identity_info", path)
		}
		if path != "/metrics" && strings.Contains(body, "\nrabbitmq_queue_messages ") {
			t.Errorf("%s has the total over all queues, which a sum would add to the queues' own series", path)
		}
	}
}
