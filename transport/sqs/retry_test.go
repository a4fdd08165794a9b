package sqs

import (
	"context"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/httpport"
)

// retryAfter returns the delay that a response asks for.
func retryAfter(t *testing.T, header http.Header) time.Duration {
	t.Helper()
	millis, err := strconv.Atoi(header.Get("X-Amz-Retry-After"))
	if err != nil {
		t.Fatalf("X-Amz-Retry-After is not a number: %v", err)
	}
	return time.Duration(millis) * time.Millisecond
}

func TestRetryableErrorsAskForADelay(t *testing.T) {
	for name, test := range map[string]struct {
		err        error
		connection string
	}{
		"not accepting":       {broker.ErrNotAccepting, "close"},
		"busy":                {broker.ErrBusy, "close"},
		"low on memory":       {broker.ErrMemoryShort, "close"},
		"unknown outcome":     {broker.ErrOutcomeUnknown, "close"},
		"timeout":             {context.DeadlineExceeded, "close"},
		"no room for a body":  {bodyError(httpport.ErrNoMemory), "close"},
		"alarm":               {broker.ErrBlocked, ""},
		"storage quota":       {&broker.Refusal{Code: fsm.QuotaExceeded}, ""},
		"too many long polls": {newError(codeThrottling, "Too many."), ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, s := range []service{serviceSQS, serviceSNS} {
				header := http.Header{}
				adviseRetry(header, test.err, toAPIError(test.err, s).code)
				delay := retryAfter(t, header)
				if delay < time.Second || delay > 2*time.Second {
					t.Errorf("%v: the delay is %v, want 1s to 2s", s, delay)
				}
				if got := header.Get("Connection"); got != test.connection {
					t.Errorf("%v: Connection is %q, want %q", s, got, test.connection)
				}
			}
		})
	}
}

func TestAPermanentErrorAsksForNoRetry(t *testing.T) {
	c := startServer(t, protocolJSON)
	response, _ := c.send(c.jsonRequest("GetQueueUrl", `{"QueueName":"missing"}`))
	for _, name := range []string{"X-Amz-Retry-After", "Connection"} {
		if got := response.Header.Get(name); got != "" {
			t.Errorf("%s is %q, want none", name, got)
		}
	}
}

func TestAThrottledSendSucceedsAfterItsDelay(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := startServer(t, protocolJSON)
		c.createQueue("q", nil)
		c.setQuota(command.QuotaPublishRate, 1)
		c.must("SendMessageBatch", batchOfBodies("q", "a", "b", "c", "d"), nil)
		response, _ := c.send(c.jsonRequest("SendMessage", `{"QueueUrl":"q","MessageBody":"e"}`))
		time.Sleep(retryAfter(t, response.Header))
		c.must("SendMessageBatch", batchOfBodies("q", "e"), nil)
	})
}

// startWaitingRequest makes a request of a server whose node is not ready until the flag is set. It
// returns once the request is blocked.
func startWaitingRequest(c *testClient) (ready *atomic.Bool, result <-chan *apiError) {
	ready = new(atomic.Bool)
	c.server.cfg.Ready = ready.Load
	done := make(chan *apiError, 1)
	go func() { done <- c.do("CreateQueue", createQueueRequest{QueueName: "jobs"}, nil) }()
	synctest.Wait()
	return ready, done
}

func TestARequestWaitsForANodeThatIsStarting(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		ready, result := startWaitingRequest(startServer(t, protocolJSON))
		time.Sleep(admissionTimeout - time.Second)
		ready.Store(true)
		if e := <-result; e != nil {
			t.Errorf("the request failed with %v", e)
		}
	})
}

func TestCloseAnswersARequestThatWaitsForTheNode(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := startServer(t, protocolJSON)
		_, result := startWaitingRequest(c)
		start := time.Now()
		c.server.Close(t.Context())
		if e := <-result; e == nil || e.code != codeServiceUnavailable {
			t.Errorf("the request ended with %v, want ServiceUnavailable", e)
		}
		if waited := time.Since(start); waited != 0 {
			t.Errorf("Close took %v of simulated time", waited)
		}
	})
}

func TestANodeThatStaysUnavailableAsksForARetry(t *testing.T) {
	for name, makeUnavailable := range map[string]func(*testClient){
		"starting": func(c *testClient) { c.server.cfg.Ready = func() bool { return false } },
		"stopped":  func(c *testClient) { c.check(c.node.Stop(c.ctx)) },
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				c := startServer(t, protocolQuery)
				makeUnavailable(c)
				start := time.Now()
				c.mustFail("ListQueues", struct{}{}, codeServiceUnavailable, "Try again")
				if waited := time.Since(start); waited != admissionTimeout {
					t.Errorf("the request waited for %v of simulated time, want %v", waited, admissionTimeout)
				}
				response, _ := c.send(c.formRequest("/", "Action=ListQueues"))
				retryAfter(t, response.Header)
			})
		})
	}
}

func TestADrainingServerAnswersAndEndsTheConnection(t *testing.T) {
	c := startServer(t, protocolJSON).listening(Default())
	response, _ := c.send(c.jsonRequest("ListQueues", "{}"))
	if response.Close {
		t.Error("the connection ended before the drain")
	}
	c.server.Drain()
	for _, connection := range []string{"an open connection", "a new connection"} {
		response, body := c.send(c.jsonRequest("ListQueues", "{}"))
		if response.StatusCode != http.StatusOK {
			t.Errorf("a request on %s got %s", connection, body)
		}
		if !response.Close {
			t.Errorf("%s was kept alive", connection)
		}
	}
}
