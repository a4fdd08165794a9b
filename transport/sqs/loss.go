package sqs

import (
	"errors"

	"github.com/triagemq/triagemq/fsm"
)

// This file counts the messages that this node refuses before the log, because their queue or topic
// does not exist. The state machine reports the messages that it refuses itself.

// reportNoQueue counts messages if err says that their queue does not exist. A user who could not
// have sent them anyway raises no finding.
func (c *call) reportNoQueue(name string, messages int, err error) {
	if !hasCode(err, codeQueueDoesNotExist) {
		return
	}
	maySend := false
	c.node.View(func(s *fsm.State) { maySend = s.TopicRights(c.who, name).Write })
	if maySend {
		c.node.ReportLoss(fsm.Loss{Cause: fsm.LossNoQueue, VHost: c.who.VHost, RoutingKey: []byte(name), Messages: messages})
	}
}

// reportNoTopic counts messages if err says that their SNS topic does not exist.
func (c *call) reportNoTopic(name string, messages int, err error) {
	if hasCode(err, codeNotFound) {
		c.node.ReportLoss(fsm.Loss{Cause: fsm.LossNoExchange, VHost: c.who.VHost, Exchange: []byte(name), Messages: messages})
	}
}

func hasCode(err error, code errorCode) bool {
	refusal, ok := errors.AsType[*apiError](err)
	return ok && refusal.code == code
}
