package http

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// declareOrdered declares a queue that is ordered by the header k. more has further arguments, each
// with a leading comma.
func (s *Server) declareOrdered(t *testing.T, queue, more string) {
	t.Helper()
	body := `{"arguments":{"x-key-from":"header:k","x-key-ordered":true` + more + `}}`
	s.runSteps(t, []step{{"PUT", "queues/%2F/" + queue, body, 201, ""}})
}

// publishJobs publishes jobs with rising priorities. The first letter of a job is its key.
func (s *Server) publishJobs(t *testing.T, queue, jobs string) {
	t.Helper()
	for i, job := range strings.Fields(jobs) {
		properties := fmt.Sprintf(`{"priority":%d,"headers":{"k":%q}}`, i, job[:1])
		body := publishBody(queue, properties, job, "string")
		s.runSteps(t, []step{{"POST", "exchanges/%2F/amq.default/publish", body, 200, `{"routed":true}`}})
	}
}

// expectWork takes all jobs from a queue as one worker would, and compares them with want.
func (s *Server) expectWork(t *testing.T, queue, want string) {
	t.Helper()
	var jobs []string
	for {
		var got []struct{ Payload string }
		resp := s.call("POST", "queues/%2F/"+queue+"/get", `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`)
		if err := json.Unmarshal(resp.Body.Bytes(), &got); err != nil {
			t.Fatalf("getting a message from %s: %d %s", queue, resp.Code, resp.Body)
		}
		if len(got) == 0 {
			break
		}
		jobs = append(jobs, got[0].Payload)
	}
	if !slices.Equal(jobs, strings.Fields(want)) {
		t.Errorf("a worker of %s got %q, want %q", queue, jobs, want)
	}
}

func TestMovesKeepTheOrderOfAKey(t *testing.T) {
	const fromQ = "queues/%2F/q/messages/"
	for name, c := range map[string]struct {
		requests []string
		endsIn   string
	}{
		"move":            {[]string{fromQ + "move?to=other&"}, "other"},
		"delete and undo": {[]string{fromQ + "delete?", "moves/%2F/m0/undo?"}, "q"},
		"through a plain queue": {
			[]string{fromQ + "move?to=plain&", "queues/%2F/plain/messages/move?to=other&"}, "other",
		},
		"through two plain queues": {[]string{
			fromQ + "move?to=plain&", "queues/%2F/plain/messages/move?to=parked&",
			"queues/%2F/parked/messages/move?to=other&limit=3&",
		}, "other"},
	} {
		for _, background := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/background=", background), func(t *testing.T) {
				s, _ := startNode(t)
				s.declareOrdered(t, "q", `,"x-delayed-retry-type":"all","x-delayed-retry-min":3600000`)
				s.declareOrdered(t, "other", "")
				s.fillQueue(t, "plain")
				s.fillQueue(t, "parked")
				s.publishJobs(t, "q", "a1 a2 a3")
				s.settle(t, "q", 1, "reject_requeue_true")
				s.expectPayloads(t, "q", "a3", "a2", "a1")
				for i, path := range c.requests {
					if name := fmt.Sprint("m", i); background {
						s.runInBackground(t, path, name)
					} else {
						s.move(t, path+"name="+name)
					}
				}
				s.expectWork(t, c.endsIn, "a1 a2 a3")
			})
		}
	}
}

func TestReplayKeepsTheOrderOfAKey(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "dead")
	s.declareOrdered(t, "q", `,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead"`)
	s.publishJobs(t, "q", "a1 a2 a3")
	for range 3 {
		s.settle(t, "q", 1, "reject_requeue_false")
	}
	s.move(t, "queues/%2F/dead/messages/replay?limit=2")
	s.move(t, "queues/%2F/dead/messages/replay")
	s.expectWork(t, "q", "a1 a2 a3")
}

func TestLimitSelectsTheFirstListedMessagesOfAPlainQueue(t *testing.T) {
	s, _ := startNode(t)
	s.declareOrdered(t, "unrelated", "")
	s.fillQueue(t, "plain")
	s.publishJobs(t, "plain", "a1 a2 a3")
	s.move(t, "queues/%2F/plain/messages/delete?limit=1")
	s.expectPayloads(t, "plain", "a2", "a1")
}

