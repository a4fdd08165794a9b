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
	case kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage:
		if p.hasTopic(topic) {
			l.Cause, l.Target, l.RoutingKey, l.Reason = fsm.LossInvalidBatch, topic, nil, *messageOf(err)
		}
	default:
		return
	}
	if batch, err := kafkabatch.Parse(data); err == nil {
		l.Messages = int(batch.Count())
	}
	p.node.ReportLoss(l)
}

func (p *producing) hasTopic(name string) (exists bool) {
	p.view(func(s *fsm.State) { exists = s.QueueSerial(p.who.VHost, name) != 0 })
	return exists
}
