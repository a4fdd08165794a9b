package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

var turnOffJobHeaders = step{"PUT", "vhosts/%2F", `{"job_headers":false}`, 204, ""}

func TestJobHeadersSetting(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"GET", "vhosts/%2F", ``, 200, `"job_headers":true`},
		{"PUT", "vhosts/new", `{"job_headers":"off"}`, 400, `\"job_headers\" must be true or false`},
		{"GET", "vhosts/new", ``, 404, ""},
		turnOffJobHeaders,
		{"PUT", "vhosts/%2F", `{"description":"the first"}`, 204, ""},
		{"GET", "vhosts", ``, 200, `"job_headers":false`},
		{"GET", "parameters", ``, 200, `[]`},
		{"PUT", "vhosts/%2F", `{"job_headers":true}`, 204, ""},
		{"PUT", "vhosts/%2F", `{"description":"the second"}`, 204, ""},
		{"GET", "vhosts/%2F", ``, 200, `"job_headers":true`},
	})
}

func TestJobHeadersSettingInDefinitions(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "vhosts/old", `{"job_headers":false}`, 201, ""},
		{"PUT", "queues/old/q", `{"durable":true}`, 201, ""},
		{"PUT", "schedules/old/s", `{"cron":"@daily","routing_key":"q","properties":{"headers":{"x-run-in":"soon"}}}`, 201, ""},
	})
	definitions := s.call("GET", "definitions", "").Body.String()
	// RabbitMQ refuses a parameter of an unknown component, but ignores a field of a virtual host.
	if strings.Contains(definitions, fsm.JobHeadersComponent) {
		t.Errorf("definitions = %s, want no parameter for the setting", definitions)
	}
	other, _ := startNode(t)
	other.runSteps(t, []step{
		turnOffJobHeaders,
		{"POST", "definitions-check", definitions, 200, "job_headers"},
		{"POST", "definitions", definitions, 204, ""},
		{"GET", "vhosts/old", ``, 200, `"job_headers":false`},
		{"GET", "schedules/old/s", ``, 200, `"x-run-in":"soon"`},
		{"GET", "vhosts/%2F", ``, 200, `"job_headers":true`},
	})
}

func TestJobHeadersCannotBeTurnedOffAtLevel6(t *testing.T) {
	const parameter = `{"parameters":[{"vhost":"/","component":"job-headers","name":"on","value":false}]}`
	startAtLevel(t, feature.Level6).runSteps(t, []step{
		{"PUT", "vhosts/new", `{"job_headers":false}`, 409, "job-headers=false is refused until all nodes"},
		{"GET", "vhosts/new", ``, 404, ""},
		{"PUT", "vhosts/%2F", `{"job_headers":true}`, 204, ""},
		// The setting may have been stored at level 5. It can then be repeated.
		{"POST", "definitions", parameter, 204, ""},
		turnOffJobHeaders,
	})
}

func TestPublishWithPlainHeaders(t *testing.T) {
	for _, level := range []uint32{feature.Level5, feature.PlainHeaders} {
		s := startAtLevel(t, level)
		s.runSteps(t, []step{
			{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
			publishWithHeaders("q", `{"x-run-in":"soon"}`, 400, fsm.JobHeadersAdvice),
			publishWithHeaders("q", `{"x-batch":true}`, 400, fsm.JobHeadersAdvice),
			turnOffJobHeaders,
			publishWithHeaders("q", `{"x-run-in":"soon"}`, 200, `"routed":true`),
			publishWithHeaders("q", `{"x-batch":true}`, 200, `"routed":true`),
			{"GET", "queues/%2F/q/messages", ``, 200, `"headers":{"x-run-in":"soon"}`},
		})
	}
}

func TestEarlyJobHeaderNamesTheSetting(t *testing.T) {
	s := startAtLevel(t, feature.Level5)
	s.runSteps(t, publishWithDueTime("1", 409, fsm.JobHeadersAdvice))
	s.runSteps(t, []step{publishWithHeaders("q", `{"x-batch":"b"}`, 409, fsm.JobHeadersAdvice)})
}

func TestPlainBatchHeadersCanBeEdited(t *testing.T) {
	s := startAtLevel(t, feature.PlainHeaders)
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
		{"PUT", "queues/%2F/other", `{"durable":true}`, 201, ""},
		publishWithHeaders("q", `{}`, 200, ""),
	})
	edit := "queues/%2F/q/messages/" + s.firstID(t, "q") + "/replay?to=q"
	const change = `{"properties":{"headers":{"x-batch":"c"}}}`
	const move = "queues/%2F/q/messages/move?to=other&background=true&name=m&set_header=x-batch=d"
	s.runSteps(t, []step{
		{"POST", edit, change, 400, fsm.JobHeadersAdvice},
		{"POST", move, "", 400, fsm.JobHeadersAdvice},
		turnOffJobHeaders,
		{"POST", edit, change, 200, ""},
		{"POST", move, "", 202, ""},
	})
}

func TestAJobRunsAgainWithItsPlainHeaders(t *testing.T) {
	const headers = `{"x-batch":"b","x-debounce-id":"d","x-job-attempt":"1","x-job-retries-left":"2","x-run-in":"soon"}`
	s := startAtLevel(t, feature.PlainHeaders)
	s.runSteps(t, []step{
		turnOffJobHeaders,
		{"PUT", "job-records/%2F", `{"keep_millis":86400000,"bodies":true}`, 204, ""},
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""},
		publishWithHeaders("q", `{"x-broker-id":"1",`+headers[1:], 200, ""),
	})
	s.settle(t, "q", 1, "ack_requeue_false")
	s.runSteps(t, []step{
		{"POST", "jobs/%2F/finished/" + s.recordOf(t, "") + "/run-again", "", 200, ""},
		{"GET", "queues/%2F/q/messages", "", 200, `"headers":` + headers},
	})
}

func TestStreamCopyKeepsPlainHeaders(t *testing.T) {
	s, session := startStream(t, streamType)
	s.runSteps(t, []step{turnOffJobHeaders})
	session.appendMessage(content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: "x-batch", Value: "b"}}}, nil)
	s.runSteps(t, []step{
		{"POST", "streams/%2F/events/copy?to=mails&offset=first", "", 200, ""},
		{"GET", "queues/%2F/mails/messages", "", 200, `"x-batch":"b"`},
	})
}