// The cursor carries the stalled keys from one request to the next, as it does from one step of a
// background move to the next.
func TestNoJobOvertakesOneThatFoundNoRoom(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "source")
	s.declareOrdered(t, "q", `,"x-key-max-length":1`)
	s.publishJobs(t, "source", "a1 a2 a3 b1 a4 c1")
	const path = "queues/%2F/source/messages/move?to=q&limit=2"
	var result struct{ Next *string }
	for request := path; ; request = path + "&after=" + *result.Next {
		if err := json.Unmarshal(s.call("POST", request, "").Body.Bytes(), &result); err != nil {
			t.Fatal(err)
		}
		if result.Next == nil {
			break
		}
		s.settle(t, "q", 1, "ack_requeue_false")
	}
	s.expectPayloads(t, "source", "a4", "a3", "a2")
}

func TestSmallJobDoesNotOvertakeALargeOne(t *testing.T) {
	s, _ := startNode(t)
	s.declareOrdered(t, "source", "")
	s.runSteps(t, []step{{"PUT", "queues/%2F/small", `{"arguments":{"x-max-length-bytes":8}}`, 201, ""}})
	s.publishJobs(t, "source", "a1 a2-is-large a3 b1")
	const path = "queues/%2F/source/messages/move?to=small"
	for _, request := range []string{path + "&dry_run=true", path} {
		if got := s.move(t, request); got.Moved != 2 || got.Left != 2 {
			t.Errorf("POST %s = %+v, want 2 moved and 2 left", request, got)
		}
	}
	s.expectWork(t, "source", "a2-is-large a3")
}

func TestEditOfAWaitingJobNeedsNoDestination(t *testing.T) {
	s, _ := startNode(t)
	s.declareOrdered(t, "q", `,"x-max-length":2`)
	s.publishJobs(t, "q", "a1")
	path := "queues/%2F/q/messages/" + s.firstID(t, "q") + "/replay?name=m"
	s.publishJobs(t, "q", "a2")
	s.runSteps(t, []step{{"POST", path, `{"payload":"a1-edited"}`, 200, `"to":"q"`}})
	s.expectPayloads(t, "q", "a1-edited", "a2")
	s.expectUndo(t, counts{"moved": 1, "returned": 1})
	s.expectWork(t, "q", "a1 a2")
}

func TestEditReportsWhetherTheJobKeptItsPlace(t *testing.T) {
	s, _ := startNode(t)
	s.declareOrdered(t, "q", "")
	s.publishJobs(t, "q", "a1")
	edit := func(body, want string) {
		t.Helper()
		s.runSteps(t, []step{{"POST", "queues/%2F/q/messages/" + s.firstID(t, "q") + "/replay", body, 200, want}})
	}
	s.runSteps(t, []step{{"GET", "queues/%2F/q/messages", "", 200, `"edit_keeps_place":true`}})
	edit(`{"payload":"a1-edited"}`, `"kept_place":true`)
	edit(`{"properties":{"headers":{"k":"b"}}}`, `"kept_place":false`)
}

// A move gives a Celery task the name of its queue as the routing key. An edit must not do that if
// the routing key is the ordered key.
func TestEditedCeleryTaskKeepsItsRoutingKey(t *testing.T) {
	s, _ := startNode(t)
	publish := func(body string) step {
		request := publishBody("acct-17", `{"headers":{"task":"book","id":"1","retries":0}}`, body, "string")
		return step{"POST", "exchanges/%2F/amq.fanout/publish", request, 200, `{"routed":true}`}
	}
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"arguments":{"x-key-from":"routing-key","x-key-ordered":true}}`, 201, ""},
		{"POST", "bindings/%2F/e/amq.fanout/q/q", `{}`, 201, ""},
		publish("opne"), publish("deposit"), publish("close"),
	})
	path := "queues/%2F/q/messages/" + s.firstID(t, "q") + "/replay"
	s.runSteps(t, []step{{"POST", path, `{"payload":"open"}`, 200, `"kept_place":true`}})
	s.expectWork(t, "q", "open deposit close")
}
