package http

import (
	"encoding/json"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestRealm checks that the realm is RabbitMQ's, because some monitoring tools log in only to that
// realm.
func TestRealm(t *testing.T) {
	s, _ := startNode(t)
	w := s.callAs("guest", "wrong", "GET", "overview", "")
	if got := w.Header().Get("WWW-Authenticate"); w.Code != 401 || got != `Basic realm="RabbitMQ Management"` {
		t.Errorf("wrong password: status %d with WWW-Authenticate %q, want 401 and RabbitMQ's realm", w.Code, got)
	}
}

// TestRabbitMQNodeNames checks that node names of the form rabbit@HOST work.
func TestRabbitMQNodeNames(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"GET", "nodes/n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit@n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit%40n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit@n2", ``, 404, "Not Found"},
		{"GET", "nodes/n1@rabbit", ``, 404, "Not Found"},
		// httptest sends requests to the host example.com.
		{"GET", "nodes/rabbit@example", ``, 200, `"name":"n1"`},
		{"GET", "nodes/example", ``, 404, "Not Found"},
		{"GET", "nodes/rabbit@n1/memory", ``, 200, `"memory":{`},
		{"GET", "nodes/n2/memory", ``, 404, "Not Found"},
		{"GET", "nodes/n1/memory/relative", ``, 200, `"total":100`},
	})
}

// TestNodeMemoryAddsUp checks that the memory categories add up to the resident size.
func TestNodeMemoryAddsUp(t *testing.T) {
	s, _ := startNode(t)
	var resp struct{ Memory map[string]any }
	w := s.call("GET", "nodes/n1/memory", "")
	if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for name, v := range resp.Memory {
		if n, isNumber := v.(float64); isNumber {
			if n < 0 || n == 0 && slices.Contains([]string{"other_proc", "connection_other", "other_system", "code"}, name) {
				t.Errorf("memory category %s = %v, want a positive size (or 0 for an optional category)", name, n)
			}
			sum += n
		}
	}
	total, _ := resp.Memory["total"].(map[string]any)
	rss, _ := total["rss"].(float64)
	if rss < 1<<20 || sum < rss*0.99 || sum > rss*1.01 {
		t.Errorf("the memory categories add up to %v, want within 1%% of the resident size %v: %s", sum, rss, w.Body)
	}
}

// TestQueueHeadStats checks the fields that describe the next message of a queue, and those of an
// empty queue.
func TestQueueHeadStats(t *testing.T) {
	s, n := startNode(t)
	publish := func(properties string) {
		t.Helper()
		s.runSteps(t, []step{{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", properties, "a", "string"), 200, `{"routed":true}`}})
	}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", ``, 201, ""},
		{"GET", "queues/%2F/q", ``, 200, `"head_message_timestamp":null`},
		// KEDA's metrics-api scaler does not accept null.
		{"GET", "queues/%2F/q", ``, 200, `"oldest_message_age":0.0`},
	})
	publish(`{"timestamp":1700000000}`)
	publish(`{"timestamp":1700000001}`)
	s.runSteps(t, []step{{"GET", "queues/%2F/q", ``, 200, `"head_message_timestamp":1700000000`}})
	publish(`{"priority":9}`)
	s.runSteps(t, []step{{"GET", "queues", ``, 200, `"head_message_timestamp":null`}})
	letMessagesAge(t, n)
	if body := s.call("GET", "queues/%2F/q", "").Body.String(); strings.Contains(body, `"oldest_message_age":0.0,`) {
		t.Errorf("queue = %s, want a nonzero oldest_message_age while a message waits", body)
	}
}

// letMessagesAge waits until the cluster's clock advances. Ages are in whole milliseconds, and a
// test's requests can take less than one.
func letMessagesAge(t *testing.T, n *broker.Node) {
	t.Helper()
	deadline := time.Now().Add(10 * time.Second)
	for publishedMillis := n.ClusterMillis(); n.ClusterMillis() <= publishedMillis; runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatal("the cluster's clock has stopped")
		}
	}
}

// TestMissingPluginsListNothing covers the federation and shovel lists, which metrics collectors
// request by default.
func TestMissingPluginsListNothing(t *testing.T) {
	s, _ := startNode(t)
	for _, path := range []string{"federation-links", "federation-links/%2F", "shovels", "shovels/%2F"} {
		s.runSteps(t, []step{{"GET", path, ``, 200, `[]`}})
	}
}

// TestTraffic checks that a front end's socket and channel counters appear in the connection,
// channel and virtual host lists.
func TestTraffic(t *testing.T) {
	s, n := startNode(t)
	counted := broker.Traffic{Pending: func() broker.Pending {
		channel := broker.ChannelPending{Transactional: true, UncommittedPublishes: 2, UncommittedAcks: 1, Unconfirmed: 4, Unanswered: 3}
		return broker.Pending{UnsentBytes: 9, Channels: map[uint16]broker.ChannelPending{1: channel}}
	}}
	c := openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "guest", Name: "worker", Details: workerDetails().Append(nil), Traffic: &counted})
	c.mustDo(func(ref command.Ref) command.Command { return &command.SetQos{Ref: ref, Count: 1} })
	counted.ReceivedBytes.Add(1000)
	counted.SentBytes.Add(5000)
	counted.Reads.Add(3)
	counted.Writes.Add(4)
	s.runSteps(t, []step{{"GET", "connections", "", 200, `"recv_cnt":3,"send_cnt":4,"recv_oct":1000,"recv_oct_details":{"rate":0.0},"send_oct":5000,"send_oct_details":{"rate":0.0}`}})
	s.runSteps(t, []step{
		{"GET", "vhosts?columns=recv_oct,send_oct", "", 200, `[{"recv_oct":1000,"send_oct":5000}]`},
		{"GET", "connections", "", 200, `"send_pend":9`},
		{"GET", "channels", "", 200, `"messages_unconfirmed":4,"transactional":true,"messages_uncommitted":2,"acks_uncommitted":1,"pending_raft_commands":7`},
	})
}

