package http

import (
	"fmt"
	"strings"
	"testing"
)

const (
	feedPath = "feeds/%2F/f"
	someFeed = `{"topic":"t","queue":"q"}`
)

// startFeedNode starts a node with the queue "q", and the stream "t" that has two records.
func startFeedNode(t *testing.T) *Server {
	s, _ := startNode(t)
	const publish = "exchanges/%2F/amq.default/publish"
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"durable":true,"arguments":{"x-max-length-bytes":5}}`, 201, ""},
		{"PUT", "queues/%2F/t", `{"durable":true,"arguments":{"x-queue-type":"stream"}}`, 201, ""},
		{"POST", publish, `{"routing_key":"t","properties":{},"payload":"larger","payload_encoding":"string"}`, 200, ""},
		{"POST", publish, `{"routing_key":"t","properties":{},"payload":"fits","payload_encoding":"string"}`, 200, ""},
	})
	return s
}

func TestFeeds(t *testing.T) {
	s := startFeedNode(t)
	s.runSteps(t, []step{{"PUT", feedPath, someFeed, 201, ""}})
	s.awaitBody(t, feedPath, `"state":"failing","cause":"too_large"`)
	metrics := getFrom(s, "/metrics", "127.0.0.1:40000", "").Body.String()
	for _, want := range []string{"triagemq_feeds 1", "triagemq_feeds_failing 1", "triagemq_feeds_lag_records 2"} {
		if !strings.Contains(metrics, "\n"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
	s.runSteps(t, []step{
		{"POST", feedPath + "/actions", `{"action":"skip","partition":0,"offset":1}`, 400, "is at offset 0"},
		{"POST", feedPath + "/actions", `{"action":"skip","partition":0,"offset":0}`, 204, ""},
	})
	s.awaitBody(t, feedPath, `"lag":0,"jobs":1,"skipped":1`)
	s.expectPayloads(t, "q", "fits")
	s.runSteps(t, []step{
		{"GET", "jobs/%2F?id=t-0@1", "", 200, `"queue":"q"`},
		{"GET", feedPath, "", 200, `"cause":null,"reason":null`},
		{"POST", feedPath + "/actions", `{"action":"pause"}`, 204, ""},
		{"PUT", feedPath, `{"name":"f","vhost":"/","topic":"t","queue":"q"}`, 204, ""},
		{"GET", "feeds", "", 200, `"state":"paused"`},
		{"GET", "audit", "", 200, "pause feed f"},
		{"GET", "audit", "", 200, "skip feed f"},
		{"GET", "audit", "", 200, "offset=1"},
		{"DELETE", feedPath, "", 204, ""},
		{"DELETE", feedPath, "", 404, ""},
		{"GET", "feeds/%2F", "", 200, "[]"},
	})
}

func TestInvalidFeeds(t *testing.T) {
	s := startFeedNode(t)
	with := func(field string) string { return `{"topic":"t","queue":"q",` + field + `}` }
	s.runSteps(t, []step{
		{"PUT", feedPath, `{"queue":"q"}`, 400, `needs the field \"topic\"`},
		{"PUT", feedPath, `{"topic":"t"}`, 400, "either"},
		{"PUT", feedPath, `{"topic":"none","queue":"q"}`, 404, "no topic or stream 'none'"},
		{"PUT", feedPath, `{"topic":"q","queue":"q"}`, 404, "is not a topic"},
		{"PUT", feedPath, `{"topic":"t","queue":"none"}`, 404, "no queue 'none'"},
		{"PUT", feedPath, `{"topic":"t","queue":"t"}`, 400, "could return to topic"},
		{"PUT", feedPath, with(`"form":"next"`), 400, "unknown field"},
		{"PUT", feedPath, with(`"from":"last"`), 400, "must be"},
		{"PUT", feedPath, with(`"from":"9999-01-01T00:00:00Z"`), 400, "in the future"},
		{"PUT", feedPath, with(`"route_by_key":true`), 400, "only a feed to an exchange"},
		{"PUT", feedPath, with(`"user":"nobody"`), 404, "nobody"},
		{"POST", feedPath + "/actions", `{"action":"skip"}`, 400, "the body must be"},
		{"POST", feedPath + "/actions", `{"action":"skip","partition":65536,"offset":0}`, 400, "the body must be"},
		{"PUT", feedPath, with(`"name":"other"`), 400, `\"name\" differs from the path`},
		{"PUT", feedPath, with(`"vhost":"other"`), 400, `\"vhost\" differs from the path`},
		{"GET", feedPath, "", 404, ""},
		{"GET", "feeds", "", 200, "[]"},
	})
}

func TestFeedsInDefinitions(t *testing.T) {
	s := startFeedNode(t)
	const (
		exported = `{"name":"f","vhost":"/","user":"guest","topic":"t","queue":"q","from":"next","paused":true}`
		file     = `{"feeds":[` + exported + `,{"name":"g","vhost":"/","topic":"none","queue":"q"}]}`
	)
	s.expectAbsent(t, "definitions", `"feeds"`)
	s.runSteps(t, []step{
		{"POST", "definitions-check", file, 200, "would be imported, but cannot run: no topic"},
		{"GET", "feeds", "", 200, "[]"},
	})
	s.call("POST", "definitions", file)
	s.runSteps(t, []step{
		{"GET", "definitions", "", 200, exported},
		{"GET", feedPath, "", 200, `"offset":2`},
		{"GET", "feeds/%2F/g", "", 200, `"cause":"topic_missing"`},
		{"POST", "definitions-check", file, 200, `"unchanged":2`},
		{"POST", "definitions-check", `{"feeds":[` + exported + `]}`, 200, `"warnings":[]`},
	})
}

func TestLoadedFeedNeedsAnOwner(t *testing.T) {
	s := startFeedNode(t)
	file := Definitions{Name: "1.json", Text: []byte(`{"feeds":[{"name":"f","vhost":"/","topic":"t","queue":"q"}]}`)}
	err := s.Load(t.Context(), []Definitions{file}, failCreateDefaultUser)
	if !strings.Contains(fmt.Sprint(err), `needs the field "user"`) {
		t.Errorf("Load() = %v, want a refusal of the feed without an owner", err)
	}
}

func TestFeedsNeedLevel5(t *testing.T) {
	_, n := startNode(t)
	const refusal = "until all nodes of the cluster run version 0.5.0"
	New(Default(), firstLevelBroker{n}).runSteps(t, []step{
		{"PUT", feedPath, someFeed, 409, refusal},
		{"DELETE", feedPath, "", 409, refusal},
	})
}
