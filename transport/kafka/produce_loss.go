package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
)

// reportLoss counts a batch that this node has refused before the log, unless a retry can succeed.
// The state machine reports the batches that it refuses itself.
func (p *producing) reportLoss(topic string, data []byte, err error) {
	if err == nil {
		return
	}
	l := fsm.Loss{Cause: fsm.LossNoTopic, VHost: p.who.VHost, RoutingKey: []byte(topic), Messages: 1}
	switch codesOf(err).topic {
	case kerr.UnknownTopicID, kerr.UnknownTopicOrPartition:
		if !p.mayWrite(topic) {
			return
		}
		if batch, err := kafkabatch.Parse(data); err == nil {
			l.Messages = fsm.UnverifiedRecords(int(batch.Count()), len(data))
		}
	case kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage: // Its header proves nothing.
		if p.hasTopic(topic) {
			l.Cause, l.Target, l.RoutingKey, l.Reason = fsm.LossInvalidBatch, topic, nil, *messageOf(err)
		}
	default:
		return
	}
	p.node.ReportLoss(l)
}

// mayWrite reports whether the user could have produced to a topic. An unknown ID has no name, so
// it takes the permission for the default exchange, which covers all topics.
func (p *producing) mayWrite(topic string) (may bool) {
	p.view(func(s *fsm.State) { may = s.MayPublish(p.who, "") || topic != "" && s.TopicRights(p.who, topic).Write })
	return may
}

func (p *producing) hasTopic(name string) (exists bool) {
	p.view(func(s *fsm.State) { exists = s.QueueSerial(p.who.VHost, name) != 0 })
	return exists
}
