package sqs

import "github.com/triagemq/triagemq/fsm"

// queueActions lists the actions that manage queues.
func queueActions() []action {
	return []action{
		sqsAction("GetQueueUrl", (*call).getQueueURL),
	}
}

type getQueueURLRequest struct {
	QueueName string `json:"QueueName"`
	// Every account ID refers to the virtual host of the access key.
	QueueOwnerAWSAccountID string `json:"QueueOwnerAWSAccountId"`
}

type queueURLResult struct {
	QueueURL string `json:"QueueUrl"`
}

func (c *call) getQueueURL(in *getQueueURLRequest) (*queueURLResult, error) {
	if in.QueueName == "" {
		return nil, errMissing("QueueName")
	}
	var exists bool
	if err := c.read(func(s *fsm.State) { _, exists = s.Queue(c.vhost, in.QueueName) }); err != nil {
		return nil, err
	}
	if !exists {
		return nil, errNoQueue()
	}
	return &queueURLResult{c.queueURL(in.QueueName)}, nil
}
