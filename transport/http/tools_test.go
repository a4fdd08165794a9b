package http

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestRealm: checks that log in by realm know RabbitMQ's alone.
func TestRealm(t *testing.T) {
	s, _ := startNode(t)
	w := s.askAs("guest", "wrong", "GET", "overview", "")
	if got := w.Header().Get("WWW-Authenticate"); w.Code != 401 || got != `Basic realm="RabbitMQ Management"` {
		t.Errorf("%d, %s", w.Code, got)
	}
}

// TestNodesAsRabbitMQNamesThem: tools make a node's name of "rabbit@" and that of its machine.
func TestNodesAsRabbitMQNamesThem(t *testing.T) {
	s, _ := startNode(t)
	s.walk(t, []step{
		{"GET", "nodes/n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit@n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit%40n1", ``, 200, `"name":"n1"`},
		{"GET", "nodes/rabbit@n2", ``, 404, "Not Found"},
		{"GET", "nodes/n1@rabbit", ``, 404, "Not Found"},
		{"GET", "nodes/rabbit@example", ``, 200, `"name":"n1"`}, // the requests go to example.com
		{"GET", "nodes/example", ``, 404, "Not Found"},
		{"GET", "nodes/rabbit@n1/memory", ``, 200, `"memory":{`},
		{"GET", "nodes/n2/memory", ``, 404, "Not Found"},
		{"GET", "nodes/n1/memory/relative", ``, 200, `"total":100`},
	})
}

// TestNodeMemoryAddsUp: the parts are those of the whole, and the whole is what the process has.
func TestNodeMemoryAddsUp(t *testing.T) {
	s, _ := startNode(t)
	var answer struct{ Memory map[string]any }
	w := s.ask("GET", "nodes/n1/memory", "")
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for name, v := range answer.Memory {
		if n, isNumber := v.(float64); isNumber {
			if n < 0 || n == 0 && slices.Contains([]string{"other_proc", "connection_other", "other_system", "code"}, name) {
				t.Errorf("%s is %v", name, n)
			}
			sum += n
		}
	}
	total, _ := answer.Memory["total"].(map[string]any)
	rss, _ := total["rss"].(float64)
	if rss < 1<<20 || sum < rss*0.99 || sum > rss*1.01 {
		t.Errorf("the parts are %v, and the whole %v: %s", sum, rss, w.Body)
	}
}

// TestHeadOfAQueue: what is shown of the message that is delivered next, and of none.
func TestHeadOfAQueue(t *testing.T) {
	s, _ := startNode(t)
	publish := func(properties string) {
		t.Helper()
		s.walk(t, []step{{"POST", "exchanges/%2F/amq.default/publish", toPublish("q", properties, "a", "string"), 200, `{"routed":true}`}})
	}
	s.walk(t, []step{
		{"PUT", "queues/%2F/q", ``, 201, ""},
		{"GET", "queues/%2F/q", ``, 200, `"head_message_timestamp":null`},
		{"GET", "queues/%2F/q", ``, 200, `"oldest_message_age":0.0`}, // KEDA's metrics-api takes no null
	})
	publish(`{"timestamp":1700000000}`)
	publish(`{"timestamp":1700000001}`)
	s.walk(t, []step{{"GET", "queues/%2F/q", ``, 200, `"head_message_timestamp":1700000000`}})
	publish(`{"priority":9}`)
	s.walk(t, []step{{"GET", "queues", ``, 200, `"head_message_timestamp":null`}})
	if body := s.ask("GET", "queues/%2F/q", "").Body.String(); strings.Contains(body, `"oldest_message_age":0.0,`) {
		t.Errorf("a message waits: %s", body)
	}
}

// TestPluginsThatAreNotThere: collectors ask for federation and shovels without being told to.
func TestPluginsThatAreNotThere(t *testing.T) {
	s, _ := startNode(t)
	for _, path := range []string{"federation-links", "federation-links/%2F", "shovels", "shovels/%2F"} {
		s.walk(t, []step{{"GET", path, ``, 200, `[]`}})
	}
}

