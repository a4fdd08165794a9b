package sqs

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

const rootIsLocked = "'/' is locked by an administrator"

func (c *testClient) setLocked(locked bool) {
	c.t.Helper()
	_, err := c.node.Operate(c.ctx, func(ref command.Ref) command.Command {
		return &command.LockVHost{Ref: ref, Name: "/", Unlock: !locked}
	})
	c.check(err)
}

func TestLockedQueueIsUnavailable(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		one := sendMessageRequest{queueForSends(c, "q"), outgoingMessage{Body: "refused"}}
		empty := c.createQueue("empty", nil)
		enqueue(c, "q", "kept")
		c.setLocked(true)
		c.mustFail("SendMessage", one, codeServiceUnavailable, rootIsLocked)
		c.mustFail("SendMessageBatch", batchOfBodies("q", "refused"), codeServiceUnavailable, rootIsLocked)
		c.mustFail("ReceiveMessage", upToTen("q"), codeServiceUnavailable, rootIsLocked)
		// An empty answer would keep the worker's connection on this cluster.
		c.mustFail("ReceiveMessage", upToTen(empty), codeServiceUnavailable, rootIsLocked)
		wantQueued(c, "q", 1, 0)
		c.setLocked(false)
		wantReceive(c, upToTen("q"), "kept")
	})
}

func TestLockedTopicIsUnavailable(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := startSNS(t)
		topic := c.addTopic("t")
		c.setLocked(true)
		one := publishRequest{TopicARN: topic, notification: notification{Message: "m"}}
		c.mustFail("Publish", one, codeServiceUnavailable, rootIsLocked)
		c.mustFail("PublishBatch", notificationBatch(topic, "m"), codeServiceUnavailable, rootIsLocked)
	})
}
