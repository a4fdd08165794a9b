package http

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	events      = "streams/%2F/events/"
	streamType  = `{"type":"stream"}`
	longAgo     = "2001-01-01T00:00:00Z"
	farInFuture = "2999-01-01T00:00:00Z"
	eventsQueue = "queues/%2F/events"
)

// startStream starts a node with the stream "events" and the queue "mails", and opens a session.
func startStream(t *testing.T, declaration string, configure ...func(*broker.Config)) (*Server, *testSession) {
	s, n := startNode(t, configure...)
	s.handlers.streams.scanTime = time.Minute
	s.runSteps(t, []step{{"PUT", eventsQueue, declaration, 201, ""}, {"PUT", "queues/%2F/mails", "", 201, ""}})
	return s, openTestSession(t, n, broker.SessionSpec{VHost: "/", User: "guest"})
}

// appendNumbers appends messages whose bodies are the numbers from first up to end. Those that are
// multiples of ten have the filter value "tens".
func (c *testSession) appendNumbers(first, end int) {
	c.t.Helper()
	c.mustDo(func(ref command.Ref) command.Command {
		tx := &command.Tx{Ref: ref}
		for i := first; i < end; i++ {
			var p content.Properties
			if i%10 == 0 {
				p = content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: stream.HeaderFilterValue, Value: "tens"}}}
			}
			tx.Commands = (&command.Publish{Ref: ref, RoutingKey: []byte("events"), Properties: p.Append(nil), Body: fmt.Append(nil, i)}).Append(tx.Commands)
		}
		return tx
	})
}

func (c *testSession) appendMessage(p content.Properties, body []byte) {
	c.t.Helper()
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Publish{Ref: ref, RoutingKey: []byte("events"), Confirm: 1, Properties: p.Append(nil), Body: body}
	})
}

// decode sends a request that must succeed, and decodes its response.
func (s *Server) decode(t *testing.T, method, path, body string, result any) {
	t.Helper()
	got := s.call(method, path, body)
	if err := json.Unmarshal(got.Body.Bytes(), result); err != nil || got.Code != 200 {
		t.Fatalf("%s %s %s = %d %.300s (%v), want 200 and JSON", method, path, body, got.Code, got.Body, err)
	}
}

type streamPage struct {
	Messages []struct {
		Offset     int
		AppendedAt string `json:"appended_at"`
		Payload    string
	}
	NextOffset int `json:"next_offset"`
	More       bool
}

func (s *Server) expectPage(t *testing.T, query string, more bool, offsets ...int) (page streamPage) {
	t.Helper()
	s.decode(t, "GET", events+"messages?"+query, "", &page)
	var got []int
	for _, m := range page.Messages {
		if got = append(got, m.Offset); m.Payload != fmt.Sprint(m.Offset) {
			t.Errorf("the message at offset %d has the body %q", m.Offset, m.Payload)
		}
	}
	if !slices.Equal(got, offsets) || page.More != more {
		t.Errorf("the page for %s has the offsets %v and more=%t, want %v and %t", query, got, page.More, offsets, more)
	}
	return page
}

func TestBrowseStream(t *testing.T) {
	s, c := startStream(t, streamType)
	s.expectPage(t, "offset=last", false)
	c.appendNumbers(0, 25)
	if page := s.expectPage(t, "limit=2", true, 0, 1); page.NextOffset != 2 {
		t.Errorf("next_offset = %d, want 2", page.NextOffset)
	}
	s.expectPage(t, "offset=23&limit=2", false, 23, 24)
	s.expectPage(t, "offset=last", false, 24)
	s.expectPage(t, "offset=-3&end_offset=24", false, 22, 23)
	s.expectPage(t, "offset=-999&limit=1", true, 0)
	s.expectPage(t, "offset=999", false)
	s.expectPage(t, "offset=1&filter=tens&filter=other", false, 10, 20)
	s.expectPage(t, "since="+longAgo+"&offset=24&until="+farInFuture, false, 24)
	s.expectPage(t, "since="+farInFuture, false)
	s.expectPage(t, "until="+longAgo, false)
	s.runSteps(t, []step{
		{"GET", events + "messages/12?columns=offset,routing_key,payload", "", 200, `{"offset":12,"routing_key":"events","payload":"12"}`},
		{"GET", events + "messages/12/body", "", 200, "12"},
		{"GET", events + "messages/25", "", 404, "the stream has the offsets 0 to 24"},
		{"GET", events + "messages/x", "", 400, "expected a number"},
		{"GET", events + "messages?offset=12&limit=1&truncate=1", "", 200, `"payload_bytes":2,"payload":"1"`},
		{"GET", events + "messages?ofset=3", "", 400, `did you mean \"offset\"`},
		{"GET", events + "messages?offset=newest", "", 400, "first, last, next"},
		{"GET", events + "messages?since=yesterday", "", 400, "expected a time"},
		{"GET", events + "messages?since=" + farInFuture + "&until=" + longAgo, "", 400, "earlier than since"},
		{"GET", "streams/%2F/event/messages", "", 404, "did you mean 'events'"},
		{"GET", "streams/%2F/mails/messages", "", 400, "is not a stream"},
	})
}

