package metrics

import "github.com/triagemq/triagemq/fsm"

// collectLosses reports the publishes of this node's clients that did not get in. Every series
// exists from the start, so that increase() sees the first loss.
func collectLosses(s *scrape, counts map[fsm.LossCause]uint64) {
	for _, cause := range []fsm.LossCause{fsm.LossQueueFull, fsm.LossQuota, fsm.LossLimit, fsm.LossInvalidBatch} {
		s.counter("triagemq_publishes_refused_total",
			"Messages of this node's clients that a full queue, a quota, another limit or a Kafka topic refused.",
			float64(counts[cause]), "reason", string(cause))
	}
	for _, cause := range []fsm.LossCause{
		fsm.LossNoQueue, fsm.LossNoTopic, fsm.LossNoExchange, fsm.LossNoBinding, fsm.LossNoReplyQueue,
	} {
		s.counter("triagemq_publishes_unroutable_total",
			"Messages of this node's clients that reached no queue, whether or not the publisher was told.",
			float64(counts[cause]), "reason", string(cause))
	}
}
