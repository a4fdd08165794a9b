package http

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/transport/httpport"
)

const statusPath = "jobs/%2F/status?queue="

func TestJobStatus(t *testing.T) {
	s, _ := startNode(t)
	s.declareQueue(t, "q", "")
	s.declareQueue(t, "other", "")
	s.createUser(t, "ann", "", "", "^q$")
	s.runSteps(t, []step{
		{"GET", statusPath + "q&id=a&wait=60s", "", 200, `"state":"unknown","finished":false,"attempt":0,"records":false,"note":`},
		{"PUT", "job-records/%2F", `{"keep_millis":86400000}`, 204, ""},
		enqueueStep("q", `"id":"a"`, 201, ""),
		enqueueStep("other", `"id":"a"`, 201, ""),
		{"GET", statusPath + "typo&id=a", "", 404, `"error":"queue_not_found"`},
		{"GET", "jobs/%2F?id=a&queue=other", "", 200, `"queue":"other"`},
	})
	s.expectAbsent(t, "jobs/%2F?id=a&queue=other", `"queue":"q"`)
	const ready = `{"id":"a","queue":"q","type":"t","state":"ready","finished":false,"attempt":0,"records":true}`
	s.runStepsAs(t, "ann",
		step{"GET", statusPath + "q&id=a", "", 200, ready},
		step{"GET", statusPath + "q&id=a&wait=1ms", "", 200, ready},
		step{"GET", statusPath + "q&id=b&wait=60s", "", 404, `"error":"job_not_found"`},
		step{"GET", statusPath + "other&id=a", "", 403, `"error":"not_authorised"`},
		step{"GET", statusPath + "typo&id=a", "", 403, `"error":"not_authorised"`},
		step{"GET", statusPath + "q", "", 400, "needs the job's queue and its ID"},
		step{"GET", statusPath + "q&id=a&wait=10", "", 400, "with a unit"},
		step{"GET", statusPath + "q&id=a&wait=61s", "", 400, "wait=61s: must be"},
		step{"GET", statusPath + "q&id=a&wait=-1s", "", 400, "wait=-1s: must be"},
		step{"GET", statusPath + "q&id=a&timeout=1s", "", 400, "unknown parameter"},
	)
	s.settle(t, "q", 1, "ack_requeue_false")
	s.runStepsAs(t, "ann", step{"GET", statusPath + "q&id=a&wait=60s", "", 200, `"state":"succeeded","finished":true`})
}

func TestStatusErrorsThatAllowARetry(t *testing.T) {
	for code, want := range map[jobs.StatusCode]int{jobs.StatusBusy: 429, jobs.StatusUnavailable: 503} {
		if got := statusError(&jobs.StatusError{Code: code}); got.status != want || got.retryAfter == 0 {
			t.Errorf("the response to %s is %+v, want %d with Retry-After", code, got, want)
		}
	}
}

// startWaiting starts a node with the limits of 512 MiB, and with the job "a" in the queue "q".
func startWaiting(t *testing.T) (s *Server, request string) {
	_, n := startNode(t)
	cfg := Default()
	cfg.BodyBytesMax = 32 << 20
	s = New(cfg, n)
	s.declareQueue(t, "q", "")
	s.runSteps(t, []step{
		{"PUT", "job-records/%2F", `{"keep_millis":86400000}`, 204, ""},
		enqueueStep("q", `"id":"a"`, 201, ""),
	})
	return s, requestHead("GET", apiPrefix+statusPath+"q&id=a&wait=60s", asGuest, 0)
}

// awaitWaiters spins until a number of requests are in waitPool.
func (s *Server) awaitWaiters(t *testing.T, count int) {
	t.Helper()
	for began := time.Now(); len(s.pools[waitPool].slots) < count; {
		if time.Since(began) > time.Minute {
			t.Fatalf("%d requests are waiting, want %d", len(s.pools[waitPool].slots), count)
		}
		runtime.Gosched()
	}
}

func TestManyRequestsWaitForAJob(t *testing.T) {
	s, request := startWaiting(t)
	dial := startListener(t, s)
	clients := make([]rawClient, 1100) // more than the connections of the management API
	for i := range clients {
		clients[i] = dial(request)
		s.awaitWaiters(t, i+1)
	}
	dial(requestHead("GET", "/api/overview", asGuest, 0)).want(200, "")
	dial(requestHead("GET", apiPrefix+statusPath+"q&id=a", asGuest, 0)).want(200, `"state":"ready"`)
	s.settle(t, "q", 1, "ack_requeue_false")
	for _, c := range clients {
		c.want(200, `"state":"succeeded"`)
	}
}

func TestWaitingRequestsEndAtShutdown(t *testing.T) {
	s, request := startWaiting(t)
	s.changeLimits(func(l *httpport.Limits) { l.TrustedMax = 1 })
	dial := startListener(t, s)
	waiting := dial(request)
	s.awaitWaiters(t, 1)
	dial(request).want(503, "too many connections from applications")
	dial(requestHead("GET", apiPrefix+statusPath+"q&id=a", asGuest, 0)).want(200, `"state":"ready"`)
	if err := s.Close(context.Background()); err != nil {
		t.Error(err)
	}
	waiting.want(503, "this node is stopping")
}