func TestStreamRangeByTime(t *testing.T) {
	s, c := startStream(t, streamType)
	// Append until the clock has advanced, so that the last message is the first with its time.
	var first, last streamPage
	for i := 0; i == 0 || first.Messages[0].AppendedAt == last.Messages[0].AppendedAt; i++ {
		c.appendNumbers(i, i+1)
		first, last = s.expectPage(t, "end_offset=1", false, 0), s.expectPage(t, "offset=last", false, i)
	}
	m := last.Messages[0]
	s.expectPage(t, "since="+m.AppendedAt, false, m.Offset)
	s.expectPage(t, "offset=-2&until="+m.AppendedAt, false, m.Offset-1)
	s.runSteps(t, []step{
		{"PUT", events + "offsets/a", `{"create":true,"since":"` + m.AppendedAt + `"}`, 201, ""},
		{"GET", events + "offsets", "", 200, fmt.Sprintf(`"offset":%d,"lag":1,`, m.Offset)},
		{"POST", events + "copy", `{"to":"mails","since":"` + m.AppendedAt + `"}`, 200, `{"copied":1,`},
	})
}

func TestStoredOffsets(t *testing.T) {
	s, c := startStream(t, streamType)
	c.appendNumbers(0, 10)
	s.runSteps(t, []step{
		{"GET", events + "offsets", "", 200, `[]`},
		{"PUT", events + "offsets/index", `{"offset":3}`, 404, "no consumer name 'index'"},
		{"PUT", events + "offsets/index", `{"offset":3,"create":true}`, 201, ""},
		{"GET", events + "offsets", "", 200, `[{"name":"index","offset":3,"lag":7,"missed":0,"consumers":0,"updated_at":"2`},
		{"PUT", events + "offsets/index", `{}`, 400, "either"},
		{"PUT", events + "offsets/index", `{"offset":1,"since":"` + longAgo + `"}`, 400, "either"},
		{"PUT", events + "offsets/index", `{"offset":11}`, 400, "beyond the end"},
		{"PUT", events + "offsets/index", `{"offset":1.5}`, 400, "expected an offset"},
		{"PUT", events + "offsets/index", `{"offset":{}}`, 400, "must be a string"},
		{"PUT", events + "offsets/index", `{"offset":1,"dry_run":true}`, 400, "no dry run"},
		{"PUT", events + "offsets/" + strings.Repeat("n", 256), `{"offset":1}`, 400, "255 bytes"},
		{"PUT", events + "offsets/index", `{"offset":"last"}`, 204, ""},
		{"GET", "audit?limit=1", "", 200, `"what":"set the offset of consumer name index in stream events (offset=last)"`},
		{"GET", eventsQueue + "?columns=stream.consumer_names,stream.max_lag", "", 200, `{"stream":{"consumer_names":1,"max_lag":1}}`},
	})
	for _, tag := range []string{"first", "second"} {
		c.consumeAs("index", tag)
	}
	s.runSteps(t, []step{
		{"GET", "consumers?columns=active,stream_consumer_name", "", 200, `[{"active":true,"stream_consumer_name":"index"},{"active":false,"stream_consumer_name":"index"}]`},
		{"DELETE", events + "offsets/index", "", 400, "in use"},
	})
	c.close()
	s.awaitBody(t, events+"offsets", `"consumers":0`)
	s.runSteps(t, []step{{"DELETE", events + "offsets/index", "", 204, ""}, {"DELETE", events + "offsets/index", "", 404, ""}})
}

func (c *testSession) consumeAs(name, tag string) {
	c.t.Helper()
	c.mustDo(func(ref command.Ref) command.Command { return &command.SetQos{Ref: ref, Count: 10} })
	c.mustDo(func(ref command.Ref) command.Command {
		return &command.Consume{Ref: ref, Queue: "events", Tag: tag, Arguments: content.Table{{Name: stream.ArgConsumerName, Value: name}}.Append(nil)}
	})
}

