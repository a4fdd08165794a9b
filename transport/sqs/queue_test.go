package sqs

import "testing"

func TestGetQueueURLOfMissingQueue(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.mustFail("GetQueueUrl", getQueueURLRequest{QueueName: "jobs"}, codeQueueDoesNotExist, "does not exist")
		c.mustFail("GetQueueUrl", getQueueURLRequest{}, codeMissingParameter, "QueueName")
	})
}