func TestRateTracker(t *testing.T) {
	var tracker rateTracker
	at := time.Unix(1_700_000_000, 0)
	for _, c := range []struct {
		after time.Duration
		n     int64
		want  float64
	}{{0, 100, 0}, {5 * time.Second, 200, 20}, {6 * time.Second, 260, 10 * 160 / 60.}, {15 * time.Second, 200, 0}, {20 * time.Second, 150, -10}} {
		if got := tracker.perSecond("n", c.n, at.Add(c.after)); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("perSecond() after %v = %v, want %v", c.after, got, c.want)
		}
	}
}

// TestQueueStatsChange checks that the statistics that monitoring tools read are real values and
// not constant zeros.
func TestQueueStatsChange(t *testing.T) {
	s, n := startNode(t)
	c := openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "guest", Name: "worker", Details: workerDetails().Append(nil)})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.DeclareQueue{Ref: ref, Name: "q", Durable: true}
	})
	s.runSteps(t, []step{{"GET", "queues/%2F/q", "", 200, `"consumer_utilisation":0.0,"consumer_capacity":0.0`}})
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Consume{Ref: ref, Queue: "q", Tag: "tag", GrantMessages: 1, GrantBytes: 1 << 20}
	})
	s.runSteps(t, []step{
		{"GET", "queues/%2F/q", "", 200, `"consumer_utilisation":1.0,"consumer_capacity":1.0`},
		{"GET", "consumers", "", 200, `"consumer_timeout":0`},
		{"GET", "overview", "", 200, `"get_empty":0`},
	})
	s.runSteps(t, []step{
		// The consumer has credit for this message only.
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", "{}", "12345", "string"), 200, `{"routed":true}`},
		{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", "{}", "123", "string"), 200, `{"routed":true}`},
		{"GET", "queues/%2F/q", "", 200, `"message_bytes":8,"message_bytes_ready":3,"message_bytes_unacknowledged":5,`},
		{"GET", "queues/%2F/q", "", 200, `"consumer_capacity":0.0`},
		{"DELETE", "queues/%2F/q/contents", "", 204, ""},
	})
	get := (&command.Get{Ref: c.ref(), Queue: "q", NoAck: true}).Append(nil)
	if reply, ok, err := c.broker.Probe(t.Context(), get); !ok || !reply.Empty || err != nil {
		t.Fatalf("Probe(get) = %+v, %v, %v, want an Empty reply, true, nil", reply, ok, err)
	}
	s.handlers.nodes.nodeCache.nodes = nil // invalidate the cache
	s.runSteps(t, []step{{"GET", "overview", "", 200, `"get_empty":1`}})
	// This get goes through the log.
	s.runSteps(t, []step{{"POST", "queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`, 200, `[]`}})
	s.handlers.nodes.tallyCache.fetchedAt = time.Time{}
	for _, path := range []string{"queues/%2F/q", "queues", "vhosts/%2F"} {
		s.runSteps(t, []step{{"GET", path, "", 200, `"get_empty":2,"get_empty_details":{"rate":`}})
	}
}

// TestNServiceBusStarts sends the requests of NServiceBus's RabbitMQ transport, which requires a
// feature flag and removes the delivery limit of its queue with a policy.
func TestNServiceBusStarts(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"GET", "feature-flags?columns=name,state", "", 200, `{"name":"stream_queue","state":"enabled"}`},
		{"PUT", "queues/%2F/endpoint", `{"arguments":{"x-queue-type":"quorum"}}`, 201, ""},
		{"GET", "queues/%2F/endpoint", "", 200, `"delivery_limit":20`},
		{"PUT", "policies/%2F/nsb.endpoint.delivery-limit", `{"pattern":"endpoint","apply-to":"quorum_queues","definition":{"delivery-limit":-1},"priority":0}`, 201, ""},
		{"GET", "queues/%2F/endpoint", "", 200, `"delivery_limit":"unlimited"`},
		{"PUT", "policies/%2F/nsb.endpoint.delivery-limit", `{"pattern":"endpoint","definition":{"delivery-limit":50}}`, 204, ""},
		{"PUT", "queues/%2F/limited", `{"arguments":{"x-delivery-limit":0}}`, 201, ""},
		{"PUT", "queues/%2F/plain", "", 201, ""},
		{"GET", "queues?columns=name,delivery_limit", "", 200, `[{"name":"endpoint","delivery_limit":50},{"name":"limited","delivery_limit":0},{"name":"plain"}]`},
	})
}