func TestQueueRoutesOnStream(t *testing.T) {
	s, c := startStream(t, `{"arguments":{"x-queue-type":"stream","x-max-age":"2h"}}`)
	c.appendNumbers(0, 3)
	s.fillQueue(t, "mails", "job")
	const browse = "GET streams/VHOST/STREAM/messages"
	s.runSteps(t, []step{
		{"GET", eventsQueue + "?columns=type,messages,messages_ready,backlog,oldest_message_age,delivery_limit,retry_settings", "", 200,
			`{"type":"stream","messages":3,"messages_ready":3,"oldest_message_age":0.0,"backlog":""}`},
		{"GET", eventsQueue, "", 200, `"stream":{"first_offset":0,"next_offset":3,`},
		{"GET", eventsQueue, "", 200, `"max_age_seconds":7200,"max_bytes":null`},
		{"GET", "queues?backlog=no_consumer&columns=name", "", 200, `[{"name":"mails"}]`},
		{"GET", "overview?columns=queue_totals.messages,job_totals.ready", "", 200, `{"queue_totals":{"messages":1}`},
		{"GET", "history/%2F/events", "", 200, "publish_rate"},
		{"GET", "policies/%2F/p/preview?pattern=.&apply-to=streams", "", 200, `"applies_to":{"queues":1,`},
		{"POST", eventsQueue + "/get", `{"count":1,"ackmode":"ack_requeue_true","encoding":"auto"}`, 400, browse},
		{"GET", eventsQueue + "/messages", "", 400, browse},
		{"GET", eventsQueue + "/messages/1-1", "", 400, browse},
		{"GET", eventsQueue + "/keys", "", 400, browse},
		{"GET", eventsQueue + "/priorities", "", 400, browse},
		{"GET", "dead-letters/%2F?queue=events", "", 400, browse},
		{"POST", eventsQueue + "/messages/move?to=mails", "", 400, "POST streams/VHOST/STREAM/copy"},
		{"POST", "queues/%2F/mails/messages/move?to=events&dry_run=true", "", 400, "only into a queue"},
		{"DELETE", eventsQueue + "/contents", "", 400, "cannot be purged"},
		{"POST", eventsQueue + "/actions", `{"action":"pause"}`, 400, "cannot be paused"},
		{"DELETE", eventsQueue + "?if-empty=true", "", 400, "not empty"},
		{"DELETE", eventsQueue, "", 204, ""},
		{"GET", events + "messages", "", 404, ""},
	})
}

func TestStreamPermissions(t *testing.T) {
	s, c := startStream(t, streamType)
	c.appendNumbers(0, 1)
	s.createUser(t, "outsider", "management", ".*", "^mails$")
	s.createUser(t, "reader", "management", "", "^events$")
	const copyAll, reset = `{"to":"mails","offset":"first"}`, `{"offset":0,"create":true}`
	s.runStepsAs(t, "outsider",
		step{"GET", events + "messages", "", 401, ""}, step{"GET", events + "messages/0", "", 401, ""}, step{"GET", events + "messages/0/body", "", 401, ""},
		step{"GET", events + "offsets", "", 401, ""}, step{"PUT", events + "offsets/a", reset, 401, ""}, step{"DELETE", events + "offsets/a", "", 401, ""},
		step{"POST", events + "copy", copyAll, 401, ""},
	)
	s.runStepsAs(t, "reader",
		step{"GET", events + "messages/0", "", 200, ""}, step{"GET", events + "offsets", "", 200, ""},
		step{"PUT", events + "offsets/a", reset, 401, "configure access"}, step{"DELETE", events + "offsets/a", "", 401, "configure access"},
		step{"POST", events + "copy?dry_run=true", copyAll, 401, "amq.default"}, step{"POST", events + "copy", copyAll, 401, "amq.default"},
	)
	s.expectPayloads(t, "mails")
	s.runSteps(t, []step{{"PUT", "permissions/%2F/reader", `{"configure":"^events$","write":"","read":"^events$"}`, 204, ""}})
	s.runStepsAs(t, "reader", step{"PUT", events + "offsets/a", reset, 201, ""}, step{"DELETE", events + "offsets/a", "", 204, ""})
}

func TestStreamsNeedLevel4(t *testing.T) {
	_, n := startNode(t)
	New(Default(), firstLevelBroker{n}).runSteps(t, []step{
		{"PUT", eventsQueue, streamType, 409, "feature level 4"},
		{"PUT", "vhosts/v", `{"default_queue_type":"stream"}`, 409, "feature level 4"},
	})
}

