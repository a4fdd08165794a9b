package sqs

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// replyHandler is a broker.Handler that signals the reply to a declaration.
type replyHandler struct{ declared chan struct{} }

func (h replyHandler) Effect(e *fsm.Effect) {
	if e.Command == command.KindDeclareQueue {
		close(h.declared)
	}
}
func (replyHandler) Flush()               {}
func (replyHandler) End(fsm.Code, string) {}
func (replyHandler) Blocked(string)       {}

func TestStreamsAreNotQueues(t *testing.T) {
	c := startServer(t, protocolJSON)
	h := replyHandler{make(chan struct{})}
	s, err := c.node.OpenSession(t.Context(), broker.SessionSpec{VHost: "/", User: "guest"}, h)
	c.check(err)
	ref := command.Ref{Conn: s.Conn(), Channel: 1, Incarnation: 1}
	declare := command.DeclareQueue{Ref: ref, Name: "events", Durable: true, Arguments: content.Table{{Name: "x-queue-type", Value: "stream"}}.Append(nil)}
	c.check(s.Submit(t.Context(), declare.Append((&command.OpenChannel{Ref: ref}).Append(nil))))
	<-h.declared

	url := c.createQueue("jobs", nil)
	var list listQueuesResult
	if c.must("ListQueues", listQueuesRequest{}, &list); !slices.Equal(list.QueueURLs, []string{url}) {
		t.Errorf("ListQueues returned %v, want only %s", list.QueueURLs, url)
	}
	c.mustFail("GetQueueUrl", getQueueURLRequest{QueueName: "events"}, codeQueueDoesNotExist, "")
	for _, action := range []string{"GetQueueAttributes", "ListQueueTags", "ReceiveMessage", "DeleteQueue"} {
		c.mustFail(action, queueRequest{c.url("events")}, codeQueueDoesNotExist, "")
	}
	c.mustFail("PurgeQueue", queueRequest{c.url("events")}, codeInvalidParameterValue, "is a stream")
	c.mustFail("CreateQueue", createQueueRequest{QueueName: "events"}, codeQueueNameExists, "")
}
