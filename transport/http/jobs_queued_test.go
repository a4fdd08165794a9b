package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/jobs"
)

func TestQueuedJobsRoute(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "mail", "ready")
	s.createUser(t, "other", "management", ".*", "^audit$")
	later := publishBody("mail", `{"message_id":"a","type":"welcome","headers":{"x-run-in":3600000}}`, "", "string")
	const scheduled, none = "jobs/%2F/queued?state=scheduled", `{"jobs":[],"bulk_actions":[],"complete":true`
	s.runSteps(t, []step{
		{"POST", "exchanges/%2F/amq.default/publish", later, 200, ""},
		{"POST", "exchanges/%2F/amq.default/publish", later, 200, ""},
		{"GET", scheduled, "", 200, `"state":"scheduled","finished":false,"failed":false,"message_id":"a","type":"welcome"`},
		{"GET", scheduled + "&limit=1", "", 200, `"complete":false,"gaps":[{"vhost":"/","code":"too_many"`},
		{"GET", scheduled + "&type=other", "", 200, none},
		{"GET", scheduled + "&queue=other", "", 200, none},
		{"GET", "jobs/%2F/queued?state=running", "", 200, none},
		{"GET", "jobs/%2F/queued?state=ready", "", 400, "must be one of running, retrying, scheduled"},
		{"GET", "jobs/%2F/queued?state=", "", 400, "must be one of"},
	})
	s.runStepsAs(t, "other",
		step{"GET", scheduled, "", 200, `{"jobs":[],"bulk_actions":[],"complete":false,"gaps":[{"vhost":"/","code":"unreadable"`},
		step{"GET", scheduled + "&queue=mail", "", 401, "read access"})
}

// expectRunJobs repeats the search for the jobs of a schedule until it is complete, because a busy
// machine can exceed runJobsTimeout. It then checks that the response contains a text.
func (s *Server) expectRunJobs(t *testing.T, user, want string) {
	t.Helper()
	var got string
	for range 100 {
		got = s.callAs(user, user, "GET", schedulePath+"?jobs=true", "").Body.String()
		if !strings.Contains(got, `"jobs_complete":false`) {
			break
		}
	}
	if !strings.Contains(got, `"jobs_complete":true`) || !strings.Contains(got, want) {
		t.Errorf("%s got the schedule %s, want a complete search and %s", user, got, want)
	}
}

func TestRunsShowTheirJobs(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q")
	s.createUser(t, "reader", "management", "", "^q$")
	s.createUser(t, "other", "management", ".*", "^audit$")
	s.runSteps(t, []step{
		{"PUT", "job-records/%2F", `{"keep_millis":86400000}`, 204, ""},
		{"PUT", schedulePath, someSchedule, 201, ""},
		{"GET", schedulePath + "?jobs=true", "", 200, `"jobs_complete":true,"recent_runs":[]`},
		{"POST", schedulePath + "/actions", `{"action":"run"}`, 200, `"job_id":"run-`},
	})
	s.expectRunJobs(t, "reader", `"jobs":[{"queue":"q","state":"ready",`)
	s.settle(t, "q", 1, "ack_requeue_false")
	s.expectRunJobs(t, "reader", `"jobs":[{"queue":"q","state":"succeeded","failed":false,"error":""}]`)
	s.expectRunJobs(t, "other", `"manual":true}]}`)
	s.expectAbsent(t, schedulePath, `"jobs`)
}

func TestScheduleWithoutJobsDoesNotWaitForSearches(t *testing.T) {
	s, _ := startNode(t)
	s.skipValidation(t)
	for i := range s.routes {
		s.routes[i].handle = func(*request) (response, error) {
			return ok(object{{"searches", len(s.pools[searchPool].slots)}})
		}
	}
	s.runSteps(t, []step{
		{"GET", schedulePath, "", 200, `"searches":0`},
		{"GET", schedulePath + "?jobs=true", "", 200, `"searches":1`},
	})
}

func TestJobHasTheFieldsByWhichCommandsSelectIt(t *testing.T) {
	got := jobJSON("/", &jobs.Job{Subject: jobs.Subject{SQSID: "sqs"}, State: jobs.Dead, DiedIn: "mail"})
	if got.SQSID != "sqs" || got.DiedIn != "mail" {
		t.Errorf("job = %+v, want its SQS ID and the queue in which it failed", got)
	}
}