// streamDefinitions has the shape of an export from RabbitMQ 4.
const streamDefinitions = `{"rabbit_version":"4.2.5",
"vhosts":[{"name":"log","description":"","metadata":{"description":"","tags":[],"default_queue_type":"stream"},"tags":[]}],
"policies":[{"vhost":"log","name":"week","pattern":"^audit","apply-to":"streams","priority":0,
  "definition":{"max-age":"7D","max-length-bytes":20000000000,"stream-max-segment-size-bytes":100000000,"stream-filter-size-bytes":32}}],
"queues":[
  {"name":"audit","vhost":"log","durable":true,"auto_delete":false,"type":"stream",
   "arguments":{"x-queue-type":"stream","x-max-age":"1Y","x-initial-cluster-size":3,"x-queue-leader-locator":"least-leaders"}},
  {"name":"clicks","vhost":"log","durable":true,"auto_delete":false,"arguments":{}},
  {"name":"jobs","vhost":"log","durable":true,"auto_delete":false,"type":"classic","arguments":{"x-max-length":5}}],
"bindings":[{"source":"amq.topic","vhost":"log","destination":"audit","destination_type":"queue","routing_key":"#","arguments":{}}]}`

func TestStreamDefinitions(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "vhosts/log", "", 201, ""},
		{"PUT", "queues/log/older", "", 201, ""},
		{"POST", "definitions?report=true", streamDefinitions, 200, `"warnings":[]`},
	})
	exported := s.call("GET", "definitions", "").Body.String()
	other, _ := startNode(t)
	other.runSteps(t, []step{
		{"POST", "definitions", exported, 204, ""},
		{"GET", "queues/log?columns=name,type", "", 200, `[{"name":"audit","type":"stream"},{"name":"clicks","type":"stream"},{"name":"jobs","type":"classic"},{"name":"older","type":"classic"}]`},
		{"GET", "queues/log/audit", "", 200, `"max_age_seconds":604800,"max_bytes":20000000000`},
		{"GET", "policies/log/week", "", 200, `"apply-to":"streams"`},
	})
	scratch, _ := startNode(t)
	if err := scratch.Try(t.Context(), []Definitions{{Name: "streams.json", Text: []byte(streamDefinitions)}}); err != nil {
		t.Errorf("Try() = %v", err)
	}
}

func TestStreamMetrics(t *testing.T) {
	s, c := startStream(t, streamType)
	c.appendNumbers(0, 10)
	s.runSteps(t, []step{{"PUT", events + "offsets/index", `{"offset":3,"create":true}`, 201, ""}})
	var serial uint64
	s.broker.View(func(state *fsm.State) { serial = state.QueueSerial("/", "events") })
	c.broker.CountStreamReads(serial, 5, 4)
	const ofStream, ofName = `{queue="events",vhost="/"} `, `{consumer_name="index",queue="events",vhost="/"} `
	for path, lines := range map[string][]string{
		"/metrics": {
			"triagemq_streams 1", "triagemq_streams_messages 10", "triagemq_streams_max_lag 7", "triagemq_queues_without_consumer 0", "rabbitmq_queue_messages 0",
			"rabbitmq_channel_messages_delivered_ack_total 5", "rabbitmq_channel_messages_acked_total 4",
		},
		"/metrics/detailed?family=queue_consumer_count&family=queue_metrics": {
			"triagemq_stream_messages" + ofStream + "10", "triagemq_stream_first_offset" + ofStream + "0", "triagemq_stream_next_offset" + ofStream + "10",
			"triagemq_stream_consumer_offset" + ofName + "3", "triagemq_stream_consumer_lag" + ofName + "7", "triagemq_stream_consumer_missed_total" + ofName + "0",
			"triagemq_stream_consumer_names_left_out 0",
		},
	} {
		metrics := getFrom(s, path, "127.0.0.1:40000", "").Body.String()
		for _, want := range lines {
			if !strings.Contains(metrics, "\n"+want+"\n") {
				t.Errorf("%s lacks %s", path, want)
			}
		}
		if strings.Contains(metrics, `triagemq_stream_messages{queue="mails"`) {
			t.Errorf("%s reports a queue as a stream", path)
		}
	}
	for _, path := range []string{eventsQueue, "vhosts/%2F", "overview"} {
		s.awaitBody(t, path+"?columns=message_stats.ack,message_stats.deliver", `{"ack":4,"deliver":5}`)
	}
}
