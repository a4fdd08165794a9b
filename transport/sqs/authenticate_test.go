package sqs

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// mustReject sends a request that must fail with the given status and code, and with a message that
// contains the given text.
func (c *testClient) mustReject(r *http.Request, status int, code errorCode, text string) {
	c.t.Helper()
	response, body := c.send(r)
	if response.StatusCode != status {
		c.t.Fatalf("the status is %d, want %d; the body is %.300s", response.StatusCode, status, body)
	}
	if e := c.decodeError(response, body); e.code != code || !strings.Contains(e.message, text) {
		c.t.Errorf("the error is %v, want %s with %q", e, code, text)
	}
}

func TestARequestNeedsAValidSignature(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		create := createQueueRequest{QueueName: "jobs"}
		signedBy := func(keyID, secret, service string, at time.Time) *http.Request {
			r := c.newRequest("CreateQueue", create)
			copied, _ := r.GetBody()
			body, _ := io.ReadAll(copied)
			sigv4.Signer{KeyID: keyID, Secret: secret, Region: "eu-west-1", Service: service}.Sign(r, body, at)
			return r
		}
		now := time.Now()
		c.mustReject(signedBy("guest", "wrong", "sqs", now), 403, codeSignatureDoesNotMatch, "Check the secret")
		c.mustReject(signedBy("nobody", "guest", "sqs", now), 403, codeInvalidClientTokenID, "does not exist")
		c.mustReject(signedBy("guest", "guest", "s3", now), 403, codeSignatureDoesNotMatch, "only sqs and sns")
		c.mustReject(signedBy("guest", "guest", "sqs", now.Add(-time.Hour)), 403, codeSignatureDoesNotMatch, "Signature expired")

		r := c.newRequest("CreateQueue", create)
		r.Header.Del("Authorization")
		c.mustReject(r, 403, codeMissingAuthenticationToken, "not signed")
		r = c.newRequest("CreateQueue", createQueueRequest{QueueName: "mail"})
		r.Body = c.newRequest("CreateQueue", create).Body
		c.mustReject(r, 403, codeSignatureDoesNotMatch, "does not match")
		c.mustFail("GetQueueAttributes", getQueueAttributesRequest{QueueURL: "jobs"}, codeQueueDoesNotExist, "")

		if response, body := c.send(signedBy("guest", "guest", "sqs", now)); response.StatusCode != 200 {
			t.Errorf("a valid request failed: %s", body)
		}
	})
}

func TestTheKeyGuestWorksOnlyFromLoopbackWhileItsUserExists(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.must("ListQueues", struct{}{}, nil)
	remote := *c
	remote.transport = handlerTransport{c.server.serve, "192.0.2.1:40000"}
	remote.mustFail("ListQueues", struct{}{}, codeInvalidClientTokenID, "own machine")

	c.check(c.node.PutUser(t.Context(), broker.UserSpec{Name: "admin", Tags: []string{"administrator"}}))
	c.check(c.node.DeleteUser(t.Context(), "guest"))
	c.mustFail("ListQueues", struct{}{}, codeInvalidClientTokenID, "")
}

func TestAFencedNodeSendsClientsToTheActiveSite(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, log := startBesideOlderNode(t)
		c.createQueue("jobs", nil)
		log.fence.Store(&replicated.Fence{})
		c.await("the fence", func() bool { return c.node.Inactive() != nil })
		start := time.Now()
		c.mustFail("ListQueues", struct{}{}, codeServiceUnavailable, "is fenced and serves no clients")
		if waited := time.Since(start); waited != 0 {
			t.Errorf("the request waited for %v of simulated time", waited)
		}
	})
}