// TestTraffic: what a door counts of a client's socket is shown of his connection, and what changes of it in a second.
func TestTraffic(t *testing.T) {
	s, n := startNode(t)
	counted := broker.Traffic{Pending: func() broker.Pending {
		channel := broker.ChannelPending{Transactional: true, UncommittedPublishes: 2, UncommittedAcks: 1, Unconfirmed: 4, Unanswered: 3}
		return broker.Pending{UnsentBytes: 9, Channels: map[uint16]broker.ChannelPending{1: channel}}
	}}
	c := openClient(t, n, broker.SessionSpec{VHost: "/", User: "guest", Name: "worker", Details: worker().Append(nil), Traffic: &counted})
	c.must(func(ref command.Ref) command.Command { return &command.SetQos{Ref: ref, Count: 1} })
	counted.ReceivedBytes.Add(1000)
	counted.SentBytes.Add(5000)
	counted.Reads.Add(3)
	counted.Writes.Add(4)
	s.walk(t, []step{{"GET", "connections", "", 200, `"recv_cnt":3,"send_cnt":4,"recv_oct":1000,"recv_oct_details":{"rate":0.0},"send_oct":5000,"send_oct_details":{"rate":0.0}`}})
	s.walk(t, []step{
		{"GET", "vhosts?columns=recv_oct,send_oct", "", 200, `[{"recv_oct":1000,"send_oct":5000}]`},
		{"GET", "connections", "", 200, `"send_pend":9`},
		{"GET", "channels", "", 200, `"messages_unconfirmed":4,"transactional":true,"messages_uncommitted":2,"acks_uncommitted":1,"pending_raft_commands":7`},
	})
}

func TestTrends(t *testing.T) {
	var trends trends
	at := time.Unix(1_700_000_000, 0)
	for _, c := range []struct {
		after time.Duration
		n     int64
		want  float64
	}{{0, 100, 0}, {5 * time.Second, 200, 20}, {6 * time.Second, 260, 10 * 160 / 60.}, {15 * time.Second, 200, 0}, {20 * time.Second, 150, -10}} {
		if got := trends.perSecond("n", c.n, at.Add(c.after)); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("after %v: %v, want %v", c.after, got, c.want)
		}
	}
}

// TestWhatWasAlwaysNought: figures that clients look at move.
func TestWhatWasAlwaysNought(t *testing.T) {
	s, n := startNode(t)
	c := openClient(t, n, broker.SessionSpec{VHost: "/", User: "guest", Name: "worker", Details: worker().Append(nil)})
	c.must(func(ref command.Ref) command.Command {
		return &command.DeclareQueue{Ref: ref, Name: "q", Durable: true}
	})
	s.walk(t, []step{{"GET", "queues/%2F/q", "", 200, `"consumer_utilisation":0.0,"consumer_capacity":0.0`}})
	c.must(func(ref command.Ref) command.Command {
		return &command.Consume{Ref: ref, Queue: "q", Tag: "tag", GrantMessages: 1, GrantBytes: 1 << 20}
	})
	s.walk(t, []step{
		{"GET", "queues/%2F/q", "", 200, `"consumer_utilisation":1.0,"consumer_capacity":1.0`},
		{"GET", "consumers", "", 200, `"consumer_timeout":0`},
		{"GET", "overview", "", 200, `"get_empty":0`},
	})
	s.walk(t, []step{
		{"POST", "exchanges/%2F/amq.default/publish", toPublish("q", "{}", "12345", "string"), 200, `{"routed":true}`}, // the consumer takes it, and no more
		{"POST", "exchanges/%2F/amq.default/publish", toPublish("q", "{}", "123", "string"), 200, `{"routed":true}`},
		{"GET", "queues/%2F/q", "", 200, `"message_bytes":8,"message_bytes_ready":3,"message_bytes_unacknowledged":5,`},
		{"GET", "queues/%2F/q", "", 200, `"consumer_capacity":0.0`},
		{"DELETE", "queues/%2F/q/contents", "", 204, ""},
	})
	get := (&command.Get{Ref: c.ref(), Queue: "q", NoAck: true}).Append(nil)
	if reply, ok, err := c.broker.Probe(t.Context(), get); !ok || !reply.Empty || err != nil {
		t.Fatalf("%+v, %v, %v", reply, ok, err)
	}
	s.nodes.nodes = nil // they are asked again
	s.walk(t, []step{{"GET", "overview", "", 200, `"get_empty":1`}})
	s.walk(t, []step{{"POST", "queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`, 200, `[]`}}) // through the log
	s.tallies.at = time.Time{}
	for _, path := range []string{"queues/%2F/q", "queues", "vhosts/%2F"} {
		s.walk(t, []step{{"GET", path, "", 200, `"get_empty":2,"get_empty_details":{"rate":`}})
	}
}

// TestNServiceBusStarts follows its RabbitMQ transport, which needs a feature flag and lifts the
// delivery limit of its queue with a policy.
func TestNServiceBusStarts(t *testing.T) {
	s, _ := startNode(t)
	s.walk(t, []step{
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
